/* How much time and memory streams that are behind may take. */
#include "fs/mount/stream/feed.h"

#include <assert.h>

#include "fs/mount/host/usage.h"
#include "store/base/failpoint.h"

enum {
    /* While somebody writes, the thread rests after a page for a stream that is behind. It takes
     * the shortest of three times: */
    REST = 100,        /* so many times what the page took */
    REST_MS_MAX = 100, /* so long */
    GAIN = 4,          /* until pages cover so many times as much as is written meanwhile */

    BYTES_PER_UID = 256 << 20, /* of the blocks of a user's streams that are behind; not for root */
    BYTES_FEW = 64 << 10,      /* the same with a failpoint */
};

int64_t feed_rest_ns(int64_t work_ns, int64_t covered, int64_t written, int64_t since_ns)
{
    int64_t rest_ns = REST * work_ns;
    double gain_ns; /* a page may cover the billion revisions that a restore has skipped */

    if (written == 0)
        return 0;
    gain_ns = (double)covered * (double)since_ns / (GAIN * (double)written);
    rest_ns = gain_ns < (double)rest_ns ? (int64_t)gain_ns : rest_ns;
    return rest_ns < REST_MS_MAX * INT64_C(1000000) ? rest_ns : REST_MS_MAX * INT64_C(1000000);
}

bool feed_block_charge(struct feed_block *b, struct usage **users, uid_t uid)
{
    size_t max = FAILPOINT("fs.feed.few") ? BYTES_FEW : BYTES_PER_UID, bytes = feed_block_bytes(b), has = usage_of(*users, uid);

    if (uid != 0 && has > 0 && has + bytes > max) /* one is allowed, whatever its size */
        return false;
    if (!usage_add(users, uid, bytes))
        return false;
    assert(!b->users);
    b->users = users;
    b->uid = uid;
    b->charged = bytes;
    return true;
}

void feed_block_drop(struct feed_block *b)
{
    if (b && b->users) {
        usage_drop(b->users, b->uid, b->charged);
        b->users = NULL;
    }
    feed_block_free(b);
}
