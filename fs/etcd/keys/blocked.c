#include "fs/etcd/keys/blocked.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/common/report/health.h"
#include "fs/etcd/who/who.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"

enum {
    CLIENTS_MAX = 128,
    CLIENTS_A_USER = 8, /* so that no user crowds out the others */
    LINES_MAX = 3,      /* of `health` */
    TICK_MS = 200,
    LATELY_S = 600,
};

struct blocked_client {
    struct denial denial; /* it points to the end of this struct */
    int64_t denied_ns;    /* the last time */
    uint64_t file;        /* of the key that blocks it; 0: that is not known yet */
    uint32_t groups[];    /* then the bytes of the range and of the key */
};

struct blocked {
    struct api_server *server;
    struct blocked_client *clients[CLIENTS_MAX]; /* owned */
    size_t n;
    size_t next; /* to be looked at */
    struct api_timer tick;
    bool is_stopped;
};

static int64_t lately_ns(void)
{
    return (FAILPOINT("etcd.blocked.soon") ? 3 : LATELY_S) * SECOND;
}

/* ---- Which keys count ---- */

/* Whether the file was created, moved or closed lately. A secret that is only rewritten again and
 * again does not become new by that. */
static bool is_new(struct store_reader *reader, const struct store_attr *file, bool was_written)
{
    struct store_attr then = *file;

    if (was_written && store_getattr(reader, file->create_rev, file->ino, &then))
        return false;
    return then.ctime_ns > clock_realtime_ns() - lately_ns();
}

static bool counts(struct store_reader *reader, const struct denial *denial,
                   const struct store_kv_obstacle *obstacle)
{
    const bool follows_keys = denial->call == DENIED_WATCH || denial->range.end.len;
    struct store_writer actor;
    bool is_write;

    if (store_last_actor(reader, obstacle->closed.ino, &actor, &is_write) ||
        actor.uid == denial->user.uid)
        return false;
    if (obstacle->is_in_own_directory && (actor.uid == 0 || actor.uid == geteuid()))
        return true;
    if (!obstacle->is_in_own_directory && (!follows_keys || obstacle->closed.ino != obstacle->file))
        return false;
    return is_new(reader, &obstacle->closed, is_write);
}

/* Finds the key that blocks the client now, and returns its file, or 0. Works within a transaction,
 * and adds the work to `rows`. */
static uint64_t find_file(struct api_server *server, const struct blocked_client *c, int64_t *rows)
{
    const struct denial *denial = &c->denial;
    struct store_kv_obstacle obstacle;
    int64_t rows_left = LOOP_ROWS;
    int err;

    if (api_loop_now(server->loop) - c->denied_ns > lately_ns())
        return 0;
    err = store_kv_obstacle(server->reader, &denial->user, &denial->range, denial->key,
                            denial->call == DENIED_PUT, &rows_left, &obstacle);
    *rows += LOOP_ROWS - rows_left;
    return !err && counts(server->reader, denial, &obstacle) ? obstacle.file : 0;
}

/* ---- The list ---- */

static void forget(struct blocked *all, size_t i)
{
    assert(i < all->n);
    free(all->clients[i]);
    for (all->n--; i < all->n; i++)
        all->clients[i] = all->clients[i + 1];
}

/* Whether an earlier client of the same user is blocked by the same file. */
static bool is_repeated(const struct blocked *all, size_t i)
{
    const struct blocked_client *c = all->clients[i];

    while (i--)
        if (all->clients[i]->file == c->file &&
            all->clients[i]->denial.user.uid == c->denial.user.uid)
            return true;
    return false;
}

static void report(const struct blocked *all)
{
    struct buf lines = {0};
    int err = 0;

    for (size_t i = 0, n_lines = 0; !err && i < all->n && n_lines < LINES_MAX; i++) {
        const struct blocked_client *c = all->clients[i];

        if (!c->file || is_repeated(all, i))
            continue;
        err =
            health_print_blocked(&lines, c->file, c->denial.user.uid, c->denial.call == DENIED_PUT);
        n_lines++;
    }
    if (!err)
        replica_warn_lines(all->server->replica, buf_cstr(&lines));
    buf_fini(&lines);
}

