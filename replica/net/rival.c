#include "replica/net/rival.h"

#include "store/base/clock.h"
#include "store/base/failpoint.h"

bool rival_calls(struct rival *rival, uint64_t run)
{
    if (run != rival->run)
        *rival = (struct rival){.run = run, .called_ns = clock_boottime_ns()};
    return rival->is_clone;
}

void rival_note_ping(struct rival *rival, const Qfs__Ping *ping)
{
    const int64_t sent_ns = (int64_t)ping->sent_ns;
    /* A time in the future is from before this machine's last boot. */
    const bool is_proof =
        ping->answer && sent_ns > rival->called_ns && sent_ns <= clock_boottime_ns();

    if (rival->run && (is_proof || FAILPOINT("replica.rival.unproven")))
        rival->is_clone = true;
}
