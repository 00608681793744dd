/* What a node of the relay hears from its parent, its children and a candidate. The first byte
 * chooses a member or a reader. Steps follow: 1 what happens, 1 length of a message, 1 length of
 * its payload, the message. Whatever comes, the node takes entries only in ascending order, uses no
 * closed connection, and says only what can be unpacked. */
#include <stdlib.h>
#include <string.h>

#include "replica/net/message.h"
#include "replica/relay/relay.h"
#include "store/base/clock.h"
#include "store/base/log.h"
#include "tests/fuzz/fuzz.h"

enum step { PARENT, CANDIDATE, CHILD, OTHER_CHILD, CALLS, CLOSES, TICKS, READS, COPIED, STEPS };
enum { FIRST = 3, LAST = 10, CHILDREN = 2 };

struct relay_link {
    size_t queued;
};

static struct {
    struct relay node;
    struct relay_link *children[CHILDREN];
    unsigned links; /* that are open */
    uint64_t last, asked;
    int64_t now_ns;
    bool is_full;
} at;

static void must(bool holds)
{
    if (!holds)
        abort();
}

/* ---- The host ---- */

static int64_t now_ns(void *data)
{
    (void)data;
    return at.now_ns;
}

static void send_message(void *data, struct relay_link *link, const Qfs__PeerMessage *m,
                         const void *payload, size_t len)
{
    const size_t size = qfs__peer_message__get_packed_size(m);
    uint8_t *bytes = malloc(size + len);
    Qfs__PeerMessage *again;

    (void)data;
    must(bytes);
    if (len > 0)
        memcpy(bytes + size, payload, len);
    again = qfs__peer_message__unpack(NULL, qfs__peer_message__pack(m, bytes), bytes);
    must(again);
    link->queued += size + len;
    qfs__peer_message__free_unpacked(again, NULL);
    free(bytes);
}

static size_t queued(void *data, struct relay_link *link)
{
    (void)data;
    return link->queued;
}

static struct relay_link *open_link(void *data, const struct relay_peer *to)
{
    (void)data;
    must(!to || store_address_ok(to->address));
    at.links++;
    return calloc(1, sizeof(struct relay_link));
}

static void close_link(void *data, struct relay_link *link)
{
    (void)data;
    for (int i = 0; i < CHILDREN; i++)
        at.children[i] = at.children[i] == link ? NULL : at.children[i];
    must(at.links-- > 0);
    free(link);
}

static uint64_t first(void *data)
{
    (void)data;
    return FIRST;
}

static int next(void *data, uint64_t after, struct relay_entry *out, struct buf *bytes)
{
    (void)data;
    must(after >= FIRST);
    if (after >= at.last)
        return QE_NOENT;
    out->index = after < LAST ? after + 1 : at.last;
    out->term = 1;
    return buf_append(bytes, "entry", 5);
}

static void mail(void *data, const Qfs__Mail *m, const void *payload, size_t len)
{
    (void)data;
    must(at.node.is_top ? m->n_path >= 1 && m->n_path <= RELAY_WAY_MAX : m->n_path == 0);
    if (at.node.is_top)
        relay_mail_down(&at.node, m, payload, len);
}

static void ask(void *data, uint64_t question)
{
    (void)data;
    relay_answer(&at.node, question, LAST);
}

static size_t members(void *data, struct relay_peer *out, size_t max)
{
    (void)data, (void)max;
    out[0] = (struct relay_peer){1, "one:7400"};
    out[1] = (struct relay_peer){2, "two:7400"};
    return 2;
}

static void address(void *data, struct relay_link *link, char *out, size_t size)
{
    (void)data, (void)link, (void)size;
    strcpy(out, "here:7400");
}

static bool can_take(void *data)
{
    (void)data;
    return !at.is_full;
}

