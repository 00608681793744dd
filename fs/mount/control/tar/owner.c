#include "fs/mount/control/tar/owner.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>

#include "store/base/err.h"

enum { ENTRY_BYTES = 4096, ENTRY_BYTES_MAX = 16 << 20 }; /* a group's entry lists its members */

/* Looks o->name up. 0 or an errno. */
static int look_up(struct owner *o, bool is_group, struct buf *room)
{
    struct passwd user, *has_user = NULL;
    struct group group, *has_group = NULL;
    const int error = is_group
                          ? getgrnam_r(o->name, &group, (char *)room->data, room->len, &has_group)
                          : getpwnam_r(o->name, &user, (char *)room->data, room->len, &has_user);

    o->id = has_group ? group.gr_gid : has_user ? user.pw_uid : UNPACK_NO_ID;
    return error;
}

/* Sets *id if the name is known. */
static int find(struct owner *last, bool is_group, char name[UNPACK_OWNER_SIZE], uint32_t *id)
{
    struct buf room = {0};
    int err = 0, error = 0;

    name[UNPACK_OWNER_SIZE - 1] = 0;
    if (!*name)
        return 0;
    if (strcmp(last->name, name) != 0) {
        memcpy(last->name, name, UNPACK_OWNER_SIZE);
        do
            err = buf_resize(&room, room.len ? 2 * room.len : ENTRY_BYTES);
        while (!err && (error = look_up(last, is_group, &room)) == ERANGE &&
               room.len < ENTRY_BYTES_MAX);
        if (error == EIO) /* the archive's number may be another user here */
            err = QE_IO;
        buf_fini(&room);
    }
    if (!err && last->id != UNPACK_NO_ID)
        *id = last->id;
    return err;
}

int owners_by_name(struct owners *o, struct buf *records)
{
    struct unpack_record r;
    int err;

    for (size_t at = 0; records->len - at >= sizeof r; at += sizeof r + r.len) {
        memcpy(&r, records->data + at, sizeof r);
        if (r.len > records->len - at - sizeof r)
            break;
        if (r.kind != UNPACK_ENTRY)
            continue;
        err = find(&o->user, false, r.user, &r.uid);
        if (!err)
            err = find(&o->group, true, r.group, &r.gid);
        if (err)
            return err;
        memcpy(records->data + at, &r, sizeof r);
    }
    return 0;
}
