/* The file SERVED_TOKEN_STATUS: all that any token may know of its cluster, and of itself. Each
 * line is "NAME: VALUE", and there is a line `right` for each of its rights. */
#include <inttypes.h>
#include <string.h>

#include "fs/common/report/health.h"
#include "fs/service/control/files.h"
#include "fs/service/request/request.h"
#include "store/base/hex.h"
#include "store/base/text.h"

static int append_right(const struct token_rule *rule, struct buf *out)
{
    int err = buf_printf(out, "right: %s ", token_right_word(rule->right));

    if (!err)
        err = text_escape(out, rule->path, strlen(rule->path), TEXT_LINE, "%");
    return err ? err : buf_append(out, "\n", 1);
}

int request_token_status(struct request *r)
{
    char id[HEX_SIZE(STORE_CLUSTER_ID_SIZE)];
    struct buf name = {0}, health = {0};
    struct replica_status status;
    int err = control__read_name(&r->sv, &name);

    replica_status(r->sv.replica, &status);
    hex_put(status.cluster_id, STORE_CLUSTER_ID_SIZE, id);
    if (!err)
        err = health_text(r->sv.replica, r->sv.opt, &health);
    if (!err)
        err = buf_printf(
            &r->content, "cluster: %s\nname: %s\nhealthy: %s\ntoken: %s\nuntil: %" PRId64 "\n", id,
            name.len ? buf_cstr(&name) : "none", strcmp(buf_cstr(&health), "ok\n") ? "no" : "yes",
            r->token, token_earlier(r->rules.until_s, r->secret_until_s));
    for (size_t i = 0; !err && i < r->rules.n; i++)
        err = append_right(&r->rules.list[i], &r->content);
    buf_fini(&name);
    buf_fini(&health);
    return err;
}
