/* Critical sections: the time for which a process holds a lock of any kind, and what it reads and
 * writes in other files meanwhile. commit/section_commit.h commits those writes.
 *
 * A holder is the process that has taken the lock, the one that has opened the file of a flock, or
 * a descendant of these. While no lock is held on the mount, nothing is noted. FUSE loop only. */
#ifndef QFS_FS_SECTION_H
#define QFS_FS_SECTION_H

#include "fs/mount/fs.h"

struct handle;

struct section {
    struct section *prev, *next; /* in inode_table.sections, the newest first */
    uint64_t number;             /* it grows with each section; 0: it is not listed */
    pid_t taker, opener;         /* processes; 0: there is none */
    int64_t since_ns;            /* by clock_boottime_ns */
};

enum { SECTION_LINEAGE_MAX = 16 };

/* What an open file has to do with sections. */
struct section_part {
    struct handle *prev, *next; /* in inode_table.section_writers; prev is NULL: it is not there */
    uint64_t seen;              /* its reads have looked at the sections up to this number */
    int64_t begun_ns;           /* when its draft got the first edit, if any lock was held then */
    /* If that edit was not the opener's: its process and the ancestors below the opener. A 0 ends
     * the list. They may all be gone when the lock ends. */
    pid_t lineage[SECTION_LINEAGE_MAX];
};

/* The caller has set `taker`, `opener` and `since_ns`. */
void section_begin(struct fs *fs, struct section *s);
void section_end(struct fs *fs, struct section *s); /* nothing happens if it is not listed */
bool section_has_holder(const struct section *s, pid_t tid);

/* The thread is about to create, truncate or write. A draft begins with its first bytes, and until
 * then with its last truncation to 0. Appends are no private content, so they begin anew in each
 * section. */
void section_note_edit(struct handle *h, pid_t tid);
void section_list_writer(struct handle *h); /* its begun_ns is set */
void section_unlist_writer(struct handle *h);
/* Whether a holder has begun the draft of `h` in the section. */
bool section_has_draft(const struct section *s, const struct handle *h);

/* Moves an open file to the newest version if the thread has entered a section since the last read.
 * One that cannot write keeps its version while its read at `off` continues the last one, as a
 * shell reads its script. A locked file has rules of its own. 0 or QE_*. */
int section_before_read(struct handle *h, pid_t tid, off_t off);

#endif
