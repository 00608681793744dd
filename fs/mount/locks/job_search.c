#include "fs/mount/locks/job_search.h"

#include "fs/mount/host/notebook.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/locks/client.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { SEARCH_MS = 20, PAUSE_MS = 80 }; /* the loop searches for so long, and then pauses */

struct lock_search {
    struct fs *fs;
    pid_t session;
    int budget;
    bool skips_given_back;
    bool is_found;
};

/* In `(flock 9; job) 9>FILE` the process that took the lock has ended, so its open file counts too.
 */
static bool is_of_session(const struct lock_search *search, const struct store_lock *lock)
{
    struct fs *fs = search->fs;
    const struct inode *in = lock->class == STORE_LOCK_NAMED ? NULL : inode_find(fs, lock->ino);

    for (const struct handle *h = in ? handle_first(in) : NULL; h; h = handle_next(h)) {
        if (search->skips_given_back && h->released)
            continue;
        if ((h->n_locks || h->lock_lost) && h->session == search->session)
            return true;
    }
    if (search->skips_given_back && locks_is_given_back(fs, lock))
        return false;
    return proc_session(lock->pid) == search->session;
}

static bool search_lock(void *data, const struct store_lock *lock)
{
    struct lock_search *search = data;
    const bool may_hold = lock->token && is_of_session(search, lock);

    search->budget--;
    search->is_found = may_hold || search->budget <= 0;
    return !search->is_found;
}

/* Without a majority, a new daemon has the locks of a session that it has not resumed yet. */
static uint64_t session_of_locks(const struct fs *fs)
{
    const uint64_t session = replica_session(fs->replica);

    return !session && fs->notebook ? fs->notebook->session.id : session;
}

static bool search_locks(struct lock_search *search)
{
    struct fs *fs = search->fs;
    const int err = store_locks_of(fs->reader, session_of_locks(fs), NULL, search_lock, search);

    return err || search->is_found;
}

bool job_may_hold_lock_within(struct fs *fs, pid_t session, int *budget)
{
    struct lock_search search = {.fs = fs, .session = session, .budget = *budget};
    const bool may_hold = search_locks(&search);

    *budget = search.budget;
    return may_hold;
}

bool job_may_read_under_lock(struct fs *fs, pid_t session)
{
    return search_locks(&(struct lock_search){
        .fs = fs, .session = session, .budget = JOB_LOCKS_SEARCHED_MAX, .skips_given_back = true});
}

bool job_find_lock(const struct handle *writer, bool *may_hold)
{
    struct inode_table *table = writer->fs->inodes;
    const int64_t began_ns = clock_boottime_ns();
    int budget = JOB_LOCKS_SEARCHED_MAX;

    if (began_ns - table->lock_search_ended_ns >= PAUSE_MS * MS)
        table->lock_searches_began_ns = began_ns;
    if (began_ns - table->lock_searches_began_ns >= SEARCH_MS * MS)
        return false;
    *may_hold = job_may_hold_lock_within(writer->fs, writer->session, &budget);
    table->lock_search_ended_ns = clock_boottime_ns();
    return true;
}
