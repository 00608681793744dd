#include "fs/mount/host/notebook.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/failpoint.h"

enum { GENERATIONS = 1024, COUNTER_BITS = 32 };

_Static_assert(sizeof(struct note) == 128 && sizeof(struct remain) == 120 &&
                   offsetof(struct notebook, workers) == 4096 &&
                   offsetof(struct notebook, notes) == 823552,
               "another layout needs another NOTEBOOK_VERSION");

static uint32_t own_version(void)
{
    return NOTEBOOK_VERSION + (FAILPOINT("fs.notebook.version") ? 1 : 0);
}

/* The file is sparse: only notes in use take memory. */
int notebook_create(void)
{
    const uint32_t version = own_version();
    const int fd = memfd_create("quorumfs-notebook", MFD_CLOEXEC);

    if (fd < 0)
        return -1;
    if (!ftruncate(fd, sizeof(struct notebook)) && pwrite(fd, &version, sizeof version, 0) > 0)
        return fd;
    close(fd);
    return -1;
}

struct notebook *notebook_map(int fd)
{
    struct notebook *book;
    struct stat st;
    uint32_t version = 0;

    if (pread(fd, &version, sizeof version, 0) < 0 || version != own_version() || fstat(fd, &st) ||
        st.st_size < (off_t)sizeof *book)
        return NULL;
    book = mmap(NULL, sizeof *book, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (book == MAP_FAILED)
        return NULL;
    (void)madvise(book, sizeof *book, MADV_DONTDUMP); /* a core dump would fill the holes */
    if (!book->n_notes)
        book->n_notes = NOTE_FIRST;
    return book;
}

void notebook_unmap(struct notebook *book)
{
    if (book)
        munmap(book, sizeof *book);
}

/* After a failure the process must not go on to free its notes. To the keeper that is a crash. */
void notebook_freeze(struct notebook *book, int fd)
{
    const int flags = MAP_PRIVATE | MAP_FIXED | MAP_NORESERVE;

    if (mmap(book, sizeof *book, PROT_READ | PROT_WRITE, flags, fd, 0) == MAP_FAILED) {
        log_error("linger", "out of memory: the member ends at once, and its mount stays");
        _exit(EXIT_FAILURE);
    }
}

bool notebook_is_as_frozen(const struct notebook *book, int fd)
{
    struct notebook *frozen = notebook_map(fd);
    const bool is_same = !frozen || (frozen->n_notes == book->n_notes &&
                                     !memcmp((const void *)frozen->notes, (const void *)book->notes,
                                             book->n_notes * sizeof *book->notes));

    notebook_unmap(frozen);
    return is_same;
}

struct note *note_new(struct notebook *book)
{
    struct note *n;

    if ((!book->free_note && book->n_notes == NOTES_MAX) || FAILPOINT("fs.notebook.full"))
        return NULL;
    n = &book->notes[book->free_note ? book->free_note : book->n_notes++];
    assert(n->kind == NOTE_FREE);
    book->free_note = book->free_note ? n->next_free : 0;
    memset(n, 0, sizeof *n);
    return n;
}

void note_publish(struct note *n, enum note_kind kind)
{
    atomic_thread_fence(memory_order_release);
    n->kind = kind;
    (void)FAILPOINT("fs.notebook.noted");
}

void note_free(struct notebook *book, struct note *n)
{
    n->kind = NOTE_FREE;
    atomic_thread_fence(memory_order_release);
    n->next_free = book->free_note;
    book->free_note = (uint32_t)(n - book->notes);
}

struct note *note_of(struct notebook *book, uint64_t fh)
{
    struct note *n = fh < book->n_notes ? &book->notes[fh] : NULL;

    return n && n->kind >= NOTE_FILE && n->kind <= NOTE_CONTROL ? n : NULL;
}

void notebook_set_worker(struct notebook *book, pid_t old, pid_t pid)
{
    size_t i = 0;

    if (!book || old == pid)
        return;
    while (i < NOTEBOOK_WORKERS && book->workers[i] != old)
        i++;
    if (i < NOTEBOOK_WORKERS)
        book->workers[i] = pid;
    else if (pid)
        book->is_full = true;
}

uint64_t notebook_first_number(const struct fs *fs)
{
    return fs->notebook ? (uint64_t)(fs->notebook->generation % GENERATIONS) << COUNTER_BITS : 0;
}
