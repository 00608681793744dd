/* sim_scenes [NAME]: plays all scenes, or those of one list, or one. Each has a process of its own.
 *
 * The list "leases" is in this file. It has histories for the rules of read leases that chance meets too rarely. Each shows an old read, or a
 * write that waits for too long, when the rule is switched off, and neither with it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "replica/quorum/fresh.h"
#include "replica/member.h"
#include "play.h"

enum { SILENT_MS = 400 /* longer than any promise or lease */, ELECTION_LONG_MS = 5000 };

/* What sim's clients want to know. */
void client_applied(uint64_t session, uint64_t ino) { (void)session; (void)ino; }
void chaos_acked(uint64_t index) { (void)index; }

/* ---- Members ---------------------------------------------------------------------------------------------------------------- */

/* A cluster with a leader, in which all others read by leases, and nobody stands for election by himself. Returns the leader. */
static struct member *begin(unsigned voters)
{
    struct member *leader = play_begin(voters);

    play_run(1020 * MS - world.now); /* just after the leader has judged slow readers: it does each second */
    for (unsigned i = 0; i < voters; i++) {
        raft_set_election_timeout(members[i].raft, ELECTION_LONG_MS);
        raft_set_heartbeat_timeout(members[i].raft, 10);
        lives_replica(&members[i])->election_ns = (int64_t)ELECTION_LONG_MS * MS * 1000;
        if (&members[i] != leader)
            members[i].raft->follower_state.randomized_election_timeout = ELECTION_LONG_MS;
        if (&members[i] != leader && atomic_load(&lives_replica(&members[i])->fresh.until_ns) == 0)
            world_fail(&members[i], "has no read lease");
    }
    return leader;
}

/* The leader had told this member to take over, and given that up. The message was long on its way. */
static void take_over(struct member *m, const struct member *leader)
{
    char address[8];
    struct raft_message late = {.type = RAFT_TIMEOUT_NOW, .server_id = leader->id, .server_address = address};

    memcpy(address, leader->address, sizeof address);
    late.timeout_now = (struct raft_timeout_now){.term = guard_term(m->guard), .last_log_index = raft_last_index(m->raft), .last_log_term = guard_term_of(m->guard, raft_last_index(m->raft))};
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
        play_run(500);
    return done;
}

/* Both stop voting, the second as soon after the first as the leader allows. */
static void demote(struct member *leader, const struct member *a, const struct member *b)
{
    wishes_ask(leader, REPLICA_CHANGE_ROLE, (uint32_t)a->id, STORE_MEMBER_STANDBY);
    wishes_ask(leader, REPLICA_CHANGE_ROLE, (uint32_t)b->id, STORE_MEMBER_STANDBY);
    WITHIN(2000, play_voters() == 3 && !guard_changing(leader->guard));
}

/* If the member is elected, it commits something at once. */
static void use_leadership(struct member *m)
{
    for (int i = 0; i < 100 && raft_state(m->raft) != RAFT_LEADER; i++)
        play_run(MS);
    if (raft_state(m->raft) == RAFT_LEADER && !commits(m, 200 * MS))
        world_fail(m, "leads, and can commit nothing");
    play_run(SILENT_MS * MS);
}

/* ---- Histories -------------------------------------------------------------------------------------------------------------- */

/* One of three has heard nothing for a while, so it has promised nothing. It asks the leader for its vote, and gets it unless that is bound by
 * what it has granted to the third. */
static void leader_is_bound(unsigned delay)
{
    struct member *l = begin(3), *a = play_other(l, 0), *b = play_other(l, 1);

    play_cut(a, l);
    play_cut(a, b);
    play_run(SILENT_MS * MS + delay);
    play_join(a, l);
    take_over(a, l);
    use_leadership(a);
}

/* Who reads hears nothing, but is heard when it asks for the next lease: writes would wait for it for as long as it believes in its leader. */
static void deaf_reader(unsigned delay)
{
    struct member *l = begin(3), *b = play_other(l, 0);

    play_run(delay);
    net_cut(l->i, b->i, true);
    if (!commits(l, 2000 * (uint64_t)MS))
        world_fail(l, "a write waits for a reader that hears nothing");
}

/* Three of five have promised not to elect anybody else. Two of them lose their votes, and the other two are a majority of the three voters that
 * are left. */
static void promises_of_who_does_not_vote(unsigned delay)
{
    struct member *l = begin(5), *a = play_other(l, 0), *e = play_other(l, 1), *b = play_other(l, 2), *d = play_other(l, 3);
    struct member *const silent[] = {a, e}, *const rest[] = {l, b, d};

    for (unsigned i = 0; i < 2; i++)
        for (unsigned j = 0; j < 3; j++)
            play_cut(silent[i], rest[j]);
    play_run(SILENT_MS * MS + delay);
    net_mute(l->i, a->i); /* nobody asks them for promises */
    net_mute(l->i, e->i);
    play_join(a, l);
    play_join(e, l);
    demote(l, b, d);
    play_cut(a, l);
    play_cut(e, l);
    take_over(a, l);
    use_leadership(a);
}

/* The last grant is long on its way, so the leader waits for its holder only a little longer than that. */
static void late_grant(unsigned delay)
{
    struct member *l = begin(3), *b = play_other(l, 0);

    net_delay(l->i, b->i, 150 * MS);
    play_run(30 * MS + delay);
    net_cut(b->i, l->i, true);
    play_run(155 * MS);
    net_cut(l->i, b->i, true);
    EXPECT(commits(l, 1000 * MS));
    play_run(SILENT_MS * MS);
}

