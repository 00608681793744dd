#include "play.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TIMEOUT_MS = 3000 /* of requests */, WRITER_PAUSE_US = 2 * MS };

/* ---- Members and time ---- */

static void nothing(struct member *none, void *arg)
{
    (void)none, (void)arg;
}

void play_run(uint64_t us)
{
    const uint64_t until = world.now + us;

    world_after(us, NULL, nothing, NULL); /* time does not jump to a later event */
    while (world.now < until && world_step())
        ;
}

struct member *play_begin(unsigned voters)
{
    world.opt.members = voters;
    world.knobs = (struct knobs){.net_min = 200,
                                 .net_max = 300,
                                 .disk_min = 100,
                                 .disk_max = 200,
                                 .client = UINT64_C(1000000) * MS,
                                 .trailing_max = 10,
                                 .message_entries = GUARD_MESSAGE_ENTRIES};
    world.healed = true;
    member_found(voters);
    for (unsigned i = 0; i < voters; i++) {
        lives_replica(&members[i])->opt.timeout_ms = TIMEOUT_MS;
        WITHIN(3000, lives_new_ino(&members[i]) != 0);
    }
    play_run(20 * MS);
    EXPECT(member_leader() != NULL);
    return member_leader();
}

void play_timeouts(unsigned election_ms, unsigned heartbeat_ms)
{
    for (struct member *m = members; m < members + world.opt.members; m++) {
        raft_set_election_timeout(m->raft, election_ms);
        raft_set_heartbeat_timeout(m->raft, heartbeat_ms);
        lives_replica(m)->election_ns = (int64_t)election_ms * MS * 1000;
        if (raft_state(m->raft) == RAFT_FOLLOWER)
            m->raft->follower_state.randomized_election_timeout = election_ms + m->i * 10;
    }
}

struct member *play_other(const struct member *leader, unsigned n)
{
    return &members[n < leader->i ? n : n + 1];
}

struct member *play_next_leader(const struct member *old)
{
    WITHIN(3000, member_leader() && member_leader() != old);
    return member_leader();
}

void play_cut(const struct member *a, const struct member *b)
{
    net_cut(a->i, b->i, true);
    net_cut(b->i, a->i, true);
}

void play_join(const struct member *a, const struct member *b)
{
    net_join(a->i, b->i);
    net_join(b->i, a->i);
}

void play_isolate(const struct member *m)
{
    for (unsigned i = 0; i < MEMBERS_MAX; i++)
        if (i != m->i)
            play_cut(m, &members[i]);
}

/* Its events are put off to the end of the pause, so a pause is prolonged in small steps. */
static bool stands[MEMBERS_MAX];

static void prolong(struct member *none, void *arg)
{
    struct member *m = arg;

    (void)none;
    if (!stands[m->i])
        return;
    m->paused_until = world.now + 10 * MS;
    world_after(9 * MS, NULL, prolong, m);
}

void play_pause(struct member *m)
{
    stands[m->i] = true;
    prolong(NULL, m);
}

void play_resume(struct member *m)
{
    stands[m->i] = false;
}

/* ---- Commands and reads ---- */

static void called_back(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct call *c = req->data;

    (void)rev, (void)ino;
    EXPECT(!c->answered);
    c->answered = true;
    c->err = err;
}

static void command_done(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    if (err == QE_TIMEDOUT && req->priv.command.seq)
        commands_given_up(((struct call *)req->data)->m, req);
    called_back(req, err, rev, ino);
}

static struct call *call_new(struct member *m, replica_cb cb)
{
    struct call *c = malloc(sizeof *c);

    if (!c)
        abort();
    *c = (struct call){.req = {.data = c, .cb = cb}, .m = m};
    return c;
}

struct call *play_submit(struct member *m, const struct store_op *op)
{
    struct call *c = call_new(m, command_done);

    replica_submit(lives_replica(m), &c->req, &(struct store_command){.ops = op, .n_ops = 1});
    return c;
}

static struct store_op commit_of(struct member *m, const char *name, const struct store_edit *edits,
                                 size_t n)
{
    return (struct store_op){.kind = STORE_OP_COMMIT,
                             .parent = STORE_ROOT_INO,
                             .name = {name, strlen(name)},
                             .mode = 0644,
                             .new_ino = lives_new_ino(m),
                             .edits = edits,
                             .n_edits = n};
}

struct call *play_append(struct member *m, const char *name, const void *bytes, size_t len)
{
    const struct store_edit edit = {.kind = STORE_EDIT_APPEND, .bytes = {bytes, len}};
    const struct store_op op = commit_of(m, name, &edit, 1);

