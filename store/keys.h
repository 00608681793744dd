/* The tree as etcd's keys (level 4). doc/keys.md has the rules.
 *
 * A regular file is a key if some key leads to its path. While keys are on, the store keeps a table
 * of them and a log of their changes, in the same transaction as the tree. */
#ifndef QFS_STORE_KEYS_H
#define QFS_STORE_KEYS_H

#include "store/store.h"

enum {
    STORE_KEYS_LEVEL = 4,
    STORE_KEYS_2_LEVEL = 6,      /* the second edition of their rules: level.h */
    STORE_WHOLE_RANGE_LEVEL = 8, /* a range is whole, or it is denied */
    STORE_KV_KEY_MAX = 16 << 10, /* bytes of a key */
    STORE_KV_DEPTH_MAX = 16,     /* transactions within each other, the outermost one counted */
    STORE_KV_STEPS_MAX = 65536,  /* of a command, in all branches */
    /* Of those steps, with an end. Only below level 6, where each may pass many deleted keys. */
    STORE_KV_RANGES_MAX = 3 * 128,
    STORE_KV_ROWS_MAX = 1000000,   /* keys that a command changes; rows that it looks at (kv.h) */
    STORE_KV_ROW_BYTES = 4096,     /* so many bytes of keys and values count as one more row */
    STORE_KV_UNDO_ROWS = 17,       /* what the way to an old row of a key counts at most */
    STORE_KV_BYTES_MAX = 128 << 20 /* of the keys that a command changes, without their values */
};

/* The cause of a directory that was made for a key. */
#define STORE_CAUSE_KEY "for a key"
#define STORE_KV_VALUE ".value"     /* in a directory: the key of the directory's own path */
#define STORE_KV_ASIDE ".for-a-key" /* within one revision: the directory of a file that moves */

/* Keys from `key` up to, but without, `end`. An empty `end`: `key` alone. "\0": no end. */
struct store_range {
    struct store_bytes key, end;
};
bool store_range_has(const struct store_range *range, struct store_bytes key); /* any thread */
int store_bytes_compare(struct store_bytes a, struct store_bytes b);           /* as memcmp */

/* ---- Commands ---- */

/* STORE_OP_KEYS: `flags` 1 turns keys on, 0 off. A change takes a revision. NOSPC: the quota has no
 *   room for the table. NOTSUP: the level is too low.
 * STORE_OP_KV: `bytes` are the steps of one transaction, and `name2` the user's groups, as
 *   little-endian numbers of 32 bits. result.ino is 1 if it took a revision.
 *   NOTSUP: keys are off. INVAL: the steps are malformed. COMPACTED, RANGE: the revision of a
 *   range. NOENT: no key to keep the value or lease of. NODATA: no such lease. LOOP: something that
 *   is no key is in the way. ACCES, FBIG, NOSPC. 2BIG: one of the limits above.
 * STORE_OP_KV_DELETE is the same without puts. It is allowed while the disk is nearly full.
 * STORE_OP_COMPACT with the flag below makes `rev` the floor of the clients, and leaves the history
 *   of the tree alone. It takes no revision. RANGE: `rev` is in the future. STALE: it is not above
 *   the floor. NOTSUP: keys are off. Below level 6 the flag is ignored. */
enum { STORE_COMPACT_FOR_CLIENTS = 1 };
enum store_step_kind {
    STORE_STEP_TXN = 1, /* its compares follow, then the steps of both branches */
    STORE_STEP_COMPARE,
    STORE_STEP_PUT,
    STORE_STEP_DELETE,
    STORE_STEP_RANGE, /* changes nothing: the store checks that it can be answered */
};
enum store_step_target {
    STORE_TARGET_VERSION,
    STORE_TARGET_CREATE,
    STORE_TARGET_MOD,
    STORE_TARGET_VALUE,
    STORE_TARGET_LEASE,
};
enum {
    STORE_STEP_SHOWS_OLD = 1, /* PUT, DELETE: the answer will have what was there */
    STORE_STEP_KEEPS_VALUE = 2,
    STORE_STEP_KEEPS_LEASE = 4,
};
struct store_step {
    enum store_step_kind kind;
    unsigned flags;
    enum store_step_target target; /* COMPARE */
    enum store_compare compare;    /* COMPARE */
    struct store_range range;      /* PUT: one key */
    struct store_bytes value;      /* PUT; COMPARE of the value */
    int64_t
        number; /* COMPARE: the other side; PUT: the lease's number; RANGE: the revision, or 0 */
    uint32_t n_compares, n_then, n_else; /* TXN: a transaction within it counts as one */
};
/* Appends a step. The first one of a command is a TXN. 0 or QE_NOMEM. Any thread. */
int store_step_encode(const struct store_step *step, struct buf *out);

/* ---- Leases: etcd knows them by numbers. Any thread. ---- */

