/* The memory of messages. The network borrows what a message points to until it is sent. */
#include <string.h>

#include "replica/guard/guard_internal.h"

struct outgoing {
    struct raft_io_send req;
    struct guard_marker marker;
    unsigned n;
    struct raft_entry entries[];
};

static void sent_cb(struct raft_io_send *req, int status)
{
    struct outgoing *out = (struct outgoing *)req;

    (void)status; /* Raft repeats what is lost */
    entries_release(out->entries, out->n);
    raft_configuration_close(&out->marker.at.configuration);
    raft_free(out);
}

static int add_marker(const struct guard *g, struct guard_marker *copy,
                      struct raft_install_snapshot *m)
{
    const int rv = guard__copy_metadata(g, &copy->at);

    memcpy(copy->data, g->marker.data, sizeof copy->data);
    m->last_index = copy->at.index;
    m->last_term = copy->at.term;
    m->conf = copy->at.configuration;
    m->conf_index = copy->at.configuration_index;
    m->data = (struct raft_buffer){copy->data, sizeof copy->data};
    return rv;
}

bool guard__send(struct guard *g, struct raft_message m)
{
    const unsigned n = m.type == RAFT_APPEND_ENTRIES ? m.append_entries.n_entries : 0;
    struct outgoing *out;
    int rv = 0;

    if (has_stopped(g) || m.server_id == 0) /* an answer to a leader that we have forgotten */
        return false;
    out = raft_calloc(1, sizeof *out + n * sizeof *out->entries);
    if (!out)
        return false;
    if (m.type == RAFT_APPEND_ENTRIES) {
        entries_acquire(&g->log, m.append_entries.prev_log_index + 1, n, out->entries);
        out->n = n;
        m.append_entries.entries = out->entries;
    } else if (m.type == RAFT_INSTALL_SNAPSHOT) {
        rv = add_marker(g, &out->marker, &m.install_snapshot);
    }
    if (!rv)
        rv = g->io->send(g->io, &out->req, &m, sent_cb);
    if (rv)
        sent_cb(&out->req, rv);
    return rv == 0;
}

void guard_free_message(struct raft_message *m)
{
    if (m->type == RAFT_APPEND_ENTRIES && m->append_entries.n_entries > 0) {
        raft_free(m->append_entries.entries[0].batch);
        raft_free(m->append_entries.entries);
        m->append_entries.entries = NULL;
        m->append_entries.n_entries = 0;
    } else if (m->type == RAFT_INSTALL_SNAPSHOT) {
        raft_configuration_close(&m->install_snapshot.conf);
        raft_free(m->install_snapshot.data.base);
    }
}
