/* Keeps a program from taking the beginning of a copy (copy.h) for all of it.
 *
 * bsdtar, cpio and Python's tarfile ask for the size by stat(2), then open the file, and read that
 * many bytes. A copy is made at the open, and is longer if the tree has grown in between. These
 * programs must get an error then. cp asks first too, but reads to the end, and must get none.
 *
 * The two kinds differ in what they ask for at the size that they were told. So a read is cut one
 * byte before that place:
 *   - A program that goes by the size asks for one byte then. That read fails.
 *   - Any other read gets that byte. If the file is closed without a further read, close(2) fails.
 * sendfile(2) and splice(2) do not show what the program asks for. They fail with EINVAL, after
 * which programs use read(2).
 *
 * FUSE loop only. */
#ifndef QFS_FS_CONTROL_TOLD_H
#define QFS_FS_CONTROL_TOLD_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

enum {
    TOLD_KEPT = 256, /* answers to stat(2) that are remembered */
    TOLD_STOPS = 2,  /* of one process and file: bsdtar asks twice */
};

struct told_sizes { /* zeros at first */
    struct told_size {
        pid_t tgid;
        uint64_t ino;
        int64_t bytes; /* 0: the place is free */
    } ring[TOLD_KEPT];
    size_t next;
};

struct told_stops {         /* of an open copy */
    int64_t at[TOLD_STOPS]; /* where its reader may believe it to end; 0: nowhere */
    int64_t reached;        /* where the last read has ended */
};

/* A process was told that the file with st_ino `ino` has so many bytes. */
void told_note(struct told_sizes *all, pid_t tgid, uint64_t ino, int64_t bytes);
/* The process has opened the file, which has `bytes`. */
void told_take(struct told_sizes *all, pid_t tgid, uint64_t ino, int64_t bytes,
               struct told_stops *out);
bool told_too_little(const struct told_stops *s);
/* How many of `size` bytes a read at `off` gets. 0: it has to fail. */
size_t told_read(struct told_stops *s, off_t off, size_t size);
/* Whether the reader has stopped at a size that it was told. */
bool told_stopped(const struct told_stops *s);

#endif
