/* Read leases: histories written by hand for the rules that chance meets too rarely. Each shows an old read, or a write that waits for too long,
 * when the rule is switched off, and neither with it. The members, the network and the readers are those of sim -l. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "replica/quorum/fresh.h"
#include "replica/member.h"
#include "sim.h"

enum { SILENT_MS = 400 /* longer than any promise or lease */, ELECTION_LONG_MS = 5000 };

/* What sim's clients want to know. */
void client_applied(uint64_t session, uint64_t ino) { (void)session; (void)ino; }
void chaos_acked(uint64_t index) { (void)index; }

static void run(uint64_t us)
{
    uint64_t until = world.now + us;

    while (world.now < until && world_step())
        ;
}

/* ---- Members ---------------------------------------------------------------------------------------------------------------- */

static void start(unsigned voters)
{
    struct disk_conf conf = {.n = voters};

    for (unsigned i = 0; i < MEMBERS_MAX; i++) {
        members[i].i = i;
        members[i].id = i + 1;
        snprintf(members[i].address, sizeof members[i].address, "%u", i + 1);
    }
    for (unsigned i = 0; i < voters; i++) {
        conf.servers[i].id = i + 1;
        conf.servers[i].role = RAFT_VOTER;
    }
    for (unsigned i = 0; i < voters; i++) {
        disk_bootstrap(&members[i].disk, &conf);
        member_start(&members[i]);
    }
}

/* A cluster with a leader, in which all others read by leases, and nobody stands for election by himself. Returns the leader. */
static struct member *begin(unsigned voters)
{
    struct member *leader;

    world.knobs = (struct knobs){.net_min = 200, .net_max = 300, .disk_min = 100, .disk_max = 200, .client = UINT64_C(1000000) * MS, .trailing_max = 10,
                                 .message_entries = GUARD_MESSAGE_ENTRIES};
    world.healed = true; /* no trouble but what is written here */
    start(voters);
    run(3000 * (uint64_t)MS);
    leader = member_leader();
    if (!leader)
        world_fail(NULL, "nobody leads");
    for (unsigned i = 0; i < voters; i++) {
        guard_configure(members[i].guard, ELECTION_LONG_MS, 10);
        if (&members[i] != leader)
            members[i].raft->follower_state.randomized_election_timeout = ELECTION_LONG_MS;
        if (&members[i] != leader && atomic_load(&lives_replica(&members[i])->fresh.until_ns) == 0)
            world_fail(&members[i], "has no read lease");
    }
    return leader;
}

/* The n-th member that does not lead, from 0. */
static struct member *other(const struct member *leader, unsigned n)
{
    return &members[n < leader->i ? n : n + 1];
}

static void cut(const struct member *a, const struct member *b)
{
    net_cut(a->i, b->i, true);
    net_cut(b->i, a->i, true);
}

static void join(const struct member *a, const struct member *b)
{
    net_join(a->i, b->i);
    net_join(b->i, a->i);
}

/* The leader had told this member to take over, and given that up. The message was long on its way. */
static void take_over(struct member *m, const struct member *leader)
{
    char address[8];
    struct raft_message late = {.type = RAFT_IO_TIMEOUT_NOW, .server_id = leader->id, .server_address = address};

    memcpy(address, leader->address, sizeof address);
    late.timeout_now = (struct raft_timeout_now){guard_term(m->guard), raft_last_index(m->raft), guard_term_of(m->guard, raft_last_index(m->raft))};
    m->recv(m->io, &late);
}

/* ---- Commands --------------------------------------------------------------------------------------------------------------- */

static void command_done(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)rev, (void)ino;
    *(bool *)req->data = err == 0;
}

/* A command of this member, which takes effect if it can find a majority. */
static bool commits(struct member *m, uint64_t within_us)
{
    static struct replica_request req;
    static bool done;
    const struct store_op op = {.kind = STORE_OP_RESERVE};

    done = false;
    req = (struct replica_request){.data = &done, .cb = command_done};
    submit_internal(lives_replica(m), &req, &(struct store_command){.ops = &op, .n_ops = 1});
    for (uint64_t until = world.now + within_us; !done && world.now < until;)
        run(500);
    return done;
}

static void assigned(struct raft_change *req, int status)
{
    *(bool *)req->data = status == 0;
}

/* Who voted only looks on from now on. */
static void demote(struct member *leader, const struct member *m)
{
    static struct raft_change req[MEMBERS_MAX];
    static bool done[MEMBERS_MAX];

    while (!reads_may_change(leader))
        run(5 * MS);
    req[m->i].data = &done[m->i];
    if (raft_assign(leader->raft, &req[m->i], m->id, RAFT_STANDBY, assigned))
        world_fail(leader, "m%llu cannot be demoted", (unsigned long long)m->id);
    for (int i = 0; i < 1000 && !done[m->i]; i++)
        run(200);
    if (!done[m->i])
        world_fail(leader, "m%llu is not demoted", (unsigned long long)m->id);
}