int64_t store_lease_number(const struct store_lease *lease);
/* The name of a new lease with that number. False: the number is 0, or is kept for other names. */
bool store_lease_name_of(int64_t number, char name[STORE_LEASE_NAME_MAX + 1]);

/* ---- Reading. All of these need store_read_begin. ---- */

struct store_kv_span {
    int64_t rev;   /* the newest revision */
    int64_t floor; /* clients may read and watch from this revision on; 0: keys are off */
    int64_t kept;  /* this member can still read the keys as of this revision, and later ones */
};
int store_kv_span(struct store_reader *r, struct store_kv_span *out);

struct store_user {
    uint32_t uid, gid;
    const uint32_t *groups;
    size_t n_groups;
};
/* The one check of modes, for keys and for the mount. Root is no exception here. `want` has the
 * bits 4 (read), 2 (write) and 1 (search). */
bool store_user_in_group(const struct store_user *user, uint32_t gid);
bool store_user_may(const struct store_user *user, uint32_t mode, uint32_t uid, uint32_t gid,
                    unsigned want);

struct store_kv_view {
    int64_t rev;                   /* the keys as of this revision, which is kept, */
    int64_t changes;               /* and after so many changes of the next one */
    const struct store_user *user; /* who reads; NULL: all may be read */
    int64_t rows_left;             /* QE_2BIG when so many rows were looked at */
    bool with_values;              /* all values of the range will be asked for: see `value` */
    bool names_only;  /* the user need not be able to read the files, as for a delete */
    bool was_allowed; /* the store has let a command show this, by the permissions of that time */
    bool is_history;  /* the client named the revision: today's permissions count, too */
    uint64_t *hidden; /* gets the file of a key that denies a range, or is left out; may be NULL */
    /* QE_2BIG when compares have read so many bytes of values; may be NULL. */
    int64_t *compare_bytes_left;
};

struct store_kv {
    struct store_bytes key; /* borrowed during a callback */
    int64_t create_rev, mod_rev, version, lease;
    int64_t seq; /* names the value; 0: the key is not there */
    /* With `with_values`: the value, if it was cheap to read it along; borrowed like the key. If it
     * is empty here, store_kv_value has it. */
    struct store_bytes value;
};
/* The callback returns 0 to go on, STORE_KV_STOP, or an error, which the function returns. It may
 * read values. */
enum { STORE_KV_STOP = 1 };
typedef int (*store_kv_cb)(void *data, const struct store_kv *kv);
/* The keys of a range in byte order, those from `from` on (len 0: all). A key that the user may not
 * read is left out, or gives QE_ACCES: doc/keys.md says when. */
int store_kv_range(struct store_reader *r, struct store_kv_view *view,
                   const struct store_range *range, struct store_bytes from, store_kv_cb cb,
                   void *data);
/* Whether the range has more than `n` rows now. That is far quicker than reading them. It is false
 * for one key, and for a range without an upper bound. */
int store_kv_is_longer(struct store_reader *r, const struct store_range *range, int64_t n,
                       bool *is_longer);
/* Takes a row off the view for each key that the range has now, without reading the keys. A scan
 * would take at least as many. QE_2BIG, or QE_ACCES if the whole range is denied. For a range with
 * an end, from level 6 on. */
int store_kv_charge(struct store_reader *r, struct store_kv_view *view,
                    const struct store_range *range);
int store_kv_value(struct store_reader *r, int64_t seq, struct buf *out); /* appends */
int store_kv_value_size(struct store_reader *r, int64_t seq, size_t *size);
int store_kv_holds(struct store_reader *r, struct store_kv_view *view,
                   const struct store_step *compare, bool *holds);

struct store_kv_event {
    int64_t position;         /* events are ordered by it */
    struct store_kv now, was; /* now.mod_rev is the revision, also of a deletion */
};
int64_t store_kv_position(int64_t rev); /* of the first event that a revision can have */
typedef int (*store_kv_event_cb)(void *data, const struct store_kv_event *e);
/* The events from a position on. The revision before it has to be kept. */
int store_kv_events(struct store_reader *r, int64_t position, store_kv_event_cb cb, void *data);
int store_kv_count_events(struct store_reader *r, int64_t rev, int64_t *n); /* of a kept revision */
/* Whether the user may watch a range now. 0 or QE_ACCES. */
int store_kv_may_watch(struct store_reader *r, const struct store_user *user,
                       const struct store_range *range);
/* Makes an event of a range what the user sees of it. QE_NOENT: the event is left out. QE_PERM: the
 * user has to list anew, since the key denies the range. QE_AGAIN: the same, unless the key's file
 * becomes readable. Below level 6 each event that the user may not read gives QE_ACCES. */
int store_kv_event_for(struct store_reader *r, const struct store_user *user,
                       const struct store_range *range, struct store_kv_event *e);

