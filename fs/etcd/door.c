/* The life of the door, and the turns of its thread. */
#include "fs/etcd/door.h"

#include <endian.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/admin/admin.h"
#include "fs/etcd/auth/auth.h"
#include "fs/etcd/keys/keyspace.h"
#include "fs/etcd/who/who.h"
#include "fs/etcd/wire/wire.h"
#include "fs/etcd/base/workers.h"
#include "store/base/log.h"

struct door_life {
    struct door door;
    struct door_mail stop;
    pthread_t thread;
    bool runs, has_keyspace;

    pthread_mutex_t lock; /* for the next one */
    bool hears_changes;
};

static struct door_life *life_of(struct door *door)
{
    return DOOR_OWNER(door, struct door_life, door);
}

void door_changed(struct door *door, const struct store_change *changes, size_t n, int64_t rev)
{
    if (!door)
        return;
    who_changed(door->who, changes, n, rev);
    pthread_mutex_lock(&life_of(door)->lock);
    if (life_of(door)->hears_changes)
        keyspace_changed(door);
    pthread_mutex_unlock(&life_of(door)->lock);
}

static void hear_changes(struct door_life *life, bool on)
{
    pthread_mutex_lock(&life->lock);
    life->hears_changes = on;
    pthread_mutex_unlock(&life->lock);
}

/* ---- The thread ---- */

static void take_turn(struct door_life *life, bool at_once)
{
    struct door *door = &life->door;

    door_loop_wait(door->loop, at_once || wire_has_work(door->wire));
    replica_hold();
    door_loop_handle(door->loop);
    wire_attend(door->wire);
    who_look(door);
    if (door->keyspace)
        keyspace_turn_ends(door);
    replica_release(door->replica);
    wire_flush(door->wire);
    if (!pthread_mutex_trylock(&door->stats_lock)) { /* else the next turn or tick does it */
        wire_stats(door->wire, &door->stats);
        pthread_mutex_unlock(&door->stats_lock);
    }
}

static void begin_to_stop(struct door_mail *mail)
{
    struct door *door = &DOOR_OWNER(mail, struct door_life, stop)->door;

    atomic_store(&door->closing, true);
    wire_end_calls(door->wire);
    if (door->keyspace)
        keyspace_closing(door);
}

static bool is_done(struct door *door)
{
    return atomic_load(&door->closing) && wire_idle(door->wire) && !workers_busy(door->readers) &&
           !workers_busy(door->passwords) && !workers_busy(door->snapshots) &&
           !workers_busy(door->lease_checks) && door->n_waiting_tasks == 0;
}

static void *door_main(void *data)
{
    struct door_life *life = data;

    take_turn(life, true);
    while (!is_done(&life->door))
        take_turn(life, false);
    wire_hang_up(life->door.wire);
    return NULL;
}

/* ---- Starting and stopping ---- */

static int add_services(struct door *door)
{
    const struct rpc_method *const own[] = {
        admin_methods,          admin_member_methods, admin_probes,
        admin_snapshot_methods, admin_metrics,        login_methods,
        show_methods,           manage_methods,       NULL};
    int err = wire_add_methods(door->wire, keyspace_methods);

    return err ? err : wire_add_methods(door->wire, own);
}

static int start_workers(struct door *door)
{
    int err = workers_start(door, "qfs-etcd-read", WORKERS_MAX, &door->readers);

    if (!err)
        err = workers_start(door, "qfs-etcd-crypt", 1, &door->passwords);
    if (!err)
        err = workers_start(door, "qfs-etcd-lease", 1, &door->lease_checks);
    return err ? err : workers_start(door, "qfs-etcd-copy", 1, &door->snapshots);
}

static int start_api(struct door_life *life, struct buf *why)
{
    struct door *door = &life->door;
    int err = admin_advertise(door, why);

    if (!err)
        err = keyspace_open(door);
    if (err)
        return err;
    life->has_keyspace = true;
    hear_changes(life, true);
    keyspace_changed(door); /* for what came in between */
    return 0;
}

void door_add_series(struct door *door, void (*add)(void *data, struct buf *out), void *data)
{
    door->add_series = add;
    door->series_data = data;
}

int door_start(struct door *door, struct replica *replica, struct buf *why)
{
    struct replica_status status;
    struct door_life *life;
    int err;

    if (!door)
        return 0;
    life = life_of(door);
    replica_status(replica, &status);
    door->replica = replica;
    door->member = status.member;
    memcpy(&door->cluster, status.cluster_id, sizeof door->cluster);
    door->cluster = be64toh(door->cluster); /* in hex it reads as the beginning of the id */
    err = wire_listen(door->wire, why);
    if (!err)
        err = replica_reader(replica, &door->reader);
    if (!err)
        err = start_workers(door);
    if (!err && opts_has_door(door->opt))
        err = start_api(life, why);
    if (err)
        return err;
    if (pthread_create(&life->thread, NULL, door_main, life))
        return QE_NOMEM;
    life->runs = true;
    pthread_setname_np(life->thread, "qfs-etcd");
    log_info(door->keyspace ? "etcd" : "metrics", "listens at \"%s\"",
             door->keyspace ? door->opt->etcd : door->opt->metrics);
    return 0;
}

void door_stop(struct door *door)
{
    struct door_life *life;

    if (!door)
        return;
    life = life_of(door);
    if (life->runs) {
        door_loop_post(door->loop, &life->stop);
        pthread_join(life->thread, NULL);
    }
    wire_stop_listening(door->wire);
    hear_changes(life, false);
    if (life->has_keyspace)
        keyspace_close(door);
    workers_stop(door->snapshots);
    workers_stop(door->lease_checks);
    workers_stop(door->passwords);
    workers_stop(door->readers);
    if (door->reader)
        store_reader_close(door->reader);
}

int door_make(const struct fs_options *opt, struct door **out, struct buf *why)
{
    struct door_life *life;
    struct door *door;
    int err;

    *out = NULL;
    if (!opts_has_door(opt) && opt->etcd_metrics && *opt->etcd_metrics) {
        buf_printf(why, "etcd-metrics needs the setting etcd beside it");
        return QE_INVAL;
    }
    if (!opts_has_door(opt) && (!opt->metrics || !*opt->metrics))
        return 0;
    life = calloc(1, sizeof *life);
    if (!life)
        return QE_NOMEM;
    pthread_mutex_init(&life->lock, NULL);
    life->stop.run = begin_to_stop;
    door = &life->door;
    pthread_mutex_init(&door->stats_lock, NULL);
    door->review_calls = wire_review;
    door->opt = opt;
    door->timeout_ms = opt->timeout_ms;
    door->read_only = opt->read_only;
    err = door_loop_open(&door->loop);
    if (!err)
        err = who_open(door, why);
    if (!err)
        err = wire_make(door, why);
    if (!err)
        err = add_services(door);
    if (err && !why->len)
        buf_printf(why, "cannot serve etcd's API: %s", qfs_strerror(err));
    if (err)
        door_free(door);
    else
        *out = door;
    return err;
}

void door_free(struct door *door)
{
    if (!door)
        return;
    wire_destroy(door->wire);
    who_close(door->who);
    door_loop_close(door->loop);
    pthread_mutex_destroy(&life_of(door)->lock);
    pthread_mutex_destroy(&door->stats_lock);
    free(life_of(door));
}

int door_check(const struct fs_options *opt, struct buf *why)
{
    struct door *door;
    int err = door_make(opt, &door, why);

    door_free(door);
    return err;
}
