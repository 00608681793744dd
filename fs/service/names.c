#include "fs/service/names.h"

#include <string.h>
#include <unistd.h>

/* The owner of the root could otherwise end all access tokens, or put another directory in the
 * place of theirs. */
int name_refused(uid_t uid, uint64_t parent, const char *name)
{
    if (strlen(name) > STORE_NAME_MAX)
        return QE_NAMETOOLONG;
    if (parent != STORE_ROOT_INO)
        return 0;
    if (!strcmp(name, STORE_PARTS))
        return uid == 0 || uid == geteuid() ? 0 : QE_PERM;
    return strcmp(name, ".quorum") ? 0 : QE_PERM;
}

bool xattrs_is_fact(const char *name)
{
    return !strncmp(name, XATTRS_FACTS, strlen(XATTRS_FACTS)) &&
           (name[strlen(XATTRS_FACTS)] == 0 || name[strlen(XATTRS_FACTS)] == '.');
}

int xattrs_check(const char *name)
{
    if (xattrs_is_fact(name))
        return QE_PERM;
    if (strncmp(name, "user.", 5) || !name[5])
        return QE_NOTSUP;
    return strlen(name) > STORE_NAME_MAX ? QE_RANGE : 0;
}

int feed_append_name(const char *p, size_t len, struct buf *out)
{
    const char *end = p + len;
    int err = 0;

    while (!err && p < end) {
        const char *stop = p;

        while (stop < end && *stop != '\\' && *stop != '\t' && *stop != '\n')
            stop++;
        err = buf_append(out, p, (size_t)(stop - p));
        if (!err && stop < end)
            err = buf_append(out, *stop == '\\' ? "\\\\" : *stop == '\t' ? "\\t" : "\\n", 2);
        p = stop < end ? stop + 1 : end;
    }
    return err;
}

/* How many bytes at `p` are a control character: one of ASCII, or two of UTF-8. */
static size_t control_bytes(const unsigned char *p)
{
    if (p[0] < 0x20 || p[0] == 0x7f)
        return 1;
    return p[0] == 0xc2 && p[1] >= 0x80 && p[1] < 0xa0 ? 2 : 0;
}

int control__append_line(struct buf *out, const char *head, const char *text)
{
    int err = buf_printf(out, "%s", head);
    size_t coded = 0;

    for (const unsigned char *p = (const unsigned char *)text; !err && *p; p++) {
        coded = coded ? coded : control_bytes(p);
        err = coded ? buf_printf(out, "\\x%02x", *p) : buf_append(out, p, 1);
        coded -= coded > 0;
    }
    return err ? err : buf_append(out, "\n", 1);
}
