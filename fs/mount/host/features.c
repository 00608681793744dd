#include "fs/mount/host/features.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/common/mounts.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/host/security.h"
#include "store/base/failpoint.h"

/* Kernels with an older protocol splice by plain reads, and so do some with a newer one. This only
 * chooses a warning. No answer may depend on a version, since vendors port single changes back. */
enum { MINOR_SPLICES_PAGES = 39 /* Linux 6.6 */ };
static_assert((int)LACKS_N == REPLICA_OWNER_WARNINGS, "each lack has its warning");

void features_lack(struct fs *fs, enum lack lack)
{
    static const char *const sentences[LACKS_N] = {
        [LACKS_EVENTS] = "inotify may miss changes: it needs Linux 5.8 or later, and no seccomp "
                         "filter may block statx or utimensat",
        [LACKS_NOSYMFOLLOW] = "symbolic links are followed: nosymfollow needs Linux 5.10 and a "
                              "mount by root",
        [LACKS_SPLICE] =
            "an event stream that is read by sendfile or splice may block its pipe until the first "
            "event: Linux is older than 6.6, and the daemon cannot inspect the reading program",
        [LACKS_KEEPER] = "the next restart ends this mount: its process qfs-linger is gone, so "
                         "programs will have to open their files again then",
        [LACKS_HELPERS] = "the helper process qfs-helpers is stopped, so inotify may be silent and "
                          "archives are not unpacked: send it SIGCONT",
    };

    if (!(fs->features.lacks >> lack & 1))
        log_warn("kernel", "%s", sentences[lack]);
    fs->features.lacks |= 1U << lack;
    replica_warn(fs->replica, lack, sentences[lack]);
}

void features_lack_ends(struct fs *fs, enum lack lack)
{
    replica_warn(fs->replica, lack, NULL);
}

/* The replayer sets times by a descriptor, and needs the ids of mounts if openat2 is missing. */
static bool replayer_has_its_calls(void)
{
    const int fd = memfd_create("quorumfs-trial", MFD_CLOEXEC);
    struct statx stx;
    const bool has = fd >= 0 && !utimensat(fd, "", NULL, AT_EMPTY_PATH) &&
                     !statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &stx) &&
                     (stx.stx_mask & STATX_MNT_ID);

    if (fd >= 0)
        close(fd);
    return has && !FAILPOINT("fs.features.old");
}

static bool check_nosymfollow(void *data, const struct mount_line *m)
{
    struct fs *fs = data;
    char dev[sizeof fs->dev];

    snprintf(dev, sizeof dev, "%u:%u", m->major, m->minor);
    if (strcmp(dev, fs->dev))
        return false;
    if (!strstr(m->options, "nosymfollow"))
        features_lack(fs, LACKS_NOSYMFOLLOW);
    return true;
}

int features_try(struct fs *fs)
{
    if (!replayer_has_its_calls())
        features_lack(fs, LACKS_EVENTS);
    if (fs->opt->kernel_opts && strstr(fs->opt->kernel_opts, "nosymfollow"))
        mounts_each(check_nosymfollow, fs);
    security_check_label(fs->opt);
    /* Then only a LOOKUP tells stat from fstat (file/asker.h), so each walk has to cause one. */
    if (proc_calls_are_hidden()) {
        fs->needs_lookups = true;
        log_info("kernel", "Yama hides the system calls of programs: the kernel keeps no names");
    }
    return 0;
}

void features_hello(struct fs *fs, unsigned minor)
{
    fs->features.splices_by_reads = minor < MINOR_SPLICES_PAGES;
}
