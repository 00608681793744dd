/* sim_fleet: plays histories or a scene, each seed in a process of its own. See README.md. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "store/base/log.h"
#include "tests/lib/tier.h"
#include "tests/sim/fleet/sim.h"

static const char usage[] =
    "usage: sim_fleet [-s SEED] [-n COUNT] [-r READERS] [-w RULE] [-v] [SCENE]\n"
    "  -s  the first seed (QFS_SEED, 1)   -n  how many (1)\n"
    "  -r  readers (the scene or the seed decides)\n"
    "  -w  without that rule; the run ends at the first seed that fails a check\n"
    "  -v  print a trace\n";

static const struct {
    const char *name;
    unsigned bit;
} rules[] = {
    {"chain", RELAY_CHAIN},       {"once", RELAY_ONCE},       {"upto", RELAY_UPTO},
    {"window", RELAY_WINDOW},     {"no_loop", RELAY_NO_LOOP}, {"silence", RELAY_SILENCE},
    {"patience", RELAY_PATIENCE}, {"quicker", RELAY_QUICKER}, {"cover", RELAY_COVER},
    {"return", RELAY_RETURN},     {"compare", RELAY_COMPARE}, {"removal", RELAY_REMOVAL},
};

[[noreturn]] static void refuse(const char *what, const char *name)
{
    fprintf(stderr, "sim_fleet: there is no %s \"%s\"\n%s", what, name, usage);
    exit(2);
}

static unsigned find_rule(const char *name)
{
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (strcmp(rules[i].name, name) == 0)
            return rules[i].bit;
    refuse("rule", name);
}

static const struct scene *find_scene(const char *name)
{
    for (const struct scene *s = scenes; s->name; s++)
        if (strcmp(s->name, name) == 0)
            return s;
    refuse("scene", name);
}

static void play(const struct scene *scene, unsigned readers, bool alone)
{
    log_set_level(world.verbose ? LOG_LEVEL_WARN : LOG_LEVEL_ERROR);
    world.random = world.seed;
    scene->play(readers ? readers : scene->readers);
    if (alone)
        printf("%u readers, %.0f s, %" PRIu64 " events: %" PRIu64 " entries, %" PRIu64
               " answers, %" PRIu64 " letters, %" PRIu64 " moves, %" PRIu64 " copies\n",
               world.shape.readers, (double)world.now / SECOND, world.count.events,
               world.cluster.commit, world.count.answers, world.count.letters, world.count.moves,
               world.count.copies);
    world_end();
}

static bool passes(const struct scene *scene, unsigned readers, bool alone)
{
    int status;
    pid_t pid;

    fflush(stdout);
    pid = fork();
    if (pid == 0) {
        play(scene, readers, alone);
        exit(0);
    }
    if (pid < 0 || waitpid(pid, &status, 0) != pid) {
        perror("sim_fleet");
        exit(2);
    }
    if (status != 0)
        printf("seed %" PRIu64 " has failed\n", world.seed);
    return status == 0;
}

int main(int argc, char **argv)
{
    static const struct scene any = {"history", history, 0};
    const struct scene *scene;
    uint64_t count = 1, played = 0, failed = 0;
    unsigned readers = 0;

    world.seed = tier_seed();
    for (int c; (c = getopt(argc, argv, "s:n:r:w:v")) != -1;) {
        if (c == 's')
            world.seed = strtoull(optarg, NULL, 10);
        else if (c == 'n')
            count = strtoull(optarg, NULL, 10);
        else if (c == 'r')
            readers = (unsigned)strtoul(optarg, NULL, 10);
        else if (c == 'w')
            world.off |= find_rule(optarg);
        else if (c == 'v')
            world.verbose = true;
        else
            refuse("such option in", argv[optind - 1]);
    }
    scene = optind < argc ? find_scene(argv[optind]) : &any;
    for (; played < count && !(failed && world.off); played++, world.seed++)
        failed += !passes(scene, readers, count == 1);
    printf("%" PRIu64 " seeds, %" PRIu64 " failed\n", played, failed);
    return failed > 0;
}
