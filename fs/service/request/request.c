#include "fs/service/request/request.h"

#include <string.h>

#include "fs/service/names.h"

static int run(struct request *r, char *text, size_t len)
{
    char *body = text, *path = strsep(&body, "\n");
    const char *verb = strsep(&path, " ");

    if (!path || !body)
        return QE_INVAL;
    len -= (size_t)(body - text);
    if (!strcmp(verb, "read"))
        return request_read_file(r, path);
    return strcmp(verb, "write") ? QE_INVAL : request_write_file(r, path, body, len);
}

int request_answer(struct request *r, char *text, size_t len)
{
    struct replica_status status;
    struct buf all = {0};
    int result, err;

    replica_status(r->sv.replica, &status);
    r->sv.member = status.member;
    result = run(r, text, len);
    err = buf_printf(&all, "%d", fs_errno(result));
    if (!err)
        err = control__append_line(&all, " ", buf_cstr(&r->why));
    if (!err && !result)
        err = buf_append(&all, r->content.data, r->content.len);
    buf_move(&r->content, &all);
    buf_fini(&r->why);
    return err;
}
