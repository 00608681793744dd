/* What machines with a token and members read of each other: the two texts, the file of rules, the
 * calls that a member takes, and the answers that a follower takes. The first byte says which. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "replica/caller/caller_internal.h"
#include "replica/tokens/server.h"
#include "tests/fuzz/fuzz.h"

enum { TOKEN, RULES, ANSWER_OF_MEMBER, CALL_OF_FOLLOWER, KINDS };

static struct store_bytes input;

/* The follower's side gets the input as each answer. */
int __wrap_caller_exchange(struct token_caller *c, const Qfp__Call *call,
                           Qfp__Answer **out, // NOLINT
                           struct buf *why);
int __wrap_caller_exchange(struct token_caller *c, const Qfp__Call *call,
                           Qfp__Answer **out, // NOLINT
                           struct buf *why)
{
    (void)c, (void)call, (void)why;
    *out = qfp__answer__unpack(NULL, input.len, input.data);
    return *out ? 0 : QE_IO;
}

/* The member's side has a tree in which each name is missing. It must look only for the token's. */
int __wrap_view_find(struct store_reader *reader, int64_t rev, const char *path, // NOLINT
                     struct buf *steps, struct store_attr *out);
int __wrap_view_find(struct store_reader *reader, int64_t rev, const char *path, // NOLINT
                     struct buf *steps, struct store_attr *out)
{
    (void)reader, (void)rev, (void)steps, (void)out;
    invariant(path_is_within(path, "a/b") && !strstr(path, "/../") && !strstr(path, "//"));
    return QE_NOENT;
}

static size_t seed_token(uint8_t *out, size_t max)
{
    static const struct access_token token = {
        .name = "web7", .members = {.next = 2, .n = 1, .list = {{.id = 1, .address = "h:1"}}}};
    struct buf text = {0};
    size_t len;

    invariant(!access_token_put(&token, &text) && !buf_printf(&text, "\r\n# comment\n") &&
              !token_members_put(&token.members, &text));
    len = (size_t)snprintf((char *)out, max, "%s", buf_cstr(&text));
    buf_fini(&text);
    return len;
}

static size_t seed_listing(uint8_t *out)
{
    static char path[] = "a/b/c", top[] = "a/b", content[] = "x";
    Qfp__Entry dir = QFP__ENTRY__INIT, file = QFP__ENTRY__INIT, *entries[] = {&dir, &file};
    Qfp__Listing listing = QFP__LISTING__INIT;

    dir.path = top;
    dir.mode = S_IFDIR;
    file.path = path;
    file.mode = S_IFREG;
    file.size = 1;
    file.hash = listing_hash(content, 1);
    file.content = (ProtobufCBinaryData){1, (uint8_t *)content};
    listing.revision = 5;
    listing.is_whole = true;
    listing.entries = entries;
    listing.n_entries = 2;
    return qfp__answer__pack(ANSWER(LISTING, listing, &listing), out);
}

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    static char path[] = "a/b/c/..x/.y", *paths[] = {path};
    Qfp__Get get = QFP__GET__INIT;

    get.paths = paths;
    get.n_paths = 1;
    *out = (uint8_t)i;
    if (i == TOKEN)
        return 1 + seed_token(out + 1, max - 1);
    if (i == RULES)
        return 1 + (size_t)snprintf((char *)out + 1, max - 1,
                                    "key %064d\r\nread /a//%%h/\n write b\nuntil 2027-01-31\n", 0);
    if (i == ANSWER_OF_MEMBER)
        return 1 + seed_listing(out + 1);
    return i == CALL_OF_FOLLOWER ? 1 + qfp__call__pack(CALL(GET, get, &get), out + 1) : 0;
}

static void take_token(struct buf *why)
{
    char *text = strndup(input.data, input.len);
    struct access_token token;

    invariant(access_token_take(text, &token, why)
                  ? why->len > 0
                  : token_name_ok(token.name) && token.members.n > 0);
    free(text);
}

static void take_rules(struct buf *why)
{
    struct token_rules rules;

    if (token_rules_parse("web7", input, &rules, why))
        invariant(why->len > 0);
    for (size_t i = 0; i < rules.n; i++)
        invariant(token_path_is_plain(rules.list[i].path) && *rules.list[i].path != '.');
    token_rules_fini(&rules);
}

static void ignore(void *data, const char *path)
{
    (void)data, (void)path;
}

static void take_answer(struct buf *why)
{
    static char path[] = "a", allowed[] = "a/b";
    struct token_caller c = {.talk.fd = -1, .path = path, .paths = {allowed}};
    struct path_listing l = {0};
    struct token_news news;
    size_t end;

    for (int round = 0; round < 2; round++, c.has_listing = true)
        (void)token_caller_ask(&c, 0, &l, ignore, NULL, &news, why);
    for (size_t i = 0; i < l.n; i++)
        invariant(l.list[i].is_way ? path_is_within(allowed, l.list[i].path)
                                   : token_path_is_plain(l.list[i].path) &&
                                         path_is_within(l.list[i].path, allowed));
    if (path_listing_add(&l, &(struct path_entry){.path = allowed, .mode = S_IFREG, .size = 3}))
        (void)token_caller_get(&c, &l, l.n - 1, &end, why);
    path_listing_fini(&l);
}

static void take_call(void)
{
    Qfp__Call *call = qfp__call__unpack(NULL, input.len, input.data);
    struct view *view = calloc(1, sizeof *view + sizeof "a/b");
    struct active_token token = {0};
    struct connection gone = {
        .stage = CONNECTION_GONE, .token = &token, .views = &view, .n_views = 1, .rev = 1};
    struct token_server p = {0};

    invariant(view);
    memcpy(view->path, "a/b", sizeof "a/b");
    if (call && call->kind_case == QFP__CALL__KIND_GET)
        answer_get(&p, &gone, call->get);
    if (call)
        qfp__call__free_unpacked(call, NULL);
    free(view);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf why = {0};

    if (size == 0)
        return 0;
    input = (struct store_bytes){data + 1, size - 1};
    if (*data % KINDS == TOKEN)
        take_token(&why);
    else if (*data % KINDS == RULES)
        take_rules(&why);
    else if (*data % KINDS == ANSWER_OF_MEMBER)
        take_answer(&why);
    else
        take_call();
    buf_fini(&why);
    return 0;
}