static int take(void *data, const struct relay_entry *entries, size_t n, size_t *taken,
                uint32_t *crc)
{
    (void)data;
    for (*taken = 0; *taken < n; ++*taken) {
        const struct relay_entry *e = &entries[*taken];

        must(e->index > at.last && e->index <= INT64_MAX && e->data.len > 0);
        *crc = ((const uint8_t *)e->data.data)[e->data.len - 1] + 1u;
        at.last = e->index;
    }
    return 0;
}

static uint64_t applied(void *data)
{
    (void)data;
    return at.last;
}

static void answered(void *data, uint64_t id, uint64_t index)
{
    (void)data, (void)index;
    must(id <= at.asked && !at.node.astray);
}

static void moved(void *data)
{
    (void)data;
}

static void needs_copy(void *data, uint64_t needed, bool astray)
{
    (void)data, (void)needed, (void)astray;
    must(at.node.parent.link && at.node.parent.is_member);
}

static void called(void *data, const Qfs__StatusPoll *call)
{
    (void)data, (void)call;
}

static bool removes(void *data, const struct relay_entry *e)
{
    (void)data;
    return e->index % 5 == 0;
}

static bool is_removed(void *data, uint32_t id)
{
    (void)data;
    return id % 7 == 0;
}

static const struct relay_host host = {
    .send = send_message,
    .queued = queued,
    .close = close_link,
    .first = first,
    .next = next,
    .applied = applied,
    .removes = removes,
    .is_removed = is_removed,
    .mail = mail,
    .ask = ask,
    .members = members,
    .connect = open_link,
    .address = address,
    .can_take = can_take,
    .take = take,
    .answered = answered,
    .moved = moved,
    .needs_copy = needs_copy,
    .called = called,
};

/* ---- Steps ---- */

static struct relay_link *link_of(unsigned who)
{
    return who == PARENT      ? at.node.parent.link
           : who == CANDIDATE ? at.node.search.link
                              : at.children[who % CHILDREN];
}

static void hear(struct relay_link *link, const uint8_t *bytes, size_t size, size_t len)
{
    Qfs__PeerMessage *m = qfs__peer_message__unpack(NULL, size, bytes);
    uint8_t *payload = len ? calloc(1, len) : NULL;

    if (link && link == at.node.search.link)
        relay_connected(&at.node, link);
    if (link && m)
        relay_message(&at.node, link, m, payload, len);
    if (m)
        qfs__peer_message__free_unpacked(m, NULL);
    free(payload);
}

