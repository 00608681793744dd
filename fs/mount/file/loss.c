#include "fs/mount/file/loss.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "fs/mount/file/dropped.h"
#include "fs/mount/host/proc.h"

enum { LOSSES_OF_USER = LOSSES_MAX / 10 }; /* a user with more gives up an own mark for a new one */

struct loss {
    struct loss *prev, *next; /* the oldest first */
    struct loss_facts facts;
    struct note *note; /* a copy for the next daemon, or NULL */
};

/* ---- The list ---- */

static void save(const struct loss *l)
{
    if (l->note)
        l->note->loss = l->facts;
}

static void end(struct fs *fs, struct loss *l)
{
    if (l->note)
        note_free(fs->notebook, l->note);
    DL_DELETE(fs->losses, l);
    free(l);
}

static void make_room(struct fs *fs, uid_t uid)
{
    struct loss *oldest_own = NULL;
    size_t n = 0, n_own = 0;

    for (struct loss *l = fs->losses; l; l = l->next) {
        n++;
        if (l->facts.uid == uid && !n_own++)
            oldest_own = l;
    }
    if (n >= LOSSES_MAX)
        end(fs, n_own > LOSSES_OF_USER ? oldest_own : fs->losses);
}

/* NULL: out of memory. */
static struct loss *find_or_add(struct fs *fs, const struct loss_facts *key)
{
    struct loss *l;

    for (l = fs->losses; l; l = l->next)
        if (l->facts.ino == key->ino && l->facts.uid == key->uid &&
            l->facts.session == key->session)
            return l;
    make_room(fs, key->uid);
    l = calloc(1, sizeof *l);
    if (!l)
        return NULL;
    l->facts = *key;
    l->note = fs->notebook ? note_new(fs->notebook) : NULL;
    if (l->note)
        note_publish(l->note, NOTE_LOSS);
    DL_APPEND(fs->losses, l);
    return l;
}

int loss_revive(struct fs *fs, struct note *n)
{
    struct loss *l = calloc(1, sizeof *l);

    if (!l)
        return QE_NOMEM;
    l->facts = n->loss;
    l->note = n;
    DL_APPEND(fs->losses, l);
    return 0;
}

void loss_close(struct fs *fs)
{
    while (fs->losses) {
        fs->losses->note = NULL;
        end(fs, fs->losses);
    }
}

/* ---- The content that a mark belongs to ---- */

static int committed_attr(struct fs *fs, uint64_t ino, struct store_attr *attr)
{
    return fs->stage == FS_STOPPED ? QE_SHUTDOWN : store_getattr(fs->reader, STORE_HEAD, ino, attr);
}

/* From now on the mark belongs to this version of this file. */
static void bind_to(struct loss *l, const struct store_attr *attr)
{
    l->facts.ino = attr->ino;
    l->facts.name = 0;
    l->facts.version = attr->version;
    l->facts.rev = attr->mod_rev;
}

/* The store does not say how another machine has changed a file. It has only appended if the
 * content that the mark knows is the beginning of the present one. */
static bool has_only_grown(struct fs *fs, const struct loss_facts *facts)
{
    struct buf then = {0}, now = {0};
    const bool has_grown = !store_content(fs->reader, facts->rev, facts->ino, &then, NULL) &&
                           !store_content(fs->reader, STORE_HEAD, facts->ino, &now, NULL) &&
                           then.len && now.len > then.len && !memcmp(now.data, then.data, then.len);

    buf_fini(&then);
    buf_fini(&now);
    return has_grown;
}

static bool has_new_content(struct fs *fs, const struct loss_facts *facts, uint64_t ino)
{
    struct store_attr now;

    if (committed_attr(fs, ino, &now))
        return false;
    if (facts->name)
        return now.size > 0;
    return facts->rev && now.version != facts->version && !has_only_grown(fs, facts);
}

/* The hash of a file's name, also of one in the making. 0: it has none. */
static uint64_t name_of(struct fs *fs, uint64_t ino)
{
    const struct inode *in = inode_find(fs, ino);
    struct buf name = {0};
    uint64_t parent, hash = 0;

    if (in && in->creation)
        return in->creation->name_hash;
    if (fs->stage != FS_STOPPED && !store_name(fs->reader, ino, &parent, &name))
        hash = store_name_hash(parent, name.data, name.len);
    buf_fini(&name);
    return hash;
}

/* ---- Setting and ending marks ---- */

/* The first bytes of an empty file are a new content, too. But lost lines of an empty log are no
 * reason to refuse the next line. New rights would show the bytes that were to be replaced. */
static uint32_t calls_that_fail(const struct handle *h, struct loss_of what, bool is_empty)
{
    /* A database that recovers from its crash reads what has stayed, and syncs that first. */
    const bool is_database = h->readable && !what.was_sent && !what.is_new_content && !is_empty;
    uint32_t calls = what.fsync_knows || is_database ? 0 : LOSS_FSYNC;

    if (what.only_time)
        return calls;
    if (what.is_new_content || is_empty)
        calls |= LOSS_RENAME;
    if (what.is_new_content || (is_empty && !h->append))
        calls |= LOSS_APPEND;
    if ((what.is_new_content || !h->append) && !is_empty)
        calls |= LOSS_RIGHTS;
    return calls;
}

