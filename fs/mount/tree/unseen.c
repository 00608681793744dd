#include "fs/mount/tree/unseen.h"

#include <errno.h>
#include <linux/capability.h>
#include <string.h>
#include <unistd.h>

#include "fs/mount/host/proc.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { QUIET_S = 10 }; /* a program may try again and again */

/* `error` is that of proc_try_look. */
static const char *remedy_for(int error)
{
    if (error != EACCES && error != EPERM && error != ENOENT)
        return strerror(error);
    if (geteuid() != 0)
        return "that needs a mount by root, with the capability SYS_PTRACE";
    if (!proc_has_capability(CAP_SYS_PTRACE))
        return "give it the capability SYS_PTRACE (--cap-add SYS_PTRACE)";
    if (!proc_has_capability(CAP_DAC_OVERRIDE) && !proc_has_capability(CAP_DAC_READ_SEARCH))
        return "give it the capability DAC_READ_SEARCH (--cap-add DAC_READ_SEARCH)";
    return "its SYS_PTRACE has to count for that program, so check the daemon's user namespace, "
           "and the log of AppArmor or SELinux";
}

static bool is_due(int64_t *quiet_until_ns)
{
    const int64_t now_ns = clock_boottime_ns();

    if (now_ns < *quiet_until_ns)
        return false;
    *quiet_until_ns = now_ns + QUIET_S * SECOND;
    return true;
}

static int refuse_foreign(struct fs *fs, uid_t uid, const char *why)
{
    if (is_due(&fs->unseen.foreign_quiet_ns))
        log_warn("mount", "a program of uid %u may not write, because %s", uid, why);
    return QE_PERM;
}

static int refuse_forbidden(struct fs *fs, pid_t tid, int error)
{
    char name[16];

    if (!is_due(&fs->unseen.forbidden_quiet_ns))
        return QE_PERM;
    proc_comm(tid, name);
    log_warn("mount", "pid %d (%s) may not write, because the daemon cannot inspect it: %s",
             (int)proc_tgid(tid), name, remedy_for(error));
    return QE_PERM;
}

int unseen_admit_writer(struct fs *fs, const struct fuse_ctx *ctx)
{
    if (ctx->pid <= 0)
        return refuse_foreign(fs, ctx->uid,
                              "it is outside the daemon's pid namespace: start the daemon's "
                              "container with --pid host");
    fs->unseen.has_own_proc = fs->unseen.has_own_proc || proc_is_of_our_namespace();
    if (!fs->unseen.has_own_proc)
        return refuse_foreign(fs, ctx->uid,
                              "the daemon's /proc does not show its pid namespace: give it a /proc "
                              "of its own, as unshare --mount-proc does");

    const int error = proc_try_look(ctx->pid);

    return error ? refuse_forbidden(fs, ctx->pid, error) : 0;
}
