/* The calls of a token that may publish in "a/b", at a member with an empty tree. Nothing else may
 * be looked up or changed. */
#include <string.h>
#include <sys/stat.h>

#include "fs/service/request/commit.h"
#include "fs/service/request/filter.h"
#include "tests/fuzz/fuzz.h"

#define BYTES(text) \
    { \
        text, sizeof(text) - 1 \
    }

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    static const struct store_bytes seeds[] = {
        BYTES("\12\11\22\7\12\3a/b\20\2"),                                 /* a list */
        BYTES("\42\24\10\1\20\1\72\16\12\5a/b/f\20\244\203\2\72\1x"),      /* a file */
        BYTES("\42\31\10\1\20\1\72\23\12\5a/b/l\20\377\303\2\72\6../b/f"), /* a link */
        BYTES(
            "1\th\t0\t0\tn\truns\ta%2Fb\t1\t1\t1\t0\t0\t\ta/b/l%0Ax%0A\nw\tok\t1\t1\t0\tread a\n")};

    if (i >= sizeof seeds / sizeof *seeds || seeds[i].len > max)
        return 0;
    memcpy(out, seeds[i].data, seeds[i].len);
    return seeds[i].len;
}

int __wrap_store_getattr(struct store_reader *r, int64_t at, uint64_t ino, struct store_attr *out);
int __wrap_store_getattr(struct store_reader *r, int64_t at, uint64_t ino, struct store_attr *out)
{
    (void)r, (void)at;
    *out = (struct store_attr){.ino = ino, .mode = S_IFDIR | 0755, .nlink = 2};
    return ino == STORE_ROOT_INO ? 0 : QE_NOENT;
}

int __wrap_store_lookup(struct store_reader *r, int64_t at, uint64_t parent, const char *name,
                        size_t len);
int __wrap_store_lookup(struct store_reader *r, int64_t at, uint64_t parent, const char *name,
                        size_t len)
{
    (void)r, (void)at;
    invariant(parent == STORE_ROOT_INO && len == 1 && *name == 'a');
    return QE_NOENT;
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out);
void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    (void)r;
    *out = (struct store_glance){.rev = 1, .max_value = 100, .level = STORE_LEVEL};
}

uint64_t __wrap_replica_new_ino(struct replica *r, enum store_kind kind);
uint64_t __wrap_replica_new_ino(struct replica *r, enum store_kind kind)
{
    static uint64_t n;

    (void)r;
    return ++n * 4 + kind;
}

bool __wrap_replica_has_ino(void);
bool __wrap_replica_has_ino(void)
{
    return true;
}

int __wrap_store_rev_exists(void);
int __wrap_store_rev_exists(void)
{
    return 0;
}

int __wrap_commit_grant_lease(void);
int __wrap_commit_grant_lease(void)
{
    return QE_NOSPC;
}

int __wrap_commit_txn(struct request *r, const struct store_command *as, struct txn *t);
int __wrap_commit_txn(struct request *r, const struct store_command *as, struct txn *t)
{
    (void)r, (void)as;
    for (size_t i = 1; i < t->n_ops; i++) /* the first one makes "a" */
        invariant(t->ops[i].parent != STORE_ROOT_INO &&
                  (t->ops[i].parent != t->ops->ino || !strcmp(t->ops[i].name, "b")));
    return 0;
}

static bool never(void *data)
{
    (void)data;
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static int (*const filters[])(struct request * r) = {filter_status, filter_followers,
                                                         filter_tokens};
    static struct fs_options opt;
    char path[] = "a/b";
    struct request r = {.sv.opt = &opt,
                        .cancel = {never, NULL},
                        .token = "ci",
                        .head = 1,
                        .rules = {.n = 1, .list = &(struct token_rule){TOKEN_PUBLISH, path}}};
    Qfr__Request *call = qfr__request__unpack(NULL, size, data);
    const bool is_allowed = call && !permit_call(&r, call);

    if (is_allowed && call->kind_case == QFR__REQUEST__KIND_LIST)
        (void)request_list(&r, call->list);
    if (is_allowed && call->kind_case == QFR__REQUEST__KIND_CHANGE)
        (void)request_change(&r, call->change);
    if (is_allowed && call->kind_case == QFR__REQUEST__KIND_DRY_RUN)
        (void)request_dry_run(&r, call->dry_run);
    if (call)
        qfr__request__free_unpacked(call, NULL);
    for (size_t i = 0; i < sizeof filters / sizeof *filters; i++) {
        buf_clear(&r.content);
        invariant(!buf_append(&r.content, data, size) && !filters[i](&r));
    }
    buf_fini(&r.content);
    buf_fini(&r.why);
    return 0;
}
