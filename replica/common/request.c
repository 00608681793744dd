/* request: lists of callers' requests. They are those of utlist.h, linked by priv.prev and priv.next. */
#include "replica/common/request.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include <utlist.h>

#include "store/base/clock.h"

void request_begin(struct replica_request *req, int timeout_ms)
{
    memset(&req->priv, 0, sizeof req->priv);
    req->priv.submitted_ns = clock_boottime_ns();
    if (timeout_ms > 0)
        req->priv.deadline_ns = req->priv.submitted_ns + timeout_ms * INT64_C(1000000);
}

bool request_is_late(const struct replica_request *req, int64_t now_ns)
{
    return req->priv.deadline_ns != 0 && req->priv.deadline_ns <= now_ns;
}

struct replica_asker request_asker(const struct store_author *by)
{
    const char *user = by ? by->name[STORE_AUTHOR_USER] : NULL, *login = by ? by->name[STORE_AUTHOR_LOGIN] : NULL;
    struct replica_asker asker;

    snprintf(asker.user, sizeof asker.user, "%s", user ? user : "");
    snprintf(asker.login, sizeof asker.login, "%s", login ? login : "");
    return asker;
}

struct store_author request_author(const struct replica_asker *asker)
{
    return (struct store_author){.name = {[STORE_AUTHOR_USER] = asker->user, [STORE_AUTHOR_LOGIN] = asker->login}};
}

void request_push(struct request_list *l, struct replica_request *req)
{
    assert(!req->priv.prev && !req->priv.next); /* in no list */
    DL_APPEND2(l->head, req, priv.prev, priv.next);
}

void request_push_front(struct request_list *l, struct replica_request *req)
{
    DL_PREPEND2(l->head, req, priv.prev, priv.next);
}

void request_unlink(struct request_list *l, struct replica_request *req)
{
    DL_DELETE2(l->head, req, priv.prev, priv.next);
    req->priv.prev = req->priv.next = NULL;
}

struct replica_request *request_pop(struct request_list *l)
{
    struct replica_request *req = l->head;

    if (req)
        request_unlink(l, req);
    return req;
}

void request_join(struct request_list *to, struct request_list *from)
{
    DL_CONCAT2(to->head, from->head, priv.prev, priv.next);
    from->head = NULL;
}

void request_take_late(struct request_list *from, int64_t now_ns, struct request_list *late)
{
    for (struct replica_request *req = from->head, *next; req; req = next) {
        next = req->priv.next;
        if (!request_is_late(req, now_ns))
            continue;
        request_unlink(from, req);
        request_push(late, req);
    }
}

void request_answer_all(struct request_list *l, int err)
{
    struct replica_request *req;

    while ((req = request_pop(l)) != NULL)
        req->cb(req, err, 0, 0);
}
