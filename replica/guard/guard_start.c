/* Loads the log, checks that it belongs to this cluster and its database, and starts libraft. */
#include <inttypes.h>
#include <limits.h>
#include <string.h>

#include "replica/dir/dir.h"
#include "replica/guard/guard_internal.h"
#include "store/base/failpoint.h"

#define TERM_MAX (UINT64_C(1) << 62) /* SQLite's integers are signed, so a higher one is damage */

/* ---- Loading ---- */

/* Takes `s`. */
static int load_marker(struct guard *g, struct raft_snapshot *s)
{
    struct marker m;
    bool is_sound;

    invariant(s->n_bufs == 1 && s->bufs[0].len == sizeof g->marker.data);
    g->marker.at = (struct raft_snapshot_metadata){s->index, s->term, s->configuration,
                                                   s->configuration_index};
    memcpy(g->marker.data, s->bufs[0].base, sizeof g->marker.data);
    is_sound = !marker_decode(g->marker.data, sizeof g->marker.data, &m) && m.index == s->index &&
               m.term == s->term;
    raft_free(s->bufs[0].base);
    raft_free(s->bufs);
    raft_free(s);
    if (is_sound)
        return 0;
    buf_printf(&g->why, "the snapshot at index %llu in \"raft\" is damaged; " DIR_REMEDY,
               g->marker.at.index);
    return RAFT_CORRUPT;
}

/* A crash during an install may leave the new marker beside the old log. libraft would believe the
 * log. Old entries behind the marker are in no leader's log, and are replaced as usual. */
static void drop_entries_of_other_history(struct guard *g)
{
    const struct raft_entry *e = guard_entry_at(g, g->marker.at.index);

    if (e && e->term != g->marker.at.term)
        entries_drop_upto(&g->log, g->marker.at.index);
}

static int load(struct guard *g)
{
    struct raft_snapshot *snapshot;
    struct raft_entry *entries;
    raft_index first;
    size_t n;
    int rv = g->io->load(g->io, &g->stored_term, &g->stored_vote, &snapshot, &first, &entries, &n);

    if (rv)
        return rv;
    if (snapshot)
        rv = load_marker(g, snapshot);
    entries_reset(&g->log, first - 1);
    for (size_t i = 0; i < n; i++) {
        g->log_bytes += entries[i].buf.len;
        if (rv)
            raft_free(entries[i].buf.base);
        else
            rv = entries_append(&g->log, &entries[i], 1, entries[i].buf.base);
    }
    raft_free(entries);
    drop_entries_of_other_history(g);
    return rv;
}

/* ---- Checks ---- */

/* A marker says that the database has all up to it for good, and the entries below may be gone. */
static int check_beginning(struct guard *g)
{
    const bool begins_well = g->log.n ? g->log.list[0].type == RAFT_CHANGE : g->may_be_empty;

    if (!g->marker.at.index && !begins_well) {
        buf_printf(&g->why,
                   "the log in \"raft\" does not begin with a list of members; " DIR_REMEDY);
        return RAFT_CORRUPT;
    }
    if (g->store.applied >= g->marker.at.index || g->awaits_store)
        return 0;
    buf_printf(&g->why,
               "the database is at log index %" PRIu64
               ", but the log in \"raft\" begins after %llu: the database is older than the log "
               "and what lies between is lost; " DIR_REMEDY,
               g->store.applied, g->marker.at.index);
    return RAFT_CORRUPT;
}

/* A command must have our cluster's id and an intact checksum. */
static int check_commands(struct guard *g)
{
    for (uint64_t i = g->log.offset + 1; i <= entries_last(&g->log); i++) {
        const struct raft_entry *e = guard_entry_at(g, i);
        int err = 0;

        if (e->type == RAFT_COMMAND)
            err = store_entry_check(e->buf.base, e->buf.len, g->cluster_id, NULL);
        if (!err)
            continue;
        buf_printf(&g->why, "entry %" PRIu64 " of the log in \"raft\" %s; " DIR_REMEDY, i,
                   err == QE_FORMAT ? "was written by a newer version or another cluster"
                                    : "is damaged");
        return RAFT_CORRUPT;
    }
    return 0;
}

/* The log must hold all that the database has applied. Otherwise its end was lost or its indexes
 * have shifted, and new commands would be skipped or applied twice. */
static int compare_with_store(struct guard *g)
{
    const struct store_position *pos = &g->store;
    const struct raft_entry *e = guard_entry_at(g, pos->applied);
    uint32_t crc;

    if (pos->installed_at != 0 && pos->installed_at == pos->applied)
        return 0; /* this database came from another member, ahead of our own log */
    if (entries_last(&g->log) < pos->applied) {
        buf_printf(&g->why,
                   "the log in \"raft\" ends at index %" PRIu64 ", but the database has applied "
                   "%" PRIu64 ": the end of the log is lost; " DIR_REMEDY_COPY,
                   entries_last(&g->log), pos->applied);
        return RAFT_CORRUPT;
    }
    if (!e) /* nothing is applied, or the marker covers it */
        return 0;
    if (store_position_is(pos, e->term, e->type == RAFT_COMMAND ? e->buf.base : NULL, e->buf.len,
                          &crc))
        return 0;
    buf_printf(&g->why,
               "entry %" PRIu64 " of the log in \"raft\" is not the one that the database has "
               "applied (term %llu, crc %08" PRIx32 "; applied: term %" PRIu64 ", crc %08" PRIx32
               "): they do not belong together; " DIR_REMEDY_COPY,
               pos->applied, e->term, crc, pos->term, pos->crc);
    return RAFT_CORRUPT;
}