void loss_note(const struct handle *h, struct loss_of what)
{
    const struct loss_facts key = {.ino = h->in->ino, .uid = h->uid, .session = h->session};
    struct store_attr attr = {0};
    const bool is_stored = !committed_attr(h->fs, key.ino, &attr);
    const uint32_t calls = calls_that_fail(h, what, !is_stored || !attr.size);
    struct loss *l = calls ? find_or_add(h->fs, &key) : NULL;

    assert(what.err);
    if (!l)
        return;
    if (l->facts.calls && has_new_content(h->fs, &l->facts, key.ino))
        l->facts.calls = 0;
    l->facts.calls |= calls;
    l->facts.error = fs_errno(what.err);
    if (is_stored)
        bind_to(l, &attr);
    else if (h->in->creation)
        l->facts.name = h->in->creation->name_hash;
    else if (what.name)
        l->facts.name = what.name;
    save(l);
}

void loss_note_key(struct fs *fs, const struct note *n)
{
    const struct loss_facts key = {
        .ino = n->file.key_ino, .uid = n->file.uid, .session = n->file.session};
    struct loss *l = find_or_add(fs, &key);
    struct store_attr attr;

    if (!l)
        return;
    l->facts.calls |= LOSS_FSYNC;
    l->facts.error = ESTALE;
    l->facts.name = n->file.name;
    if (!committed_attr(fs, key.ino, &attr))
        bind_to(l, &attr);
    save(l);
}

static bool is_of_file(const struct loss *l, const struct handle *h, uint64_t ino)
{
    return l->facts.ino == ino || (h->in->creation && l->facts.name == h->in->creation->name_hash);
}

void loss_committed(const struct handle *h, uint64_t ino, bool is_new_content)
{
    struct store_attr attr;

    for (struct loss *l = h->fs->losses, *next; l; l = next) {
        next = l->next;
        if (!is_of_file(l, h, ino) || committed_attr(h->fs, ino, &attr))
            continue;
        /* If this commit is not the only one since the mark, another machine has written. */
        if (is_new_content || (!l->facts.name && attr.version > l->facts.version + 1 &&
                               has_new_content(h->fs, &l->facts, ino))) {
            end(h->fs, l);
        } else {
            bind_to(l, &attr);
            save(l);
        }
    }
}

static bool is_about(struct fs *fs, const struct loss *l, uint64_t ino, uint64_t *name)
{
    if (l->facts.ino == ino || !l->facts.name)
        return l->facts.ino == ino;
    if (!*name)
        *name = name_of(fs, ino);
    return l->facts.name == *name;
}

void loss_emptied(const struct handle *h)
{
    uint64_t name = 0;

    for (struct loss *l = h->fs->losses, *next; l; l = next) {
        next = l->next;
        if (l->facts.session == h->session && is_about(h->fs, l, h->in->ino, &name))
            end(h->fs, l);
    }
}

/* ---- Calls that fail ---- */

static void log_refusal(struct fs *fs, uint64_t ino, enum loss_call call, pid_t tid)
{
    const struct inode *in = inode_find(fs, ino), unknown = {.ino = ino};
    struct buf path = {0};
    char comm[16];

    dropped_path(fs, in ? in : &unknown, &path);
    proc_comm(tid, comm);
    log_info("commit", "%s \"%s\" by pid %d (%s) fails once: its script's last writes were lost",
             call == LOSS_RENAME   ? "the rename of"
             : call == LOSS_APPEND ? "the append to"
                                   : "the chmod or chown of",
             buf_cstr(&path), (int)tid, comm);
    buf_fini(&path);
}

/* The writes to a file in the making go to the file that has taken its name, if one has. */
static uint64_t target_of(struct fs *fs, uint64_t ino)
{
    const struct inode *in = fs->losses && fs->stage != FS_STOPPED ? inode_find(fs, ino) : NULL;
    const struct creation *c = in ? in->creation : NULL;
    struct store_attr attr;

    if (!c || store_lookup(fs->reader, STORE_HEAD, c->parent, c->name, c->name_len, &attr))
        return ino;
    return attr.ino;
}

int loss_take(struct fs *fs, uint64_t ino, enum loss_call call, const struct fuse_ctx *caller)
{
    const pid_t session = fs->losses ? proc_session(caller->pid) : PROC_NO_SESSION;
    uint64_t name = 0;
    int error = 0;

    ino = target_of(fs, ino);
    for (struct loss *l = fs->losses, *next; l; l = next) {
        struct loss_facts *facts = &l->facts;
        const bool is_meant =
            call == LOSS_FSYNC ? facts->uid == caller->uid : facts->session == session;

        next = l->next;
        if (!is_meant || !(facts->calls & call) || !is_about(fs, l, ino, &name))
            continue;
        if (has_new_content(fs, facts, ino))
            facts->calls = 0;
        else
            error = call == LOSS_FSYNC ? facts->error : EIO;
        facts->calls &= ~(uint32_t)call;
        save(l);
        if (!facts->calls)
            end(fs, l);
    }
    if (error && call != LOSS_FSYNC)
        log_refusal(fs, ino, call, caller->pid);
    return error;
}
