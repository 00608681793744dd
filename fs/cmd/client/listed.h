/* A revision as a side, for a command without a mount. The member lists it, and sends contents when
 * they are read. */
#ifndef QFS_FS_CMD_CLIENT_LISTED_H
#define QFS_FS_CMD_CLIENT_LISTED_H

#include "fs/cmd/client/compare.h"
#include "fs/common/request.pb-c.h"

#define LISTED_DEEP UINT32_MAX

struct listed_query {
    int64_t rev; /* 0: the newest one, whose number it then gets */
    const struct listed_scope {
        const char *path;
        uint32_t depth;
    } * scopes;
    size_t n_scopes;
    Qfr__List__Detail detail;
    Qfr__List__Purpose purpose;
    int64_t max_value; /* gets that setting, unless the purpose is to show */
};

/* The side has only these scopes, and the directories above them. 0 or an errno, as served_call. */
int listed_open(struct client *c, struct listed_query *query, struct side *out);
/* The contents of these changes will be read, so they are fetched together. Other sides ignore
 * this. */
void listed_want(struct side *s, const struct changes *changes);

#endif
