/* The file .quorum/readers, and what a reader refuses because only a member can do it.
 *
 * Opening the file for reading makes a roll call: all readers are asked how they are. The OPEN
 * waits for that, and the loop does not. A stat asks nobody, so it tells the size 0. */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/control/tree.h"
#include "fs/common/settings/kind.h"
#include "fs/mount/wait/pending.h"
#include "store/base/text.h"

int control__members_only(struct fs *fs, struct buf *why)
{
    if (!replica_is_reader(fs->replica))
        return 0;
    buf_printf(why, "this machine is a reader: do this on a member");
    return QE_PERM;
}

/* ---- The roll call ---- */

enum roll_file { ROLL_READERS, ROLL_FOLLOWERS, ROLL_PARTS };

struct call {
    enum roll_file file;
    struct replica_roll roll;
    struct pending *pending;
    fuse_ino_t node;
    struct fuse_file_info fi;
};

/* Another machine has chosen the text, and it has to stay one field of the line. */
static const char *as_field(char *text)
{
    return *text ? text_mask_string(text, TEXT_WORD) : "-";
}

static int append_reader(struct buf *out, struct replica_presence *p)
{
    int err = buf_printf(out, "%" PRIu32 " %s %s ", p->id, as_field(p->name), kind_text(p->kind));

    if (err || !p->present)
        return err ? err : buf_printf(out, "away - - - -\n");
    err =
        buf_printf(out, "%s %" PRIu32 " %" PRIu32 " %" PRIu64 " %s", *p->warning ? "warning" : "ok",
                   p->parent, p->depth, p->lag, as_field(p->release));
    return err ? err : control__append_line(out, *p->warning ? " " : "", p->warning);
}

int control__print_roll(struct replica_roll *roll, struct buf *out)
{
    int err = 0;

    for (size_t i = 0; !err && i < roll->n; i++)
        err = append_reader(out, &roll->list[i]);
    return err;
}

static void call_settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                        void *data)
{
    struct call *call = data;
    struct buf text = {0};

    (void)rev, (void)ino;
    if (call->file == ROLL_FOLLOWERS && req && !err && call->roll.is_cut)
        err = QE_FBIG; /* a follower that refuses may be among those that are missing */
    else if (call->file == ROLL_FOLLOWERS)
        buf_move(&text, &call->roll.reports);
    else if (req && !err)
        err = call->file == ROLL_PARTS ? control__print_parts(fs, &call->roll, &text)
                                       : control__print_roll(&call->roll, &text);
    buf_fini(&call->roll.reports);
    buf_fini(&call->roll.uses);
    if (req && !err) {
        control__reply_text(req, call->node, &call->fi, &text);
    } else {
        buf_fini(&text);
        if (req)
            fuse_reply_err(req, fs_errno(err));
    }
    free(call->roll.list);
    free(call);
}

/* On a thread of replica. */
static void call_answered(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    const struct call *call = request->data;

    pending_finish(call->pending, err, rev, ino);
}

static void open_roll(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi,
                      enum roll_file file)
{
    static const char *const names[] = {"readers", "followers", "parts"};
    struct fs *fs = fs_of(req);
    struct buf why = {0};
    struct pending *pending;
    struct call *call = NULL;
    int err = fs->stage >= FS_STOPPING ? QE_SHUTDOWN : control__members_only(fs, &why);

    if (why.len)
        control__failed(fs, fuse_req_ctx(req)->uid, names[file], buf_cstr(&why));
    buf_fini(&why);
    if (!err)
        call = malloc(sizeof *call);
    if (!call) {
        fuse_reply_err(req, fs_errno(err ? err : QE_NOMEM));
        return;
    }
    *call = (struct call){.roll.req = {.data = call, .cb = call_answered}, .node = node, .fi = *fi};
    call->file = file;
    call->roll.wants_reports = file != ROLL_READERS;
    pending =
        pending_wait(fs, &(struct pending_call){.req = req, .settle = call_settle, .data = call});
    if (!pending)
        return;
    call->pending = pending;
    replica_roll_call(fs->replica, &call->roll);
}

void control__open_readers(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    open_roll(req, node, fi, ROLL_READERS);
}

void control__open_followers(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    open_roll(req, node, fi, ROLL_FOLLOWERS);
}

void control__open_parts(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    open_roll(req, node, fi, ROLL_PARTS);
}

/* ---- readers-seen ---- */

static int append_sighting(void *out, const struct replica_sighting *s)
{
    return buf_printf(out, "%" PRIu32 " %" PRId64 " %" PRId64 " %" PRIu32 "\n", s->id, s->seen_s,
                      s->away_s, s->forget_after_s);
}

int control__read_readers_seen(struct fs *fs, const char *child, struct buf *out)
{
    (void)child;
    return replica_sightings(fs->replica, append_sighting, out);
}

/* ---- Removing ---- */

int control__command_readers(struct fs *fs, const char *child, const char *line,
                             struct control_command *cmd, struct buf *why)
{
    static const char verb[] = "remove ";
    const char *number = strncmp(line, verb, strlen(verb)) ? "" : line + strlen(verb);
    char *end;
    const unsigned long long id = strtoull(number, &end, 10);
    struct store_glance g;

    (void)child;
    if (!isdigit((unsigned char)*number) || *end || id < 1 || id > STORE_MEMBER_ID_MAX) {
        buf_printf(why, "bad line \"%.40s\": allowed is remove ID", line);
        return QE_INVAL;
    }
    if (cmd->op.kind) {
        buf_printf(why, "one write removes one reader: write each line by itself");
        return QE_INVAL;
    }
    /* Below that level, a member of an older release would stop at the command. */
    replica_glance(fs->replica, &g);
    if (g.level < STORE_FLEET_LEVEL) {
        buf_printf(why, "there is no reader %llu", id);
        return QE_NOENT;
    }
    cmd->op = (struct store_op){.kind = STORE_OP_FLEET, .flags = STORE_FLEET_REMOVE, .ino = id};
    return 0;
}