    return play_submit(m, &op);
}

struct call *play_barrier(struct member *m)
{
    struct call *c = call_new(m, called_back);

    replica_barrier(lives_replica(m), &c->req);
    return c;
}

int play_wait(const struct call *c)
{
    WITHIN(2 * TIMEOUT_MS, c->answered);
    return c->err;
}

int play_put(struct member *m, const char *name, const char *text)
{
    const struct store_edit edits[] = {{.kind = STORE_EDIT_TRUNCATE},
                                       {.kind = STORE_EDIT_APPEND, .bytes = {text, strlen(text)}}};
    const struct store_op op = commit_of(m, name, edits, 2);

    return play_wait(play_submit(m, &op));
}

bool play_has(struct member *m, const char *name, const char *text)
{
    struct store_attr attr;
    struct buf got = {0};
    bool same =
        !store_lookup(m->fsm.reader, STORE_HEAD, STORE_ROOT_INO, name, strlen(name), &attr) &&
        !store_content(m->fsm.reader, STORE_HEAD, attr.ino, &got, NULL) &&
        !strcmp(buf_cstr(&got), text);

    buf_fini(&got);
    return same;
}

bool play_reads(struct member *m, const char *name, const char *text)
{
    return play_wait(play_barrier(m)) == 0 && play_has(m, name, text);
}

/* ---- Writers ---- */

struct writer {
    struct member *m;
    char name[16];
    struct buf text; /* all that it has submitted */
    unsigned at_once, submitted, answered;
    bool stops;
};

static void line_done(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct writer *w = req->data;

    (void)rev, (void)ino;
    if (err)
        world_fail(w->m, "line %u of a writer: %s", w->answered, qfs_strerror(err));
    w->answered++;
    free(req);
}

/* Patiently: an election without a limit on its time is no reason to give a line up. */
static void write_line(struct writer *w)
{
    char line[16];
    const size_t len = (size_t)snprintf(line, sizeof line, "%u\n", w->submitted++);
    const struct store_edit edit = {.kind = STORE_EDIT_APPEND, .bytes = {line, len}};
    const struct store_op op = commit_of(w->m, w->name, &edit, 1);
    struct replica_request *req = malloc(sizeof *req);

    if (!req || buf_append(&w->text, line, len))
        abort();
    *req = (struct replica_request){.data = w, .cb = line_done};
    replica_submit_shared(lives_replica(w->m), req, &(struct store_command){.ops = &op, .n_ops = 1},
                          &(struct replica_share){.is_patient = true});
}

static void writer_turn(struct member *m, void *arg)
{
    struct writer *w = arg;

    if (w->stops)
        return;
    if (w->submitted - w->answered < w->at_once)
        write_line(w);
    world_after(w->at_once > 1 ? WRITER_PAUSE_US / 8 : WRITER_PAUSE_US * 4, m, writer_turn, w);
}

struct writer *play_writer(struct member *m, unsigned at_once)
{
    static unsigned n;
    struct writer *w = malloc(sizeof *w);

    if (!w)
        abort();
    *w = (struct writer){.m = m, .at_once = at_once};
    snprintf(w->name, sizeof w->name, "w%u", n++);
    world_after(0, m, writer_turn, w);
    return w;
}

void play_writes(const struct writer *w, unsigned more)
{
    const unsigned until = w->answered + more;

    WITHIN(TIMEOUT_MS, w->answered >= until);
}

void play_writer_end(struct writer *w, struct member *reader)
{
    w->stops = true;
    WITHIN(TIMEOUT_MS, w->answered == w->submitted);
    EXPECT(w->answered > 0 && play_reads(reader, w->name, buf_cstr(&w->text)));
}

/* ---- Wishes ---- */

int play_answer(const struct operator_wish *w)
{
    WITHIN(2 * TIMEOUT_MS, w->answered);
    return w->err;
}

int play_role(struct member *at, const struct member *m, enum store_member_role role)
{
    return play_answer(wishes_ask(at, REPLICA_CHANGE_ROLE, (uint32_t)m->id, (int)role));
}

int play_remove(struct member *at, const struct member *m)
{
    return play_answer(wishes_ask(at, REPLICA_CHANGE_REMOVE, (uint32_t)m->id, 0));
}

int play_hand_over(struct member *at, const struct member *to)
{
    return play_answer(wishes_ask(at, REPLICA_CHANGE_LEADER, (uint32_t)to->id, 0));
}

unsigned play_voters(void)
{
    unsigned voters = 0;

    if (member_leader())
        guard_servers(member_leader()->guard, &voters);
    return voters;
}
