/* Reads /proc/self/mountinfo line by line. */
#include "fs/common/mounts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "store/base/err.h"

/* Undoes the octal escapes of /proc/self/mountinfo, in place. */
static void unescape(char *s)
{
    char *to = s;

    for (; *s; s++) {
        if (s[0] == '\\' && s[1] >= '0' && s[1] <= '3' && s[2] >= '0' && s[2] <= '7' && s[3] >= '0' && s[3] <= '7') {
            *to++ = (char)((s[1] - '0') << 6 | (s[2] - '0') << 3 | (s[3] - '0'));
            s += 3;
        } else {
            *to++ = *s;
        }
    }
    *to = 0;
}

static bool parse_mount(char *line, struct mount_line *m)
{
    char *point = line, *root = NULL, *sep = strstr(line, " - "), *end;

    if (sscanf(line, "%*d %*d %u:%u", &m->major, &m->minor) != 2)
        return false;
    for (int i = 0; i < 4 && point; i++) { /* id, parent, major:minor and root come before the mount point */
        root = point;
        point = strchr(point, ' ');
        point = point ? point + 1 : NULL;
    }
    end = point ? strchr(point, ' ') : NULL;
    if (!end || !sep)
        return false;
    snprintf(m->type, sizeof m->type, "%.*s", (int)strcspn(sep + 3, " \n"), sep + 3);
    *end = point[-1] = *sep = 0;
    m->options = end < sep ? end + 1 : "";
    unescape(root);
    unescape(point);
    m->root = root;
    m->point = point;
    return true;
}

int mounts_each(bool (*cb)(void *data, const struct mount_line *m), void *data)
{
    FILE *f = fopen("/proc/self/mountinfo", "re");
    struct mount_line m;
    bool enough = false;
    char *line = NULL;
    size_t size = 0;

    if (!f)
        return QE_IO;
    while (!enough && getline(&line, &size, f) > 0)
        enough = parse_mount(line, &m) && cb(data, &m);
    free(line);
    fclose(f);
    return 0;
}

int64_t mounts_pid_namespace(void)
{
    struct stat st;

    return stat("/proc/self/ns/pid", &st) ? 0 : (int64_t)st.st_ino;
}