/* The last promises are long on their way to the leader. When they are over, the others elect one of them. */
static void grant_beyond_promises(unsigned delay)
{
    struct member *l = begin(5), *a = play_other(l, 0);

    for (unsigned i = 0; i < 4; i++)
        net_delay(play_other(l, i)->i, l->i, 250 * MS);
    play_run(30 * MS + delay);
    for (unsigned i = 0; i < 4; i++)
        net_cut(l->i, play_other(l, i)->i, true);
    play_run((GUARD_PROMISE_LONG_MS + 1) * MS);
    take_over(a, l);
    use_leadership(a);
}

/* A member gets a new lease while the leader writes an entry, and hears of that entry only by the grant. */
static void grant_during_a_write(unsigned delay)
{
    struct member *l = begin(3), *b = play_other(l, 0);

    play_cut(l, b);
    play_run(SILENT_MS * MS + delay);
    raft_set_heartbeat_timeout(l->raft, 1000);
    l->disk.delay = 250 * MS;
    EXPECT(!commits(l, 80 * MS));
    play_join(l, b);
    play_run(150 * MS);
    play_cut(l, b);
    play_run(SILENT_MS * MS);
}

/* ---- With and without -------------------------------------------------------------------------------------------------------- */

static const struct rule_scene {
    const char *name;
    enum fresh_rule rule;
    void (*play)(unsigned delay); /* us: when exactly matters */
} rule_scenes[] = {
    {"self", FRESH_SELF, leader_is_bound},
    {"heard", FRESH_HEARD, deaf_reader},
    {"change", FRESH_CHANGE, promises_of_who_does_not_vote},
    {"drift", FRESH_DRIFT, late_grant},
    {"promise", FRESH_PROMISE, grant_beyond_promises},
    {"end", FRESH_END, grant_during_a_write},
};
enum { DELAYS = 12, DELAY_US = 5 * MS };
enum { SEED_WITH_READERS = 1, SEED_WITHOUT_READERS = 4 }; /* see reads_start */

/* Returns 0 in a new process with an empty world. */
static pid_t enter(uint64_t seed, unsigned off)
{
    pid_t pid;

    fflush(stdout);
    pid = fork();
    if (pid == 0 && off && !freopen("/dev/null", "w", stdout))
        _exit(2);
    if (pid == 0)
        world.opt = (struct options){.seed = seed, .store = true, .lives = true, .fresh_off = off, .verbose = getenv("SIM_VERBOSE") != NULL};
    return pid;
}

/* Ends the new process, or waits for it. */
static bool went_well(pid_t pid)
{
    int status;

    if (pid == 0) {
        fflush(stdout);
        _exit(0);
    }
    if (pid < 0 || waitpid(pid, &status, 0) != pid) {
        perror("sim_scenes");
        exit(2);
    }
    return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

static bool plays(const struct rule_scene *s, unsigned off, unsigned delay)
{
    pid_t pid = enter(SEED_WITH_READERS, off);

    if (pid == 0)
        s->play(delay * DELAY_US);
    return went_well(pid);
}

static bool rule_is_needed(const struct rule_scene *s)
{
    bool good = true, shown = false;

    for (unsigned d = 0; d < DELAYS; d++) {
        good = plays(s, 0, d) && good;
        shown = shown || !plays(s, s->rule, d);
    }
    if (!shown)
        printf("nothing goes wrong without the rule \"%s\"\n", s->name);
    return good && shown;
}

static bool scene_goes_well(const struct scene *s)
{
    pid_t pid = enter(SEED_WITHOUT_READERS, 0);

    if (pid == 0)
        s->play();
    return went_well(pid);
}

static bool scene_fails_without_its_rule([[maybe_unused]] const struct scene *s)
{
#ifdef QFS_FAILPOINTS
    pid_t pid = enter(SEED_WITHOUT_READERS, 0);
    char failpoint[64];

    if (pid == 0) {
        snprintf(failpoint, sizeof failpoint, "%s=error", s->without);
        setenv("QUORUMFS_FAILPOINTS", failpoint, 1);
        printf("with %s: ", failpoint);
        s->play();
    }
    return !went_well(pid);
#else
    return true;
#endif
}

static const char *wanted; /* NULL: all */
static unsigned played, failed;

static bool is_wanted(const char *list, const char *name)
{
    return !wanted || !strcmp(wanted, list) || !strcmp(wanted, name);
}

static void tell(const char *list, const char *name, bool good)
{
    printf("%s %s: %s\n", good ? "ok    " : "FAILED", list, name);
    played++;
    failed += !good;
}

static void play_list(const char *list, const struct scene *s)
{
    for (; s->name; s++)
        if (is_wanted(list, s->name))
            tell(list, s->name, scene_goes_well(s) && (!s->without || scene_fails_without_its_rule(s)));
}

int main(int argc, char **argv)
{
    char dir[] = "sim.scenes.XXXXXX", command[64];

    wanted = argc > 1 ? argv[1] : NULL;
    if (!mkdtemp(dir) || chdir(dir))
        return 2;
    for (size_t i = 0; i < sizeof rule_scenes / sizeof *rule_scenes; i++)
        if (is_wanted("leases", rule_scenes[i].name))
            tell("leases", rule_scenes[i].name, rule_is_needed(&rule_scenes[i]));
    play_list("writes", scenes_writes);
    play_list("changes", scenes_change);
    play_list("wishes", scenes_wishes);
    play_list("offers", scenes_offers);
    if (!played)
        printf("no scene and no list has the name \"%s\"\n", wanted);
    snprintf(command, sizeof command, "cd .. && rm -rf %s", dir);
    return system(command) == 0 && played && !failed ? 0 : 1;
}
