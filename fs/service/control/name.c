/* The file .quorum/config/name: what people call the cluster. It decides nothing. */
#include <string.h>

#include "fs/service/control/files.h"

int control__read_name(const struct service *sv, struct buf *out)
{
    const int err = store_setting(sv->reader, STORE_CLUSTER_NAME, out);

    return err == QE_NOENT ? 0 : err;
}

/* `status` shows the lack of a name as "none", so that word takes the name away too. */
int control__command_name(const struct service *sv, const char *line, struct control_command *cmd,
                          struct buf *why)
{
    const size_t len = strcmp(line, "none") ? strlen(line) : 0;
    struct store_glance g;

    replica_glance(sv->replica, &g);
    if (len && !store_lease_name_ok(line, len)) {
        buf_printf(why, "bad name \"%.80s\": allowed are up to %d letters, digits, dots, - and _",
                   line, STORE_LEASE_NAME_MAX);
        return QE_INVAL;
    }
    if (g.level < STORE_CLUSTER_NAME_LEVEL)
        return control__needs_level("a name", STORE_CLUSTER_NAME_LEVEL, why);
    buf_clear(&cmd->hold);
    if (buf_append(&cmd->hold, line, len))
        return QE_NOMEM;
    cmd->op = (struct store_op){.kind = STORE_OP_SETTING,
                                .name = {STORE_CLUSTER_NAME, strlen(STORE_CLUSTER_NAME)},
                                .bytes = {cmd->hold.data, cmd->hold.len}};
    return 0;
}
