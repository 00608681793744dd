/* README: the control tree on one screen. */
#include <string.h>

#include "fs/mount/control/tree.h"

static const char text[] =
    "This is the control tree of quorumfs. Reading changes nothing. See quorumfs(7) for how to do it, quorumfs(5) for all of it.\n"
    "\n"
    "  status       facts about this member, `name: value` lines (status.json: as JSON); health: `ok`, or a line for each fault\n"
    "  metrics      counters and durations in Prometheus' text format; followers: what each quorumfs follow reports\n"
    "  revision     the current revision of the tree; hash: `REVISION HASH` of this member's state, the same on all members\n"
    "  leader       the id of the member that leads; root may write another:  echo 2 > leader; readers, readers-seen: all readers\n"
    "  members/N/   a member: address, host, release, role, state, applied, lag, key; root may write role, and rmdir removes the member\n"
    "  config/NAME  a setting; root may write those of the cluster:  echo 4G > config/quota; invitations: who may still join\n"
    "  parts        the access tokens, and who is connected; members-line: the members, for the files of tokens\n"
    "  locks/NAME   exec 9> locks/NAME waits until it is held; what is written is its value; exec 9>&-: resigns; holders: all locks\n"
    "  local/       the tree as this member has it, read-only, without asking anybody\n"
    "  at/REV/      the tree as of a revision: also at/2026-11-22T10:00:00Z, at/head-1; tar/REV/PATH.tar: PATH as an archive\n"
    "  history/PATH/  each retained version of that name: REV, REV.deleted, whatever is there now; a directory lists names it has or had\n"
    "  watch/PATH/.events      each change of PATH and below, as it happens, a line: REVISION EVENT PATH; PATH may be anything\n"
    "  since/REV/PATH/.events  the same from a revision on; log/REV..REV/PATH/.events: between two, with time and writer\n"
    "  snapshot.db  a copy of the whole at one revision: cp it; quorumfs init DIR --from COPY begins with it; sqlite3 opens COPY\n"
    "  txn/NAME/    a transaction: mkdir begins it; change tree/ (private), or tar c DIR > tree.tar; echo > commit: all or nothing;\n"
    "               status says which; `exists PATH`, `version PATH = N` and others in require; rmdir abandons it\n"
    "  leases/NAME/ mkdir grants a lease (60 s; ttl); touch, or an open `alive`, renews it; what is put below keys/ goes with it\n"
    "  compact      the revision up to which history is forgotten; root may write a later one, or wipe\n"
    "  bookmarks/NAME/revision  holds that back for a slow reader: mkdir bookmarks/NAME, then write where you are\n"
    "\n"
    "A write is one or more whole lines, each a command, and write(2) says whether it took effect; why: the reason if yours was refused.\n"
    "About a file:  getfattr --only-values -n user.quorum FILE\n";

int control__read_readme(const struct service *sv, const char *child, struct buf *out)
{
    (void)sv, (void)child;
    return buf_append(out, text, strlen(text));
}

