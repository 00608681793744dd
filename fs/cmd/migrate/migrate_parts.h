/* What the steps of a move share. Functions return 0 or an exit status. */
#ifndef QFS_FS_MIGRATE_PARTS_H
#define QFS_FS_MIGRATE_PARTS_H

#include <signal.h>

#include "fs/cmd/migrate/image.h"
#include "store/keys.h"

enum { MOVE_COMPACTED = -1 }; /* in the place of an exit status: the old revision is gone */

struct own_writes { /* revisions of the new side */
    int64_t began;  /* before the move wrote anything */
    struct own_span *spans;
    size_t n, cap;
};

struct leased_keys {
    struct leased_key *all;
    size_t n, cap;
};

struct move {
    struct client *c;
    bool is_live; /* the old side is `old`; else it is `image` */
    struct remote old, new;
    struct image image; /* of a live etcd it has only users and roles */
    struct image copy;  /* the users and roles of the new side, when they were last read */

    int64_t revision; /* of the old side, that the new one shows */
    int64_t mirrored; /* the new side has got all changes of the old one up to here */
    int64_t walked;   /* the revision of the new side before the last walk */
    struct own_writes own;
    bool began_above;          /* NEW had forgotten OLD's revision at the start */
    size_t n_keys;             /* at the last walk */
    struct leased_keys leased; /* at the last walk */
    void *leases;              /* a tree of tsearch(3): struct lease */
    size_t n_leases;           /* that were given their time */
    size_t n_spared_leases;    /* that only the new side has, from before the move */
    int64_t foreign_lease;     /* one that somebody else has granted on the new side; or 0 */
    int64_t sweep_ns;          /* when leases_sweep is due */
    bool has_users;            /* they were copied once */
    Etcdserverpb__PrepareResponse *prepared; /* the new side's users with a UID; NULL: an etcd */
    /* The users and roles that the new side had before, which stay. NULL: none. */
    Etcdserverpb__AuthUserListResponse *own_users;
    Etcdserverpb__AuthRoleListResponse *own_roles;
};

/* ---- batch.c: changes of keys on the new side, many in one Txn ---- */

enum { BATCH_MAX = 128 };
struct move_batch {
    struct move *move;
    Etcdserverpb__RequestOp *ops[BATCH_MAX];
    bool has_to_exist[BATCH_MAX];
    size_t n, n_replaced, bytes;
    int64_t created; /* the old create_revision of its new keys that have a lease; 0: it has none */
};
enum batch_change { BATCH_CREATE, BATCH_UPDATE, BATCH_DELETE };
/* The change is copied, and is made by batch_flush at the latest. In locks and elections, the key
 * that was created first wins. So keys with a lease get one revision only if they had one. */
int batch_add(struct move_batch *b, const Etcdserverpb__KeyValue *kv, enum batch_change change);
/* Makes the changes, unless `status` is an error. Returns that, or its own. */
int batch_flush(struct move_batch *b, int status);

/* ---- foreign.c ---- */

void foreign_note_own(struct move *m, int64_t revision);
/* Whether somebody else has written that key of the new side since the move began. */
bool foreign_has_written(const struct move *m, const Etcdserverpb__KeyValue *kv);
int foreign_fail(struct move *m, ProtobufCBinaryData key, const char *what);

/* ---- pages.c: all keys of a running side, in their order ---- */

#define PAGES_EVERYTHING ((struct store_range){{"", 1}, {"", 1}})

struct pages { /* all zeros at first, but for these two: */
    struct remote *side;
    int64_t revision; /* 0: the newest one of each page */

    Etcdserverpb__RangeResponse *page;
    size_t next;
    bool is_last;
    /* The next page has the keys from `from` on that share its first `depth` bytes. */
    struct buf from;
    size_t depth;
    int64_t limit;
};
/* One page, as remote_read gives it. */
Etcdserverpb__RangeResponse *pages_ask(struct remote *side, struct store_range range,
                                       int64_t revision, int64_t limit);
/* `out` is valid until the next call, and NULL at the end. It may return MOVE_COMPACTED. */
int pages_next(struct pages *p, Etcdserverpb__KeyValue **out);
void pages_fini(struct pages *p);

/* ---- keys.c ---- */

/* The newest revision of a side, and whether it has any key. */
int keys_glance(struct remote *side, int64_t *revision, bool *has_keys);
/* After keys_glance: fails if another endpoint of the side belongs to another cluster. */
int keys_check_endpoints(struct remote *side);
/* Whether the side has forgotten that revision, or never had it. */
bool keys_are_compacted(struct remote *side, int64_t revision);
/* Walks through the old side at m->revision, and makes the new side the same. `n_mended` gets the
 * number of keys that differed. It may return MOVE_COMPACTED. */
