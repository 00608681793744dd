/* The trouble that is aimed at locks, besides that of chaos.c: disks that fill up, machines that
 * hear nothing and then are cut off, restarts, loops that stand still, and other writes. */
#include "locks.h"

#include <stdlib.h>

#include "fs/mount/wait/pending.h"

enum { READERS = 2 };

bool trouble_hides_events(void)
{
    return world.opt.seed % 5 == 0;
}

static struct member *some_machine(void)
{
    return &members[world_random(world.opt.members + READERS)];
}

/* ---- Disks ---- */

static void set_room(struct member *m, enum room_left left)
{
    world_log(m, "trouble: room %d", left);
    m->room = left;
}

void trouble_set_disks(enum room_left left)
{
    for (unsigned i = 0; i < world.opt.members; i++)
        set_room(&members[i], left);
}

static void make_room(struct member *none, void *arg)
{
    (void)none;
    if (!world.healed)
        set_room(arg, ROOM_FOR_ALL);
}

static void fill_disks(void)
{
    const enum room_left left = world_chance(600) ? ROOM_TO_GIVE_UP : ROOM_FOR_NOTHING;
    const uint64_t us = world_exp(world_chance(500) ? 50 * MS : 1000 * MS);
    const bool all = world_chance(400);

    for (struct member *m = members; m < members + world.opt.members; m++) {
        if (!all && m != member_leader())
            continue;
        set_room(m, left);
        world_after(us, NULL, make_room, m);
    }
}

/* ---- Cuts ---- */

static void cut(const struct member *m, bool in, bool out)
{
    world_log(m, "trouble: cut, in %d out %d", in, out);
    for (unsigned i = 0; i < MEMBERS_MAX; i++) {
        if (i != m->i && in != net_is_cut(i, m->i))
            net_cut(i, m->i, in);
        if (i != m->i && out != net_is_cut(m->i, i))
            net_cut(m->i, i, out);
    }
}

static void end_cut(struct member *none, void *arg)
{
    (void)none;
    cut(arg, false, false);
}

static void cut_both_ways(struct member *none, void *arg)
{
    (void)none;
    if (world.healed)
        return;
    cut(arg, true, true);
    world_after(world_between(50 * MS, 1600 * MS), NULL, end_cut, arg);
}

/* Its commands still take effect for a moment, and it does not hear of that. */
static void deafen(struct member *m)
{
    cut(m, true, false);
    world_after(world_between(10 * MS, 150 * MS), NULL, cut_both_ways, m);
}

/* ---- Daemons ---- */

static void restart(struct member *m, void *arg)
{
    (void)arg;
    if (daemon_on(m) && !world.healed)
        daemon_restart(daemon_on(m));
}

static void end_stall(struct member *m, void *arg)
{
    if (daemon_on(m) == arg)
        locks_stalled(&daemon_on(m)->fs, false);
}

/* The mount is told that its store applies nothing. That must be safe at any moment. */
static void report_stall(struct member *m, void *arg)
{
    struct daemon *d = daemon_on(m);

    (void)arg;
    if (!d)
        return;
    world_log(m, "trouble: its store counts as stalled");
    locks_stalled(&d->fs, true);
    world_after(world_between(MS, 300 * MS), m, end_stall, d);
}

static void ignore(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    (void)fs, (void)req, (void)err, (void)rev, (void)ino, (void)data;
}

/* A lock that the mount has no record of, as a fault of its own would leave. */
static void plant_lock(struct fs *fs, void *arg)
{
    static uint64_t last_request = UINT64_C(1) << 40;
    const uint64_t request = ++last_request;
    const struct store_op op = {.kind = STORE_OP_LOCK,
                                .ino = daemon_on(arg)->files[world_random(FILES)]->ino,
                                .flags =
                                    (uint32_t)world_between(STORE_LOCK_WHOLE, STORE_LOCK_RANGE),
                                .owner = request,
                                .request = request};

    pending_submit_patiently(fs, &(struct store_command){.comm = "", .ops = &op, .n_ops = 1},
                             PENDING_SILENT, NULL, ignore, NULL);
}

/* Only a mount that uses locks compares them. */
static void maybe_plant(struct member *m, void *arg)
{
    (void)arg;
    for (struct program *p = programs[m->i]; p < programs[m->i] + PROGRAMS; p++) {
        if (daemon_on(m) && p->pid && p->h && p->h->n_locks && !world.healed) {
            daemon_serve(daemon_on(m), plant_lock, m);
            return;
        }
    }
}

static void trouble_turn(struct member *none, void *arg)
{
    struct member *m = some_machine();
    struct daemon *d = daemon_on(m);
    const uint64_t kind = world_random(10);

    (void)none, (void)arg;
    if (world.healed)
        return;
    world_after(world_exp(world.knobs.trouble / 2), NULL, trouble_turn, NULL);
    if (d && world_chance(200))
        world_after(world_random(200 * MS), m, report_stall, NULL);
    if (kind < 3)
        fill_disks();
    else if (kind < 6)
        deafen(m);
    else if (kind < 8 && d)
        world_after(0, m, restart, NULL);
    else if (kind == 8 && d)
        d->stalled_until = world.now + world_exp(300 * MS);
    else if (d && trouble_hides_events())
        world_after(0, m, maybe_plant, NULL);
    else if (m->is_reader)
        member_crash(m, "trouble");
}

/* ---- Other writes: they overtake what was refused, and make the log long ---- */

static void serve_write(struct fs *fs, void *arg)
{
    const struct store_op ops[] = {
        {.kind = STORE_OP_UNLINK, .parent = STORE_ROOT_INO, .name = {"none", 4}},
        {.kind = STORE_OP_SETATTR, .ino = STORE_ROOT_INO, .valid = STORE_ATTR_MODE, .mode = 0755},
    };

    (void)arg;
    pending_submit(fs,
                   &(struct store_command){.comm = "", .ops = &ops[world_random(2)], .n_ops = 1},
                   &(struct pending_call){.settle = ignore});
}

static void write_once(struct member *m, void *arg)
{
    (void)arg;
    if (daemon_on(m))
        daemon_serve(daemon_on(m), serve_write, NULL);
}

static void write_turn(struct member *none, void *arg)
{
    (void)none, (void)arg;
    world_after(world_exp(world.healed ? 100 * MS : world.knobs.client * 4), NULL, write_turn,
                NULL);
    if (!chaos_acked_since())
        world_after(0, some_machine(), write_once, NULL);
}

void trouble_start(void)
{
    readers_start(READERS);
    world_after(500 * MS, NULL, trouble_turn, NULL);
    world_after(0, NULL, write_turn, NULL);
}