/* Looks at the clients by turns, at as many as the loop has time for. */
static void tick(struct api_timer *timer)
{
    struct blocked *all = API_OWNER(timer, struct blocked, tick);
    struct store_kv_span span;
    const bool has_keys = !keys_read_begin(all->server->reader, &span);
    int64_t rows = 0;

    for (size_t n = all->n; n && rows < LOOP_ROWS; n--) {
        struct blocked_client *c;

        all->next %= all->n;
        c = all->clients[all->next];
        c->file = has_keys ? find_file(all->server, c, &rows) : 0;
        if (c->file)
            all->next++;
        else
            forget(all, all->next);
    }
    if (has_keys)
        store_read_end(all->server->reader);
    report(all);
    if (all->n)
        api_timer_start(all->server->loop, timer, TICK_MS);
}

/* Copies the bytes to `*at`, and moves that on. */
static struct store_bytes copy_bytes(uint8_t **at, struct store_bytes bytes)
{
    const struct store_bytes copy = {*at, bytes.len};

    if (bytes.len)
        *at = mempcpy(*at, bytes.data, bytes.len);
    return copy;
}

/* NULL: out of memory. */
static struct blocked_client *client_new(const struct denial *d)
{
    const struct store_bytes groups = {d->user.groups, d->user.n_groups * sizeof *d->user.groups};
    struct blocked_client *c =
        calloc(1, sizeof *c + groups.len + d->range.key.len + d->range.end.len + d->key.len);
    uint8_t *at;

    if (!c)
        return NULL;
    at = (uint8_t *)c->groups;
    c->denial = *d;
    c->denial.user.groups = copy_bytes(&at, groups).data;
    c->denial.range.key = copy_bytes(&at, d->range.key);
    c->denial.range.end = copy_bytes(&at, d->range.end);
    c->denial.key = copy_bytes(&at, d->key);
    return c;
}

static bool is_same_call(const struct denial *a, const struct denial *b)
{
    return a->user.uid == b->user.uid && a->call == b->call &&
           !store_bytes_compare(a->range.key, b->range.key) &&
           !store_bytes_compare(a->range.end, b->range.end);
}

void blocked_note(struct blocked *all, const struct denial *denial)
{
    struct blocked_client *c;
    size_t i = 0, n_of_user = 0;

    for (; i < all->n && !is_same_call(&all->clients[i]->denial, denial); i++)
        n_of_user += all->clients[i]->denial.user.uid == denial->user.uid;
    if (all->is_stopped || i == CLIENTS_MAX || n_of_user == CLIENTS_A_USER)
        return;
    c = client_new(denial);
    if (!c)
        return;
    c->denied_ns = api_loop_now(all->server->loop);
    if (i < all->n) {
        c->file = all->clients[i]->file;
        free(all->clients[i]);
    } else if (all->n++ == 0) {
        api_timer_start(all->server->loop, &all->tick, TICK_MS);
    }
    all->clients[i] = c;
}

void blocked_check_rights(struct blocked *all)
{
    for (size_t i = all->n; i--;)
        if (who_gives_roles(all->server, all->clients[i]->denial.user.uid))
            forget(all, i);
}

/* ---- Life ---- */

int blocked_open(struct api_server *server)
{
    struct blocked *all = calloc(1, sizeof *all);

    if (!all)
        return QE_NOMEM;
    all->server = server;
    all->tick.fire = tick;
    server->keyspace->blocked = all;
    return 0;
}

void blocked_stop(struct blocked *all)
{
    all->is_stopped = true;
    api_timer_stop(all->server->loop, &all->tick);
    while (all->n)
        forget(all, all->n - 1);
    report(all);
}

void blocked_close(struct blocked *all)
{
    assert(!all || all->n == 0);
    free(all);
}
