/* Mail: messages between a reader and a member, which pass the nodes between them. On the way up
 * each node adds the child that it came from to the path. The answer goes back along that path. So
 * a node remembers nothing, and a leaf can speak only for itself. Any mail may be lost. */
#include <string.h>

#include <utlist.h>

#include "replica/relay/parts.h"

enum { QUEUE_BYTES = 32 << 20 }; /* wait on a connection; then mail for it is dropped */

static bool post(struct relay *n, struct relay_link *link, Qfs__Mail mail, const void *payload,
                 size_t len)
{
    if (!link || n->host->queued(n->data, link) > QUEUE_BYTES)
        return false;
    n->host->send(n->data, link, MESSAGE(MAIL, mail, &mail), payload, len);
    return true;
}

bool relay_mail_up(struct relay *n, const Qfs__Mail *mail, const void *payload, size_t len)
{
    return post(n, n->parent.link, *mail, payload, len);
}

void relay__mail_of_child(struct relay *n, const struct relay_child *c, const Qfs__Mail *mail,
                          const uint8_t *payload, size_t len)
{
    uint32_t path[RELAY_WAY_MAX];
    Qfs__Mail up = *mail;

    if (mail->down || mail->n_path >= RELAY_WAY_MAX ||
        (mail->n_path && c->kind & STORE_INVITE_LEAF))
        return;
    if (mail->n_path)
        memcpy(path, mail->path, mail->n_path * sizeof *path);
    path[up.n_path++] = c->peer.id;
    up.path = path;
    if (n->is_top)
        n->host->mail(n->data, &up, payload, len);
    else
        (void)relay_mail_up(n, &up, payload, len);
}

/* A child may be in the list twice: it has connected anew, or a copy of its directory runs, too.
 * Either may be the one that waits for this. */
void relay_mail_down(struct relay *n, const Qfs__Mail *mail, const void *payload, size_t len)
{
    const struct relay_child *c;
    Qfs__Mail down = *mail;

    if (mail->n_path == 0) {
        if (!n->is_top)
            n->host->mail(n->data, mail, payload, len);
        return;
    }
    down.n_path--;
    DL_FOREACH(n->children, c)
        if (c->seated && c->peer.id == mail->path[down.n_path])
            (void)post(n, c->link, down, payload, len);
}

void relay_status_poll(struct relay *n, const Qfs__StatusPoll *call)
{
    Qfs__StatusPoll copy = *call;
    const struct relay_child *c;

    DL_FOREACH(n->children, c)
        if (c->seated)
            relay__send(n, c->link, MESSAGE(STATUS_POLL, status_poll, &copy));
}
