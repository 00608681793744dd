/* The members as a machine with a token needs them. */
#include <stdlib.h>
#include <string.h>

#include "replica/member.h"
#include "replica/tokens/access_token.h"

int replica_members_line(struct replica *r, struct buf *out)
{
    struct token_members m = {.n = 0};
    struct member_row *rows;
    int64_t next;
    size_t n;
    const int err = member_table_copy(&r->members, &rows, &n, &next);

    if (err)
        return err;
    memcpy(m.cluster, r->id.cluster_id, sizeof m.cluster);
    m.next = (uint32_t)next;
    for (size_t i = 0; i < n && m.n < STORE_MEMBERS_MAX; i++) {
        if (!rows[i].has_key || !*rows[i].address)
            continue;
        m.list[m.n].id = rows[i].id;
        memcpy(m.list[m.n].key, rows[i].key, STORE_KEY_SIZE);
        memcpy(m.list[m.n++].address, rows[i].address, sizeof rows[i].address);
    }
    free(rows);
    return m.n ? token_members_put(&m, out) : QE_NODATA;
}
