#include "replica/tokens/life.h"

#include <string.h>

static bool says(const char *state, const char *word)
{
    return strcspn(state, "\t") == strlen(word) && !strncmp(state, word, strlen(word));
}

/* A follower says nothing during its check and its reload. */
enum follower_life follower_life_of(const char *state, int64_t age_s)
{
    if (says(state, "departed"))
        return FOLLOWER_DEPARTED;
    if (says(state, "lost") || (age_s > FOLLOWER_SILENT_AFTER_S && !says(state, "busy")))
        return FOLLOWER_LOST;
    return says(state, "starting") ? FOLLOWER_STARTING : FOLLOWER_RUNNING;
}

const char *follower_life_name(enum follower_life life)
{
    static const char *const names[] = {"starting", "running", "departed", "lost"};

    return names[life];
}

/* Two members round the ages in their own ways. */
bool follower_supersedes(enum follower_life life, int64_t age_s, int64_t lost_age_s)
{
    return life == FOLLOWER_DEPARTED ? age_s <= lost_age_s + 1 : life != FOLLOWER_LOST;
}

void follower_count(struct follower_counts *counts, const char *state, int64_t age_s)
{
    const enum follower_life life = follower_life_of(state, age_s);

    counts->all += life != FOLLOWER_DEPARTED;
    counts->refused += life == FOLLOWER_RUNNING && says(state, "refused");
    counts->lost += life == FOLLOWER_LOST;
}
