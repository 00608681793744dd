/* The list of members, as `member list` and `status` show it. */
#ifndef QFS_FS_CMD_ADMIN_MEMBER_LIST_H
#define QFS_FS_CMD_ADMIN_MEMBER_LIST_H

#include "fs/cmd/admin/members.h"

struct json_object;

struct member_list_view {
    const struct listed_members *members;
    int64_t leader, self; /* ids; 0: none */
};

void member_list_print(struct client *c, const struct member_list_view *view, int indent);
struct json_object *member_list_json(const struct member_list_view *view);

#endif
