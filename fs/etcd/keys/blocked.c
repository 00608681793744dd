#include "fs/etcd/keys/blocked.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "fs/common/report/health.h"
#include "fs/etcd/who/who.h"
#include "store/base/failpoint.h"

enum {
    CLIENTS_MAX = 128,
    CLIENTS_A_USER = 8, /* so that no user crowds out the others */
    LINES_MAX = 3,      /* of `health` */
    TICK_MS = 200,
    REPEATS = 3,   /* so many denials, */
    REPEATS_S = 5, /* over so long a time, show that a client keeps trying */
    LINGER_MIN_S = 60,
    LINGER_MAX_S = 600,
};

struct blocked_client {
    struct denial denial;              /* it points to the end of this struct */
    int64_t first_ns, last_ns;         /* of its denials */
    int n_denials;                     /* up to REPEATS */
    struct store_kv_obstacle obstacle; /* zeros: it is not known yet */
    uint32_t groups[];                 /* then the bytes of the range and of the key */
};

struct blocked {
    struct api_server *server;
    struct blocked_client *clients[CLIENTS_MAX]; /* owned */
    size_t n;
    size_t next; /* to be looked at */
    struct api_timer tick;
    bool is_stopped;
};

static int64_t ns_of(int64_t seconds)
{
    return seconds * SECOND / (FAILPOINT("etcd.blocked.soon") ? 100 : 1);
}

/* ---- Which clients count ---- */

/* Finds what is in the client's way now. False: nothing that could count. Works within a
 * transaction, and adds the work to `rows`. */
static bool find_obstacle(struct api_server *server, struct blocked_client *c, int64_t *rows)
{
    const struct denial *denial = &c->denial;
    const bool writes = denial->call == DENIED_PUT;
    struct store_writer actor;
    int64_t rows_left = LOOP_ROWS;
    int err;

    if (api_loop_now(server->loop) - c->last_ns > ns_of(LINGER_MAX_S))
        return false;
    err = store_kv_obstacle(server->reader, &denial->user, &denial->range, denial->key, writes,
                            &rows_left, &c->obstacle);
    *rows += LOOP_ROWS - rows_left;
    if (err || (!c->obstacle.is_at_home && (writes || c->obstacle.is_top)))
        return false;
    return store_last_actor(server->reader, c->obstacle.closed, &actor) ||
           actor.uid != denial->user.uid;
}

/* A client that tries seldom has been denied for long. So it counts through its pauses. */
static bool counts(const struct blocked_client *c, int64_t now_ns)
{
    const int64_t lasted_ns = c->last_ns - c->first_ns;
    const bool keeps_trying = c->n_denials == REPEATS && lasted_ns >= ns_of(REPEATS_S);

    if (c->obstacle.is_at_home)
        return true;
    return c->obstacle.ino && (keeps_trying || c->denial.call == DENIED_WATCH) &&
           now_ns - c->last_ns <= MAX(lasted_ns, ns_of(LINGER_MIN_S));
}

/* ---- The list ---- */

static void forget(struct blocked *all, size_t i)
{
    assert(i < all->n);
    free(all->clients[i]);
    for (all->n--; i < all->n; i++)
        all->clients[i] = all->clients[i + 1];
}

static void add_denials(struct blocked_client *to, const struct blocked_client *from)
{
    to->first_ns = MIN(to->first_ns, from->first_ns);
    to->last_ns = MAX(to->last_ns, from->last_ns);
    to->n_denials = MIN(to->n_denials + from->n_denials, REPEATS);
}

/* Adds the client's denials to those of another range with the same user and obstacle. False: there
 * is none. */
static bool merge(const struct blocked *all, const struct blocked_client *c)
{
    for (size_t i = 0; i < all->n; i++) {
        struct blocked_client *other = all->clients[i];

        if (other == c || other->obstacle.ino != c->obstacle.ino ||
            other->denial.user.uid != c->denial.user.uid ||
            (other->denial.call == DENIED_PUT) != (c->denial.call == DENIED_PUT))
            continue;
        add_denials(other, c);
        if (c->denial.call == DENIED_WATCH)
            other->denial.call = DENIED_WATCH;
        return true;
    }
    return false;
}

static void report(const struct blocked *all)
{
    struct buf lines = {0};
    int err = who_print_ignored(all->server, &lines);

    for (size_t i = 0, n_lines = 0; !err && i < all->n && n_lines < LINES_MAX; i++) {
        const struct blocked_client *c = all->clients[i];

        if (!counts(c, api_loop_now(all->server->loop)))
            continue;
        err = health_print_blocked(&lines, c->obstacle.ino, c->denial.user.uid,
                                   c->denial.call == DENIED_PUT);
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
        if (has_keys && find_obstacle(all->server, c, &rows) && !merge(all, c))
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
    if (all->is_stopped || i == CLIENTS_MAX || (i == all->n && n_of_user == CLIENTS_A_USER))
        return;
    c = client_new(denial);
    if (!c)
        return;
    c->first_ns = c->last_ns = api_loop_now(all->server->loop);
    c->n_denials = 1;
    if (i < all->n) {
        add_denials(c, all->clients[i]);
        c->obstacle = all->clients[i]->obstacle;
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
    report(all);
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
