/* The roll call. A member asks all readers how they are, and each answers by mail. One call is
 * under way at a time, and serves all requests that came before it began. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/fleet/fleet.h"
#include "replica/member.h"
#include "store/base/clock.h"

static const int64_t WAIT_NS = 1000000000;

void replica_roll_call(struct replica *r, struct replica_roll *roll)
{
    struct fleet *f = &r->fleet;
    int err;

    roll->list = NULL;
    roll->n = 0;
    request_begin(&roll->req, 0);
    pthread_mutex_lock(&f->lock);
    err = r->id.is_reader ? QE_PERM : f->closed ? QE_SHUTDOWN : 0;
    if (!err) {
        request_push(&f->roll.waiting, &roll->req);
        atomic_store(&f->roll.wanted, true);
    }
    pthread_mutex_unlock(&f->lock);
    if (err)
        roll->req.cb(&roll->req, err, 0, 0);
    else
        loop_wake(r);
}

static void take_waiting(struct fleet *f, bool closes)
{
    pthread_mutex_lock(&f->lock);
    request_join(&f->roll.served, &f->roll.waiting);
    atomic_store(&f->roll.wanted, false);
    f->closed = closes;
    pthread_mutex_unlock(&f->lock);
}

static void end(struct fleet_roll *roll, int err)
{
    const size_t bytes = (roll->n + 1) * sizeof *roll->list;
    struct replica_request *req;

    while ((req = request_pop(&roll->served)) != NULL) {
        struct replica_roll *out = (struct replica_roll *)req;

        out->list = err ? NULL : malloc(bytes);
        if (out->list) {
            memcpy(out->list, roll->list, bytes);
            out->n = roll->n;
        }
        req->cb(req, err ? err : out->list ? 0 : QE_NOMEM, 0, 0);
    }
    free(roll->list);
    roll->list = NULL;
}

static void begin(struct replica *r, int64_t now_ns)
{
    struct fleet_roll *roll = &r->fleet.roll;
    Qfs__RollCall call = QFS__ROLL_CALL__INIT;
    struct store_fleet_row *rows = fleet_table_copy(&r->readers, &roll->n);

    take_waiting(&r->fleet, false);
    roll->list = rows ? calloc(roll->n + 1, sizeof *roll->list) : NULL;
    for (size_t i = 0; roll->list && i < roll->n; i++) {
        roll->list[i].id = rows[i].id;
        roll->list[i].kind = rows[i].kind;
        memcpy(roll->list[i].name, rows[i].name, sizeof rows[i].name);
    }
    free(rows);
    if (!roll->list || roll->n == 0) {
        end(roll, roll->list ? 0 : QE_NOMEM);
        return;
    }
    roll->n_present = 0;
    roll->until_ns = now_ns + WAIT_NS;
    call.member = r->id.member_id;
    call.number = roll->number = (uint64_t)now_ns;
    top_tell_members(r, MESSAGE(ROLL_CALL, roll_call, &call));
    relay_roll_call(&r->fleet.relay, &call);
}

void roll_step(struct replica *r, int64_t now_ns)
{
    struct fleet_roll *roll = &r->fleet.roll;

    if (roll->list && now_ns >= roll->until_ns)
        end(roll, 0);
    if (!roll->list && atomic_load(&roll->wanted))
        begin(r, now_ns);
}

static int by_id(const void *id, const void *presence)
{
    const uint32_t a = *(const uint32_t *)id, b = ((const struct replica_presence *)presence)->id;

    return a < b ? -1 : a > b;
}

static void take_printable(char *to, size_t size, const char *text, char lowest)
{
    snprintf(to, size, "%s", text);
    for (; *to; to++)
        if (*to < lowest || *to > '~')
            *to = '?';
}

void roll_take(struct replica *r, const Qfs__Mail *mail, const Qfs__Presence *presence)
{
    struct fleet_roll *roll = &r->fleet.roll;
    struct replica_presence *p;

    seen_note(r, mail->path[0], presence->forget_after, mail->n_path == 1);
    if (!roll->list || presence->number != roll->number)
        return;
    p = bsearch(&mail->path[0], roll->list, roll->n, sizeof *p, by_id);
    if (!p || p->present)
        return;
    p->present = true;
    p->parent = presence->parent;
    p->depth = (uint32_t)mail->n_path;
    p->lag = presence->lag;
    take_printable(p->release, sizeof p->release, presence->release, '!');
    take_printable(p->warning, sizeof p->warning, presence->warning, ' ');
    if (++roll->n_present == roll->n)
        end(roll, 0);
}

void roll_close(struct replica *r)
{
    take_waiting(&r->fleet, true);
    end(&r->fleet.roll, QE_SHUTDOWN);
}