static void happen(enum step step, unsigned number)
{
    struct relay *n = &at.node;
    struct relay_link *link = link_of(number % CALLS);

    if (step == CALLS && !at.children[number % CHILDREN]) {
        link = at.children[number % CHILDREN] = open_link(NULL, NULL);
        must(relay_accepted(n, link, 20 + number % CHILDREN, STORE_INVITE_READER | (number & 6)));
    } else if (step == CLOSES && link) {
        relay_closed(n, link);
        close_link(NULL, link);
    } else if (step == TICKS) {
        at.now_ns += number * INT64_C(20000000);
        at.is_full = number % 8 == 7;
        relay_tick(n);
    } else if (step == READS && !n->is_top) {
        relay_ask(n, ++at.asked);
    } else if (step == COPIED && n->stream == RELAY_COPIES) {
        at.last = n->astray || LAST + number > at.last ? LAST + number : at.last;
        relay_installed(n, LAST + number);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct clock_source clock = {now_ns, now_ns, NULL};

    if (size == 0)
        return 0;
    log_set_level(LOG_LEVEL_ERROR);
    clock_set(&clock);
    memset(&at, 0, sizeof at);
    at.now_ns = INT64_C(1) << 40;
    at.last = LAST;
    at.node =
        (struct relay){.host = &host, .id = 9, .is_top = data[0] & 1, .places = 1, .spare = 1};
    if (at.node.is_top)
        relay_tell(&at.node, &(struct relay_news){.leader = 1, .term = 1, .upto = LAST});
    else
        relay_start(&at.node, LAST, 1, &(struct relay_peer){.id = 0});
    for (size_t i = 1; i + 3 <= size && i + 3 + data[i + 1] <= size; i += 3 + data[i + 1]) {
        if (data[i] % STEPS < CALLS)
            hear(link_of(data[i] % STEPS), data + i + 3, data[i + 1], data[i + 2]);
        else
            happen(data[i] % STEPS, data[i + 2]);
        must(at.node.n_seated <= at.node.n_children && at.node.n_children <= CHILDREN);
    }
    relay_fini(&at.node);
    must(at.links == 0);
    return 0;
}

/* ---- Seeds ---- */

static size_t put(uint8_t *out, enum step step, const Qfs__PeerMessage *m, uint8_t number)
{
    out[0] = (uint8_t)step;
    out[1] = m ? (uint8_t)qfs__peer_message__pack(m, out + 3) : 0;
    out[2] = number;
    return 3u + out[1];
}

#define BODY(type, name, ...) \
    (&(Qfs__##type){PROTOBUF_C_MESSAGE_INIT(&qfs__##name##__descriptor), __VA_ARGS__})
#define SAY(step, KIND, type, name, len, ...) \
    (n += put(out + n, step, MESSAGE(KIND, name, BODY(type, name, __VA_ARGS__)), len))

/* A reader is referred, finds a parent and gets a child. Then one thing happens for each seed. */
size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    static char there[] = "there:7400", *addresses[] = {there};
    static uint32_t way[] = {1, 5}, path[] = {20}, lens[] = {3, 4};
    static uint64_t indexes[] = {11, 13};
    size_t n = 1;

    (void)max;
    out[0] = i == 0;
    SAY(CANDIDATE, REFERRAL, Referral, referral, 0, .n_id = 1, .id = way + 1, .n_address = 1,
        .address = addresses);
    SAY(CANDIDATE, BEAT, Beat, beat, 0, .n_way = 1 + i % 2, .way = way, .rooted = true, .leader = 2,
        .upto = LAST, .above = there, .advises = i == 7);
    n += put(out + n, CALLS, NULL, 0);
    SAY(CHILD, SEEK, Seek, seek, 0, .last = 5, .address = there,
        .report = BODY(Report, report, .fed = 1, .depth = 1));
    SAY(CHILD, FOLLOW, Follow, follow, 0, .last = 5, .crc = i == 1);
    SAY(CHILD, BARRIER_ASK, BarrierAsk, barrier_ask, 0, .id = 1);
    SAY(CHILD, MAIL, Mail, mail, 2, .n_path = 1, .path = way);
    SAY(CHILD, REPORT, Report, report, 0, .fed = 2, .depth = 2, .free = 1);
    n += put(out + n, READS, NULL, 0);
    SAY(PARENT, ENTRIES, Entries, entries, 7, .after = LAST, .upto = 14, .n_index = 2,
        .index = indexes, .n_term = 2, .term = indexes, .n_len = 2, .len = lens);
    SAY(PARENT, BARRIER_ANSWER, BarrierAnswer, barrier_answer, 0, .id = 2,
        .index = i == 2 ? 4 : 14);
    SAY(PARENT, MAIL, Mail, mail, 2, .n_path = i % 2, .path = path, .down = true);
    SAY(PARENT, STATUS_POLL, StatusPoll, status_poll, 0, .member = 1, .number = 1);
    if (i == 3 || i == 4)
        SAY(PARENT, UNFIT, Unfit, unfit, 0, .needed = 20, .astray = true);
    if (i == 5)
        n += put(out + n, CLOSES, NULL, PARENT);
    n += put(out + n, TICKS, NULL, i == 6 ? 100 : 5);
    SAY(CANDIDATE, BEAT, Beat, beat, 0, .n_way = 1, .way = way, .rooted = true, .leader = 2);
    n += put(out + n, COPIED, NULL, 20);
    return i < 8 ? n : 0;
}
