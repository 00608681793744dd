/* What machines with a line and members read of each other: the two texts, the file of rules, the
 * calls that a member takes, and the answers that a follower takes. The first byte says which. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "replica/parts/caller_internal.h"
#include "replica/parts/server.h"
#include "tests/fuzz/fuzz.h"

enum { LINE, RULES, ANSWER_OF_MEMBER, CALL_OF_FOLLOWER, KINDS };

static struct store_bytes input;

/* The follower's side gets the input as each answer. */
int __wrap_caller_exchange(struct part_caller *c, const Qfp__Call *call,
                           Qfp__Answer **out, // NOLINT
                           struct buf *why);
int __wrap_caller_exchange(struct part_caller *c, const Qfp__Call *call,
                           Qfp__Answer **out, // NOLINT
                           struct buf *why)
{
    (void)c, (void)call, (void)why;
    *out = qfp__answer__unpack(NULL, input.len, input.data);
    return *out ? 0 : QE_IO;
}

/* The member's side has a tree in which each name is missing. It must look only for the part's. */
int __wrap_view_find(struct store_reader *reader, int64_t rev, const char *path, // NOLINT
                     struct buf *steps, struct store_attr *out);
int __wrap_view_find(struct store_reader *reader, int64_t rev, const char *path, // NOLINT
                     struct buf *steps, struct store_attr *out)
{
    (void)reader, (void)rev, (void)steps, (void)out;
    invariant(part_is_within(path, "a/b") && !strstr(path, "/../") && !strstr(path, "//"));
    return QE_NOENT;
}

static size_t seed_line(uint8_t *out, size_t max)
{
    static const struct part_line line = {
        .name = "web7", .members = {.next = 2, .n = 1, .list = {{.id = 1, .address = "h:1"}}}};
    struct buf text = {0};
    size_t len;

    invariant(!part_line_put(&line, &text) && !buf_printf(&text, "\r\n# comment\n") &&
              !part_members_put(&line.members, &text));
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
    file.hash = part_hash(content, 1);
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
    if (i == LINE)
        return 1 + seed_line(out + 1, max - 1);
    if (i == RULES)
        return 1 + (size_t)snprintf((char *)out + 1, max - 1,
                                    "key %064d\r\nread /a//%%h/\n write b\nuntil 2027-01-31\n", 0);
    if (i == ANSWER_OF_MEMBER)
        return 1 + seed_listing(out + 1);
    return i == CALL_OF_FOLLOWER ? 1 + qfp__call__pack(CALL(GET, get, &get), out + 1) : 0;
}

static void take_line(struct buf *why)
{
    char *text = strndup(input.data, input.len);
    struct part_line line;

    invariant(part_line_take(text, &line, why) ? why->len > 0
                                               : part_name_ok(line.name) && line.members.n > 0);
    free(text);
}

static void take_rules(struct buf *why)
{
    struct part_rules rules;

    if (part_rules_parse("web7", input, &rules, why))
        invariant(why->len > 0);
    for (size_t i = 0; i < rules.n; i++)
        invariant(part_path_is_plain(rules.list[i].path) && *rules.list[i].path != '.');
    part_rules_fini(&rules);
}

static void ignore(void *data, const char *path)
{
    (void)data, (void)path;
}

static void take_answer(struct buf *why)
{
    static char path[] = "a", part[] = "a/b";
    struct part_caller c = {.talk.fd = -1, .path = path, .paths = {part}};
    struct part_listing l = {0};
    struct part_news news;
    size_t end;

    for (int round = 0; round < 2; round++, c.has_listing = true)
        (void)part_ask(&c, 0, &l, ignore, NULL, &news, why);
    for (size_t i = 0; i < l.n; i++)
        invariant(l.list[i].is_way
                      ? part_is_within(part, l.list[i].path)
                      : part_path_is_plain(l.list[i].path) && part_is_within(l.list[i].path, part));
    if (part_listing_add(&l, &(struct part_entry){.path = part, .mode = S_IFREG, .size = 3}))
        (void)part_get(&c, &l, l.n - 1, &end, why);
    part_listing_fini(&l);
}

static void take_call(void)
{
    Qfp__Call *call = qfp__call__unpack(NULL, input.len, input.data);
    struct view *view = calloc(1, sizeof *view + sizeof "a/b");
    struct grant grant = {0};
    struct visitor gone = {
        .stage = VISITOR_GONE, .grant = &grant, .views = &view, .n_views = 1, .rev = 1};
    struct parts p = {0};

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
    if (*data % KINDS == LINE)
        take_line(&why);
    else if (*data % KINDS == RULES)
        take_rules(&why);
    else if (*data % KINDS == ANSWER_OF_MEMBER)
        take_answer(&why);
    else
        take_call();
    buf_fini(&why);
    return 0;
}