int keys_mend(struct move *m, size_t *n_mended);

/* ---- leased.c: keys with a lease have the same order of creation on both sides ---- */

/* Keeps a copy of a key of the old side. `created` is its create_revision on the new side, or 0 if
 * it is not there. */
void leased_note(struct leased_keys *keys, const Etcdserverpb__KeyValue *kv, int64_t created);
/* Creates the keys that are missing, and makes those anew that would be out of order. It adds the
 * number of the latter to `n_mended`. */
int leased_put_in_order(struct leased_keys *keys, struct move_batch *batch, size_t *n_mended);
/* Creates all of them in their order, when their leases have been revoked on the new side. */
int leased_put_anew(struct move *m);
void leased_free(struct leased_keys *keys);

/* ---- follow.c ---- */

/* Copies the changes behind m->revision until `stop` is set. It may return MOVE_COMPACTED. */
int follow_until(struct move *m, const volatile sig_atomic_t *stop);
/* Watches all keys behind a revision. `watch` is a twin of a side. NULL: its outcome says why not.
 */
Etcdserverpb__WatchResponse *follow_watch(struct remote *watch, int64_t after, bool with_old);

/* ---- quiet.c ---- */

/* Fails if a client has written to that side behind the revision `seen`. */
int quiet_check(struct move *m, struct remote *side, int64_t seen);

/* ---- leases.c ---- */

/* Notes the leases of a side, so that leases_finish looks at them. */
int leases_note_all(struct move *m, struct remote *side);
/* Revokes all leases of the new side, and so deletes their keys. */
int leases_clear(struct move *m);
/* Makes sure that the lease exists on the new side, and does not end there before leases_finish. */
int leases_hold(struct move *m, int64_t id);
/* Revokes the leases that have ended on the old side. The next call is due at m->sweep_ns. */
int leases_sweep(struct move *m);
/* Gives each lease the TTL and the time left that it has on the old side, or revokes it. An etcd
 * takes only the TTL. */
int leases_finish(struct move *m);
/* Whether a key of this lease was deleted at that revision because the lease ended. A lease that
 * has ended on the old side is revoked on the new one. */
int leases_explain(struct move *m, struct remote *side, int64_t id, int64_t revision,
                   bool *has_ended);
/* Notes the leases of the new side, so that they stay. */
int leases_spare_own(struct move *m);
/* Fails if somebody else has granted a lease on the new side, or if one has ended only there. */
int leases_check_new(struct move *m);
/* False: leases_finish has found that it has ended. */
bool leases_lives(struct move *m, int64_t id);
void leases_free(struct move *m);

/* ---- logins.c ---- */

int logins_list(struct remote *side, Etcdserverpb__AuthUserListResponse **users,
                Etcdserverpb__AuthRoleListResponse **roles);
/* Brings the users and roles in `image` up to date with a running side. */
int logins_refresh(struct remote *side, struct image *image, bool is_old);
/* Fails if the new side, an etcd, cannot take the passwords in m->image. */
int logins_check_passwords(struct move *m);

/* ---- rights.c ---- */

#define RIGHTS_ROOT "root"
int rights_by_range(const void *one, const void *other); /* of two Permissions */
/* A sorted list that allows the same as those `n`, and has no range twice. `n` gets its length. The
 * caller frees it. */
Etcdserverpb__Permission *rights_tidy(Etcdserverpb__Permission *const *all, size_t *n);
bool rights_is_among(char *const *names, size_t n, const char *name);
const void *rights_find(const struct image_list *stored,
                        const char *name);                                /* NULL: there is none */
struct store_bytes rights_password(const Etcdserverpb__StoredUser *user); /* its hash, or empty */
/* Whether this is root, and only the copy has a password. The move may need that until its end. */
bool rights_keeps_password(const Etcdserverpb__StoredUser *user,
                           const Etcdserverpb__StoredUser *copy);
/* The name of a user or role that `in` lacks, or has otherwise. NULL: it has all. */
const char *rights_find_missing(const struct image *from, const struct image *in);
/* Names what was not copied, and the logins that only the new side has. */
void rights_tell_differences(const struct move *m);

/* ---- users.c ---- */

/* Notes the users and roles of the new side, so that they stay. */
int users_spare_own(struct move *m);
/* Makes the users and roles of the new side those of the old one, unless they are already. */
int users_copy(struct move *m);
/* Fails if they differ. */
int users_check(struct move *m);
/* Root on the new side keeps its password during the move. This takes it away if the old root has
 * none. */
int users_lock_root(struct move *m);
/* Enables authentication on the new side if the old one has it. */
int users_enable(struct move *m);

#endif
