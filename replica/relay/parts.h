/* What the files of this folder share. */
#ifndef QFS_REPLICA_RELAY_PARTS_H
#define QFS_REPLICA_RELAY_PARTS_H

#include "replica/net/message.h"
#include "replica/relay/relay.h"
#include "store/base/clock.h"

static inline int64_t relay__now_ms(void)
{
    return clock_boottime_ns() / 1000000;
}

static inline bool relay__rule(const struct relay *n, enum relay_rule rule)
{
    return !(n->off & rule);
}

static inline void relay__send(struct relay *n, struct relay_link *link, const Qfs__PeerMessage *m)
{
    n->host->send(n->data, link, m, NULL, 0);
}

/* relay.c */
unsigned relay__random(struct relay *n, unsigned below);
void relay__take_peer(struct relay_peer *out, uint32_t id, const char *address);

/* children.c */
struct relay_child *relay__child(const struct relay *n, const struct relay_link *link);
void relay__drop_child(struct relay *n, struct relay_child *c);
void relay__drop_children(struct relay *n); /* and closes their connections */
void relay__seek(struct relay *n, struct relay_child *c, const Qfs__Seek *seek);
void relay__take_report(struct relay_child *c, const Qfs__Report *report);
void relay__make_report(const struct relay *n, Qfs__Report *out);
void relay__beat(struct relay *n);
void relay__children_tick(struct relay *n, int64_t now_ms);

/* stream.c */
/* Compares a new child's last entry with ours, once. False: this node lacks that index still. */
bool relay__compare(struct relay *n, struct relay_child *c);
void relay__take_follow(struct relay *n, struct relay_child *c, const Qfs__Follow *follow);
void relay__take_entries(struct relay *n, const Qfs__Entries *m, const uint8_t *payload,
                         size_t len);
void relay__take_unfit(struct relay *n, const Qfs__Unfit *unfit);
void relay__stream_resume(struct relay *n); /* with a new parent */
void relay__stream_tick(struct relay *n);

/* parent.c */
void relay__adopt(struct relay *n, struct relay_link *link, const struct relay_peer *peer,
                  const Qfs__Beat *beat);
void relay__take_beat(struct relay *n, const Qfs__Beat *beat);
void relay__lose_parent(struct relay *n); /* the connection is closed already */
void relay__leave_parent(struct relay *n, const char *why);
bool relay__parent_speaks(const struct relay *n);
bool relay__is_on_way(const struct relay *n, uint32_t id);
void relay__note_progress(struct relay *n);
void relay__parent_tick(struct relay *n, int64_t now_ms);

/* search.c */
void relay__search(struct relay *n); /* begins, goes on or ends, as things are now */
void relay__search_message(struct relay *n, const Qfs__PeerMessage *m);
void relay__search_failed(struct relay *n); /* the connection is closed already */
void relay__search_end(struct relay *n);

/* questions.c */
void relay__questions_send(struct relay *n);
void relay__answer_child(struct relay *n, struct relay_child *c); /* if its answer may leave */
void relay__take_answer(struct relay *n, const Qfs__BarrierAnswer *answer);
int64_t relay__questions_age_ms(const struct relay *n, int64_t now_ms);

/* mail.c */
void relay__mail_of_child(struct relay *n, const struct relay_child *c, const Qfs__Mail *mail,
                          const uint8_t *payload, size_t len);

#endif
