#include "fs/mount/host/security.h"

#include <errno.h>
#include <stdio.h>

static bool begins_with(const char *path, char expected)
{
    FILE *file = fopen(path, "re");
    const bool does = file && fgetc(file) == expected;

    if (file)
        fclose(file);
    return does;
}

static bool has_apparmor(void)
{
    return begins_with("/sys/module/apparmor/parameters/enabled", 'Y');
}

/* Services cannot enter a mount without allow_other anyway. */
void security_check_label(const struct fs_options *opt)
{
    if (!*opt->context && opt->allow_other && begins_with("/sys/fs/selinux/enforce", '1'))
        log_warn("mount",
                 "SELinux is enforcing and \"%s\" has no label, so confined services cannot read "
                 "it: set context, as \"SELinux\" in quorumfs(7) shows",
                 opt->mountpoint);
}

void security_explain_mount(const struct fs_options *opt, int error, struct buf *why)
{
    if (*opt->context && (error == EINVAL || error == EACCES))
        buf_printf(why, "; check that SELinux is on, and that its policy allows context = %s",
                   opt->context);
    if (error == EACCES && has_apparmor())
        buf_printf(why, "; AppArmor may forbid this process to mount: a container needs "
                        "--security-opt apparmor=unconfined");
}

/* Only root can list the profiles that are loaded. */
void security_explain_fusermount(struct buf *why)
{
    if (has_apparmor())
        buf_printf(why, "; AppArmor is on, and its profile for fusermount3 may allow mounts only "
                        "below your home, /mnt, /media, /tmp and /run/user");
}
