/* The one table that says what an operation does to the uncommitted writes of each open file of its
 * file. README.md shows the table, and file/relation.h explains its columns. FUSE loop only. */
#ifndef QFS_FS_RULES_H
#define QFS_FS_RULES_H

#include "fs/mount/commit/commit.h"
#include "fs/mount/file/relation.h"

enum operation {
    OP_READ,        /* by a descriptor that cannot write, or as the source of a copy */
    OP_USE,         /* a read or a write by a descriptor that can write */
    OP_SEEK,        /* lseek(2) to the end by such a descriptor */
    OP_CUT,         /* truncate(2) and ftruncate(2) */
    OP_SIZE,        /* a stat that needs the size of a lock's holder: locked_content.h */
    OP_OPEN_READ,   /* any open(2) that can read, except the next one */
    OP_OPEN_SHARED, /* with O_RDWR alone, as the processes of a database open it */
    OP_OPEN_TRUNC,
    OP_RIGHTS, /* chmod and chown */
    OP_FSYNC,
    OP_RENAME,
    OP_UNLOCK, /* a lock ends, or becomes a shared one */
    OP_N
};

/* What comes before the operation. All but FIRST_NOTHING also wait for commits that their writer
 * does not wait for. */
enum rule_first {
    FIRST_NOTHING,
    FIRST_UNASKED,    /* only that */
    FIRST_FOREGROUND, /* the same, but a descriptor that only writes passes commits of appends.h */
    FIRST_WAIT,       /* it waits for all commits on their way */
    FIRST_APPENDS,    /* it commits edits that only append */
    FIRST_OLD,        /* it commits edits of an old content */
    FIRST_COMMIT,     /* it commits all edits, except the call's own */
};

/* What the operation itself does. */
enum rule_then {
    THEN_PASS,
    THEN_SHOW,   /* it goes by the edits */
    THEN_JOIN,   /* it becomes a part of a content that is being replaced */
    THEN_VOID,   /* it removes the edits */
    THEN_REPORT, /* it commits them, and returns the result */
};

struct rule {
    enum rule_first first;
    enum rule_then then;
};

struct rule rules_for(enum operation op, const struct call *c, const struct handle *other);
/* Begins the commits that come first. True: the operation has to wait, and to ask again. */
bool rules_before(enum operation op, const struct call *c);
/* Whether rules_commit has work in another open file than the call's. */
bool rules_commit_others(enum operation op, const struct call *c);
/* Ends the gaps of the drafts that an fsync reports on. Returns the error of one of them, or 0. */
int rules_take_gaps(const struct call *c);
/* Commits all with THEN_REPORT. The process of the thread `told` hears of the result. Other writers
 * do not, so a failure stops their further writes. */
void rules_commit(enum operation op, const struct call *c, pid_t told, commit_then_cb then,
                  void *data);

#endif
