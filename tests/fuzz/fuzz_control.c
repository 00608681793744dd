/* The commands of the control tree: every row that can be written gets any line, and makes an operation of it or says why not. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/service/log/at_name.h"
#include "fs/mount/control/tree.h"
#include "tests/fuzz/fuzz.h"

static const char *const seeds[] = {
    "12", "0", "9223372036854775808", "-1", " 7", "2G", "revisions:100000,bytes:2G", "time:24h", "10s", "100ms", "head-3", "2026-11-22T10:00:00.5Z", "1M", "\xff\xfe", "12x", "2.5", "1.0000000001",
    "begin", "new web key 00\tread a/%h", "remove web",
};

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    if (i >= sizeof seeds / sizeof *seeds)
        return 0;
    return (size_t)snprintf((char *)out, max, "%s", seeds[i]);
}

/* Nothing is running: what the rows ask of the store. */
void __wrap_replica_glance(struct replica *r, struct store_glance *out);
void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    (void)r;
    *out = (struct store_glance){.compacted = 5};
}

int __wrap_replica_members(struct replica *r, struct replica_member **out, size_t *n);
int __wrap_replica_members(struct replica *r, struct replica_member **out, size_t *n)
{
    (void)r;
    *out = NULL;
    *n = 0;
    return 0;
}

bool __wrap_replica_is_reader(struct replica *r);
bool __wrap_replica_is_reader(struct replica *r)
{
    (void)r;
    return false;
}

int __wrap_store_setting(struct store_reader *r, const char *name, struct buf *out);
int __wrap_store_setting(struct store_reader *r, const char *name, struct buf *out)
{
    (void)r;
    return buf_printf(out, "%s", strcmp(name, "heartbeat") ? "1s" : "100ms");
}

/* The tree has .quorum-parts, and nothing in it. */
int __wrap_store_lookup(struct store_reader *r, int64_t at, uint64_t parent, const void *name, size_t len, struct store_attr *out);
int __wrap_store_lookup(struct store_reader *r, int64_t at, uint64_t parent, const void *name, size_t len, struct store_attr *out)
{
    (void)r, (void)at, (void)name, (void)len;
    *out = (struct store_attr){.ino = 5, .mode = S_IFDIR | 0700};
    return parent == STORE_ROOT_INO ? 0 : QE_NOENT;
}

uint64_t __wrap_replica_new_ino(struct replica *r, enum store_kind kind);
uint64_t __wrap_replica_new_ino(struct replica *r, enum store_kind kind)
{
    (void)r, (void)kind;
    return 8;
}

static int bookmark_line(const struct service *sv, const char *line, struct control_command *cmd, struct buf *why)
{
    static char name[] = "bookmark";

    return control__bookmark_line(sv, name, line, cmd, why);
}

static int ttl_line(const struct service *sv, const char *line, struct control_command *cmd, struct buf *why)
{
    uint64_t id = 7;
    int err = control__ttl_line(sv, &id, line, cmd, why);

    if (!err && (cmd->op.rev < 1000000000 || cmd->op.ino != id))
        abort();
    return err;
}

/* A line for a row, or for a file of a view. */
static void check(const struct control_row *row, const char *child, const char *text,
                  int (*other)(const struct service *sv, const char *line, struct control_command *cmd, struct buf *why))
{
    static const struct service sv;
    struct control_command cmd = {0};
    struct buf why = {0}, encoded = {0};
    struct store_command command = {.comm = "fuzz", .ops = &cmd.op, .n_ops = 1};
    int err = row ? row->command(&sv, child, text, &cmd, &why) : other(&sv, text, &cmd, &why);

    if (err && !why.len)
        abort();
    if (!err && cmd.op.kind && store_command_encode(&command, &encoded))
        abort();
    buf_fini(&cmd.hold);
    buf_fini(&why);
    buf_fini(&encoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct control_row *rows;
    char text[4097];
    int64_t value = -1;
    size_t n;

    size = size < sizeof text - 1 ? size : sizeof text - 1;
    memcpy(text, data, size);
    text[size] = 0;
    text[strcspn(text, "\n")] = 0; /* a line */
    if (at_name_parse(text, &value) != AT_NOTHING && value < 0)
        abort();
    (void)store_bookmark_name_ok(text, strlen(text));
    check(NULL, NULL, text, bookmark_line);
    check(NULL, NULL, text, ttl_line);
    rows = control__rows(&n);
    log_set_level(LOG_LEVEL_ERROR); /* values that are allowed, but warned of */
    for (size_t i = 0; i < n; i++) {
        const char *child;
        mode_t mode;

        if (!rows[i].command)
            continue;
        if (!rows[i].child)
            check(&rows[i], NULL, text, NULL);
        for (size_t k = 0; rows[i].child && (child = rows[i].child(k, &mode)); k++)
            check(&rows[i], child, text, NULL);
    }
    return 0;
}