struct store_kv_regrant { /* other users may read some keys than before, and no event tells */
    int64_t rev;
    struct store_attr was, is;     /* of their directory */
    struct store_range range;      /* of these keys; borrowed during the callback */
    struct store_bytes lowest_key; /* that the directory can have; likewise */
};
typedef int (*store_kv_regrant_cb)(void *data, const struct store_kv_regrant *regrant);
/* Finds those from `*position` up to `last_rev`, and moves the position on. The revision before it
 * has to be kept. QE_AGAIN: `*rows_left` are used up. */
int store_kv_regrants(struct store_reader *r, int64_t *position, int64_t last_rev,
                      int64_t *rows_left, store_kv_regrant_cb cb, void *data);
/* QE_PERM: the user may see other keys of the range than before. Else 0. */
int store_kv_regrant_for(struct store_reader *r, const struct store_user *user,
                         const struct store_range *range, const struct store_kv_regrant *regrant);

struct store_kv_obstacle {
    uint64_t ino;    /* the key's file, or the directory that denies the whole range */
    uint64_t closed; /* that inode, or the highest directory above it that is in the way */
    bool is_top;     /* `closed` is a directory, and the first part of its keys */
    /* The user owns a directory above `closed`, or has written a key of a range that is denied as a
     * whole. */
    bool is_at_home;
};
/* Finds what keeps the user from reading a range now, or from writing a range of one key. It looks
 * at the key `suspect` first. QE_NOENT: there is nothing. QE_2BIG: `*rows_left` are used up. */
int store_kv_obstacle(struct store_reader *r, const struct store_user *user,
                      const struct store_range *range, struct store_bytes suspect, bool writes,
                      int64_t *rows_left, struct store_kv_obstacle *out);
/* Who made the last change of an inode, also if that was a rename or a change of attributes. */
int store_last_actor(struct store_reader *r, uint64_t ino, struct store_writer *out);

int store_kv_lease(struct store_reader *r, int64_t number, struct store_lease *out); /* NOENT */
int store_kv_key_of(struct store_reader *r, uint64_t ino, struct buf *out);    /* NOENT: no key */
int store_kv_prefix_of(struct store_reader *r, uint64_t dir, struct buf *out); /* of its keys */
/* Whether the user may list all directories above a file. 0 or QE_ACCES; always 0 below level 6. */
int store_kv_may_name(struct store_reader *r, const struct store_user *user, uint64_t ino);

struct store_kv_dir { /* a directory that was made for a key, and was not changed since */
    uint64_t ino, parent;
    struct store_bytes name; /* borrowed during the callback */
    int64_t mtime_ns;        /* of the last change of its entries */
    bool is_empty;
    bool replaces_file; /* a file has stepped aside for it */
};
typedef int (*store_kv_dir_cb)(void *data, const struct store_kv_dir *dir);
/* Looks at `n` inodes above *after, which becomes the last of them; 0 at the end. */
int store_kv_dirs(struct store_reader *r, uint64_t *after, int n, store_kv_dir_cb cb, void *data);

/* ---- Today's permissions (today.c), for keys and files alike. These need no store_read_begin.
 *
 * History never shows a user more than the file does today. Whoever shows something of an old
 * revision checks the permissions of that revision, and asks here as well. Only readers ask: no
 * command of the log depends on this rule. ---- */

/* The questions of one request. The caller sets the first four fields, and zeros the others. */
struct store_today {
    struct store_user user;
    bool (*allows)(const void *who, const struct store_attr *a,
                   unsigned want); /* replaces `user` */
    const void *who;
    uint64_t listed_from; /* directories from this one down must be readable, too; 0: none */
    uint64_t open_dir;    /* the user may pass this directory and all above it */
    uint64_t open_above;  /* another such one, above a former open_dir; only without listed_from */
    uint64_t shut_dir;    /* the user may not pass this one, or one above it */
    int64_t rows;         /* how many inodes were looked at */
};

static inline bool store_today_is_root(const struct store_today *t)
{
    return !t->allows && t->user.uid == 0;
}

/* Whether the user has the rights `want` (4 read, 1 search) to an inode today, and may search all
 * directories that are above it today.
 *
 * A deleted inode counts with its last permissions, in its last directory. Editors replace a file
 * when they save it. So the last inode that took over each of its names must allow the same.
 *
 * 0 or QE_ACCES. QE_STALE: the inode is compacted. QE_NAMETOOLONG: it lies deeper than any key. */
int store_today_allows(struct store_reader *r, struct store_today *t, uint64_t ino, unsigned want);
/* The same for each directory that a path was bound to in a retained revision. */
int store_today_allows_past(struct store_reader *r, struct store_today *t, const char *path,
                            size_t len, unsigned want);

/* Moves *after on, over revisions that have changed nothing at or below a path, and have moved no
 * directory above it, nor changed one unless the user is root. Each name takes one of `budget`.
 * *after stays if that runs out, or if it depends on a directory that is closed today. */
int store_skip_quiet(struct store_reader *r, struct store_today *t, struct store_bytes path,
                     int64_t *budget, int64_t *after);

#endif
