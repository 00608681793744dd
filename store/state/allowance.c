/* What an entry of the log may write (level 7).
 *
 * A short command can write a great deal, and only the store knows how much. But each member has
 * to give the same answer, whatever its own disk has left. So the store counts all that it writes
 * in meta.written, and the leader begins each entry with the limits that the members' disks set for
 * that number. A command that would pass them gets QE_NOROOM, and changes nothing.
 *
 * What an entry writes is on the disk twice for a moment, in the WAL and in the database. */
#include "store/state/allowance.h"

enum {
    ROW_BYTES = 256,          /* a row with its indexes, besides names and values */
    WASTED_MAX = 2048,        /* of a page, beside a content */
    TO_GIVE_UP_MAX = 8 << 20, /* a deletion may write so much in any case: members keep that free */
};

int store_allowance_encode(const struct store_allowance *allowance, struct buf *out)
{
    const struct store_op op = {
        .kind = STORE_OP_ALLOWANCE, .first = allowance->most, .last = allowance->ceiling};

    return store_command_encode(&(struct store_command){.comm = "", .ops = &op, .n_ops = 1}, out);
}

void allowance_begin_entry(struct store *s)
{
    s->allowance = (struct store_allowance){INT64_MAX, INT64_MAX};
    s->written_before_entry = s->st.written;
}

bool allowance_take(struct store *s, const struct store_command *cmd)
{
    if (s->st.level < STORE_ALLOWANCE_LEVEL || cmd->member != 0 || cmd->n_ops != 1 ||
        cmd->ops[0].kind != STORE_OP_ALLOWANCE)
        return false;
    s->allowance = (struct store_allowance){.most = cmd->ops[0].first, .ceiling = cmd->ops[0].last};
    return true;
}

int64_t allowance_row(size_t names_len, int64_t content_len)
{
    return ROW_BYTES + (int64_t)names_len + content_len +
           (content_len < WASTED_MAX ? content_len : WASTED_MAX);
}

void allowance_spend(struct store *s, int64_t bytes)
{
    if (s->st.level >= STORE_ALLOWANCE_LEVEL)
        s->st.written += bytes;
}

int allowance_check(const struct store *s, const struct txn *t, int64_t more)
{
    const int64_t written = s->st.written + more, by_entry = written - s->written_before_entry;

    if (written == t->written_before ||
        (by_entry <= s->allowance.most && written + by_entry <= s->allowance.ceiling))
        return 0;
    return by_entry <= TO_GIVE_UP_MAX && store_command_gives_up(t->cmd) ? 0 : QE_NOROOM;
}
