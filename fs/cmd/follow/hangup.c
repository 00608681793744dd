#include "fs/cmd/follow/hangup.h"

#include <signal.h>
#include <stddef.h>

static bool is_caught;
static volatile sig_atomic_t has_come;

static void note(int number)
{
    has_come = number;
}

void hangup_catch(void)
{
    is_caught = true;
    hangup_block(true);
    sigaction(SIGHUP, &(struct sigaction){.sa_handler = note}, NULL);
}

void hangup_block(bool blocks)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGHUP);
    if (is_caught)
        sigprocmask(blocks ? SIG_BLOCK : SIG_UNBLOCK, &set, NULL);
}

bool hangup_has_come(void)
{
    hangup_block(false);
    hangup_block(true);
    return has_come;
}

bool hangup_take(void)
{
    const bool has = hangup_has_come();

    has_come = 0;
    return has;
}