/* metadata1 and metadata2 have no checksum. A term below one that was used would use it twice. */
static int check_term(struct guard *g)
{
    const uint64_t last = entries_last(&g->log);
    uint64_t used = guard_term_of(g, last);

    /* A database that is ahead of the log is a copy, perhaps of a term that we have not heard of.
     */
    if (g->store.term > used && g->store.applied <= last)
        used = g->store.term;
    if (g->stored_term >= used && g->stored_term < TERM_MAX)
        return 0;
    buf_printf(&g->why,
               "\"raft/metadata1\" and \"raft/metadata2\" say term %llu, but term %" PRIu64
               " is in use: one of them is damaged; " DIR_REMEDY,
               g->stored_term, used);
    return RAFT_CORRUPT;
}

/* ---- Starting ---- */

/* libraft lets a sole voter lead at once, and in the term that it had. An entry that a crash has
 * lost would then share index and term with a new one. And if this directory is an old copy, new
 * entries would hide that from the standbys, so those are asked first. */
static int prepare_sole_voter(struct guard *g)
{
    struct raft_configuration conf;
    raft_index index;
    bool is_sole;
    int rv = guard__configuration_at(g, entries_last(&g->log), &conf, &index);

    if (rv)
        return rv;
    is_sole = guard__is_sole_voter(&conf, g->raft->id);
    g->defers_lead =
        is_sole && conf.n > 1 && g->hooks.abstains && !FAILPOINT("replica.sole.unasked");
    raft_configuration_close(&conf);
    if (!is_sole || !rule(g, GUARD_NEW_TERM))
        return 0;
    rv = guard__write_vote(g, g->stored_term + 1, 0);
    if (rv)
        buf_printf(&g->why, "cannot write the term to \"raft\": %s",
                   g->io->errmsg[0] ? g->io->errmsg : raft_strerror(rv));
    return rv;
}

/* If its start fails, libraft frees the list of entries and their batch. So it gets a list of its
 * own, with a batch that holds nothing. */
static int copy_entries(const struct guard *g, struct raft_entry **out)
{
    void *batch = raft_malloc(1);

    *out = batch ? raft_calloc(g->log.n, sizeof **out) : NULL;
    if (!*out) {
        raft_free(batch);
        return RAFT_NOMEM;
    }
    for (size_t i = 0; i < g->log.n; i++) {
        (*out)[i] = g->log.list[i];
        (*out)[i].batch = batch;
    }
    return 0;
}

static int start_libraft(struct guard *g)
{
    const raft_id id = g->raft->id;
    struct raft_snapshot_metadata metadata;
    struct raft_event event = {.type = RAFT_START};
    int rv = guard__copy_metadata(g, &metadata);

    if (!rv && g->log.n)
        rv = copy_entries(g, &event.start.entries);
    if (rv) {
        raft_configuration_close(&metadata.configuration);
        return rv;
    }
    event.start.term = g->stored_term;
    event.start.voted_for = g->stored_vote;
    event.start.metadata = metadata.index ? &metadata : NULL;
    event.start.start_index = g->log.offset + 1;
    event.start.n_entries = (unsigned)g->log.n;
    if (g->defers_lead)
        g->raft->id = ULLONG_MAX; /* which is no voter, so it stays a follower */
    rv = guard__step(g, event);
    g->raft->id = id;
    if (!rv && event.start.entries) {
        raft_free(event.start.entries[0].batch);
        raft_free(event.start.entries);
    }
    return rv;
}

int guard_start(struct guard *g, unsigned election_ms, unsigned heartbeat_ms)
{
    static int (*const steps[])(struct guard *) = {
        load,       check_beginning,    check_commands, compare_with_store,
        check_term, prepare_sole_voter, start_libraft};
    int rv = 0;

    raft_set_election_timeout(g->raft, election_ms);
    raft_set_heartbeat_timeout(g->raft, heartbeat_ms);
    for (size_t i = 0; i < sizeof steps / sizeof *steps && !rv; i++)
        rv = steps[i](g);
    if (!rv)
        rv = g->io->start(g->io, heartbeat_ms, guard__tick_cb, guard__receive_cb);
    if (rv)
        return rv;
    g->applied = g->marker.at.index;
    guard__elect_start(g);
    guard__apply(g);
    return 0;
}

int guard_init(struct guard *g, struct raft *raft, struct raft_io *io, raft_id id,
               const struct guard_hooks *hooks)
{
    int rv = raft_init(raft, NULL, NULL, id, "");

    if (rv)
        return rv;
    g->raft = raft;
    g->io = io;
    g->hooks = *hooks;
    if (g->message_entries == 0)
        g->message_entries = GUARD_MESSAGE_ENTRIES;
    io->data = g;
    rv = io->init(io, id, "");
    if (rv)
        return rv;
    raft_seed(raft, (unsigned)io->random(io, 0, INT_MAX));
    raft_set_pre_vote(raft, true); /* a member that returns must not depose the leader */
    raft_set_max_inflight_entries(raft, UINT_MAX); /* guard__leader_send bounds each message */
    return 0;
}

/* ---- Closing ---- */

static void closed_cb(struct raft_io *io)
{
    (void)io; /* the owner waits for the end of its loop */
}

void guard_close(struct guard *g)
{
    g->closing = true;
    guard__apply(g); /* which now only ends the requests */
    g->io->close(g->io, closed_cb);
}

void guard_fini(struct guard *g)
{
    invariant(!g->writes);
    if (g->raft && !g->failed) /* after an error it may point to memory that it has freed */
        raft_close(g->raft, NULL);
    guard_install_drop(g);
    entries_reset(&g->log, 0);
    raft_configuration_close(&g->marker.at.configuration);
    buf_fini(&g->why);
}