/* If the member is elected, it commits something at once. */
static void use_leadership(struct member *m)
{
    for (int i = 0; i < 100 && raft_state(m->raft) != RAFT_LEADER; i++)
        run(MS);
    if (raft_state(m->raft) == RAFT_LEADER && !commits(m, 200 * MS))
        world_fail(m, "leads, and can commit nothing");
    run(SILENT_MS * MS);
}

/* ---- Histories -------------------------------------------------------------------------------------------------------------- */

/* One of three has heard nothing for a while, so it has promised nothing. It asks the leader for its vote, and gets it unless that is bound by
 * what it has granted to the third. */
static void leader_is_bound(unsigned delay)
{
    struct member *l = begin(3), *a = other(l, 0), *b = other(l, 1);

    cut(a, l);
    cut(a, b);
    run(SILENT_MS * MS + delay);
    join(a, l);
    take_over(a, l);
    use_leadership(a);
}

/* Who reads hears nothing, but is heard when it asks for the next lease: writes would wait for it for as long as it believes in its leader. */
static void deaf_reader(unsigned delay)
{
    struct member *l = begin(3), *b = other(l, 0);

    run(delay);
    net_cut(l->i, b->i, true);
    if (!commits(l, 2000 * (uint64_t)MS))
        world_fail(l, "a write waits for a reader that hears nothing");
}

/* Three of five have promised not to elect anybody else. Two of them lose their votes, and the other two are a majority of the three voters that
 * are left. */
static void promises_of_who_does_not_vote(unsigned delay)
{
    struct member *l = begin(5), *a = other(l, 0), *e = other(l, 1), *b = other(l, 2), *d = other(l, 3);
    struct member *const silent[] = {a, e}, *const rest[] = {l, b, d};

    for (unsigned i = 0; i < 2; i++)
        for (unsigned j = 0; j < 3; j++)
            cut(silent[i], rest[j]);
    run(SILENT_MS * MS + delay);
    net_mute(l->i, a->i); /* nobody asks them for promises */
    net_mute(l->i, e->i);
    join(a, l);
    join(e, l);
    demote(l, b);
    demote(l, d);
    cut(a, l);
    cut(e, l);
    take_over(a, l);
    use_leadership(a);
}

/* ---- With and without -------------------------------------------------------------------------------------------------------- */

static const struct scene {
    const char *name;
    enum fresh_rule rule;
    void (*play)(unsigned delay); /* us: when exactly matters */
} scenes[] = {
    {"self", FRESH_SELF, leader_is_bound},
    {"heard", FRESH_HEARD, deaf_reader},
    {"change", FRESH_CHANGE, promises_of_who_does_not_vote},
};
enum { DELAYS = 12, DELAY_US = 5 * MS };

/* In a process of its own. True: it went well. */
static bool plays(const struct scene *s, unsigned off, unsigned delay, bool verbose)
{
    int status;
    pid_t pid;

    fflush(stdout);
    pid = fork();
    if (pid == 0) {
        if (!verbose && !freopen("/dev/null", "w", stdout))
            _exit(2);
        world.opt = (struct options){.seed = 1, .store = true, .lives = true, .fresh_off = off, .verbose = verbose && getenv("SIM_VERBOSE")};
        s->play(delay);
        fflush(stdout);
        _exit(0);
    }
    if (pid < 0 || waitpid(pid, &status, 0) != pid) {
        perror("sim_scenes");
        exit(2);
    }
    return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

int main(void)
{
    char dir[] = "sim.scenes.XXXXXX", command[64];
    bool good = true;

    if (!mkdtemp(dir) || chdir(dir))
        return 2;
    for (size_t i = 0; i < sizeof scenes / sizeof *scenes; i++) {
        unsigned wrong = 0, shown = 0;

        for (unsigned d = 0; d < DELAYS; d++) {
            wrong += !plays(&scenes[i], 0, d * DELAY_US, true);
            shown += !plays(&scenes[i], scenes[i].rule, d * DELAY_US, false);
        }
        printf("%-8s with the rule %u of %d go wrong, without it %u\n", scenes[i].name, wrong, DELAYS, shown);
        good = good && !wrong && shown;
    }
    snprintf(command, sizeof command, "cd .. && rm -rf %s", dir);
    return system(command) == 0 && good ? 0 : 1;
}
