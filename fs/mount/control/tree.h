/* The table of .quorum (table.c), and what the files of fs/mount/control share. Private to fs/mount/control.
 *
 * Each name in .quorum is a row of the table. There are three kinds:
 *   - a file: the row has functions that make its content, and take lines that are written to it
 *   - a directory of files (config/): `child` gives their names, and the row's functions serve them
 *   - the root of another view: that view serves it and all below it (views.h)
 *
 * Node numbers in FS_VIEW_CONTROL: .quorum is 1; row i is i + 2; child j of row i is
 * (i + 2) << 16 | (j + 1). Rows and children are fixed while the program runs, so no table of nodes
 * is needed.
 *
 * FUSE loop only, but for what socket.c calls. */
#ifndef QFS_FS_CONTROL_TREE_H
#define QFS_FS_CONTROL_TREE_H

#include "fs/mount/control/control.h"
#include "fs/mount/control/views.h"
#include "store/base/buf.h"

/* What one write(2) asks for: an operation of the store, or a change of the cluster's members. All
 * lines of the write are taken into the same struct, one after the other, so that they take effect
 * together or not at all. */
struct control_command {
    struct store_op op; /* kind 0: none; may point into `hold` */
    struct buf hold;    /* memory for op */
    struct store_edit edits[2];       /* for op */
    struct store_condition condition; /* of the command; kind 0: none */
    bool is_report;     /* `hold` is the report of a follower, and there is nothing else */
    enum replica_change_kind change; /* 0: none */
    uint32_t member;    /* of the change */
    int to;             /* of the change: a role, or the level */
};

struct control_row {
    const char *name;
    mode_t mode; /* with the S_IFMT bits */
    /* Appends the content. 0 or QE_*. */
    int (*read)(struct fs *fs, const char *child, struct buf *out);
    /* The same for a file that shows each user something else; `read` is NULL then. */
    int (*read_own)(struct fs *fs, uid_t uid, struct buf *out);
    /* For a file whose content has to be waited for: replies to an OPEN for reading. `read` is NULL then. */
    void (*open)(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
    /* Takes one written line, without its newline, into cmd, which has the lines before it. 0, or
     * QE_* with a sentence for the log in `why`. NULL: the file is read-only. */
    int (*command)(struct fs *fs, const char *child, const char *line, struct control_command *cmd, struct buf *why);
    /* The name and mode of child i; NULL after the last. The function is NULL if the row is a
     * file. */
    const char *(*child)(size_t i, mode_t *mode);
    bool newest;       /* open(2) for reading waits for all that was committed before */
    bool members_only; /* a reader refuses writes to it */
    bool without_mount; /* socket.c serves it, too: its functions use only opt, replica, reader, member and started_ns of `fs` */
    enum fs_view view; /* the view whose root the row is; the functions are NULL. 0: none */
};

/* ---- table.c ---- */

const struct control_row *control__rows(size_t *n);
struct control_ref { /* what a node of FS_VIEW_CONTROL is */
    const struct control_row *row; /* NULL: the root */
    const char *child;             /* NULL: the row itself */
    mode_t mode;
};
bool control__ref(fuse_ino_t node, struct control_ref *out); /* false: there is no such node */
/* The row that is the root of a view. NULL: there is none. */
const struct control_row *control__row_of_view(enum fs_view view);
/* The node of a name in a directory of the table. 0: there is none. */
fuse_ino_t control__find(fuse_ino_t dir, const char *name);
/* The node and name of entry i of a directory of the table. 0 after the last. */
fuse_ino_t control__entry(fuse_ino_t dir, size_t i, const char **name);

/* ---- status.c ---- */

struct control_facts { /* what `status` and `metrics` tell of this member */
    struct replica_status status;
    struct store_glance glance;
    struct replica_fleet fleet;
    bool is_reader, has_session;
    char cluster[2 * STORE_CLUSTER_ID_SIZE + 1];
    int64_t uptime_s;
    int64_t history_since_s; /* Unix time of the oldest change that is kept; 0: there is none */
    pid_t keeper;
    uint64_t failed_commits, dropped_writes, lock_repairs, old_reads;
    int next_level; /* to which the cluster could be raised now; 0: none */
    int may_fail;   /* how many more voters; -1: there is no majority, or this is a reader */
    const char *reads; /* how they are answered now */
};
void control__facts(struct fs *fs, struct control_facts *out);

/* ---- The functions of rows ---- */

int control__read_readme(struct fs *fs, const char *child, struct buf *out);
int control__read_revision(struct fs *fs, const char *child, struct buf *out);
int control__read_status(struct fs *fs, const char *child, struct buf *out);
int control__read_status_json(struct fs *fs, const char *child, struct buf *out);
int control__read_metrics(struct fs *fs, const char *child, struct buf *out);
int control__read_health(struct fs *fs, const char *child, struct buf *out);
int control__read_hash(struct fs *fs, const char *child, struct buf *out);
const char *control__config_child(size_t i, mode_t *mode);
int control__read_config(struct fs *fs, const char *child, struct buf *out);
int control__command_config(struct fs *fs, const char *child, const char *line, struct control_command *cmd, struct buf *why);
/* level.c: config/level, without its newline */
int control__read_etcd_keys(struct fs *fs, struct buf *out);
int control__command_etcd_keys(struct fs *fs, const char *line, struct control_command *cmd, struct buf *why);
int control__read_level(struct fs *fs, struct buf *out);
int control__command_level(struct fs *fs, const char *line, struct control_command *cmd, struct buf *why);
int control__higher_level(struct fs *fs); /* that the cluster could be raised to now; 0: none */
/* invitations.c: config/closed, without its newline, and `invitations` */
int control__read_closed(struct fs *fs, struct buf *out);
int control__command_closed(struct fs *fs, const char *line, struct control_command *cmd, struct buf *why);
int control__read_invitations(struct fs *fs, const char *child, struct buf *out);
int control__command_invitations(struct fs *fs, const char *child, const char *line, struct control_command *cmd, struct buf *why);
int control__read_leader(struct fs *fs, const char *child, struct buf *out);
int control__command_leader(struct fs *fs, const char *child, const char *line, struct control_command *cmd, struct buf *why);
int control__read_compact(struct fs *fs, const char *child, struct buf *out);
int control__command_compact(struct fs *fs, const char *child, const char *line, struct control_command *cmd, struct buf *why);

/* ---- readers.c ---- */

void control__open_readers(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
int control__read_readers_seen(struct fs *fs, const char *child, struct buf *out);
void control__open_followers(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void control__open_parts(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
int control__command_readers(struct fs *fs, const char *child, const char *line, struct control_command *cmd, struct buf *why);
int control__print_roll(struct replica_roll *roll, struct buf *out); /* appends the content of that file */
/* 0 on a member. On a reader QE_PERM, with a sentence. */
int control__members_only(struct fs *fs, struct buf *why);

/* ---- parts.c ---- */

int control__read_members_line(struct fs *fs, const char *child, struct buf *out);
int control__print_parts(struct fs *fs, struct replica_roll *roll, struct buf *out);
int control__command_parts(struct fs *fs, const char *child, const char *line, struct control_command *cmd, struct buf *why);

/* ---- holders.c ---- */

void control__open_holders(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
int control__read_all_holders(struct fs *fs, struct buf *out); /* as root sees the file; for socket.c */

/* ---- followers.c ---- */

int control__command_followers(struct fs *fs, const char *child, const char *line, struct control_command *cmd, struct buf *why);
void control__series_of_followers(struct fs *fs, struct buf *out);

/* ---- why.c ---- */

/* A write was refused: logs it, and keeps the reason for the file `why`. `file` is the path below
 * .quorum. */
void control__refused(struct fs *fs, uid_t uid, const char *file, const char *reason);
/* The write was accepted, and the cluster refused the command: keeps the reason, and logs
 * nothing. */
void control__failed(struct fs *fs, uid_t uid, const char *file, const char *reason);
/* Appends `head`, `text` and a newline. Users choose parts of the text, so its control characters
 * are written as \xHH: it stays one line, and does nothing to a terminal. */
int control__append_line(struct buf *out, const char *head, const char *text);
int control__read_why(struct fs *fs, uid_t uid, struct buf *out);

/* ---- write.c ---- */

/* Carries out one write(2) to a file of the table, and replies. */
void control__write(fuse_req_t req, const struct control_ref *ref, const char *data, size_t size);
/* The same for a file of another view. */
struct control_lines {
    const char *file; /* its path below .quorum; borrowed during the call, as `data` is */
    void *data;       /* for `line` */
    /* As control_row.command. */
    int (*line)(struct fs *fs, void *data, const char *line, struct control_command *cmd, struct buf *why);
};
void control__write_lines(fuse_req_t req, const struct control_lines *to, const char *data, size_t size);
/* Takes all lines of one write. The last one may lack its newline. */
int control__take_lines(struct fs *fs, const struct control_lines *to, const char *data, size_t size, struct control_command *cmd, struct buf *why);
/* For control_lines.line. `data` is the struct control_ref of a file that can be written. */
int control__row_line(struct fs *fs, void *data, const char *line, struct control_command *cmd, struct buf *why);

/* Functions for control_lines.line, which the fuzzer calls as well. `data`: the bookmark's name; a
 * pointer to the lease's id. */
int control__bookmark_line(struct fs *fs, void *data, const char *line, struct control_command *cmd, struct buf *why);
int control__ttl_line(struct fs *fs, void *data, const char *line, struct control_command *cmd, struct buf *why);

/* ---- control.c: open files that show their content as of open(2) ---- */

struct control_file {
    struct buf content; /* does not change */
    uid_t uid;          /* of the process that opened the file */
    bool writable;
    struct control_file *prev, *next; /* in control.files */
};
/* Counts memory of such files, and of listings, for a user. QE_NOMEM: all users together would have
 * more than 1 GiB, or a user other than root more than is then still free. */
int control__snapshot_add(struct fs *fs, uid_t uid, size_t bytes);
void control__snapshot_drop(struct fs *fs, uid_t uid, size_t bytes);
/* Replies to OPEN with a struct control_file, which takes over the bytes of `content`. The caller
 * sets fi->keep_cache if the file never changes: then the kernel may cache it. */
void control__reply_open(fuse_req_t req, struct fuse_file_info *fi, struct buf *content);
/* The same for a file whose text the member makes up, and that may differ at each open (text.h). */
void control__reply_text(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct buf *content);
/* For views of which some files are such. */
void control__read(fuse_req_t req, size_t size, off_t off, const struct fuse_file_info *fi);
void control__release(fuse_req_t req, const struct fuse_file_info *fi);
/* Replies to READ with a part of `b`. */
void control__reply_bytes(fuse_req_t req, const struct buf *b, size_t size, off_t off);

/* ---- Others ---- */

/* members.c, for socket.c. `path` is below members/; "" is the list of ids. `data` points to such a path. */
int control__read_members_path(struct fs *fs, const char *path, struct buf *out);
int control__members_path_line(struct fs *fs, void *data, const char *line, struct control_command *cmd, struct buf *why);

/* members.c: asks the cluster for a change of its members. `call` gets the result. */
struct pending_call;
void control__change(struct fs *fs, enum replica_change_kind kind, uint32_t id, int to, const struct pending_call *call);

/* rows.c: fills in an entry as those of the table have it: owner and times of the mount, long
 * timeouts, size 0. */
void control__entry_of(struct fs *fs, fuse_ino_t node, mode_t mode, struct fuse_entry_param *e);
void control__free_files(struct fs *fs); /* those that are still open when the mount ends */

#endif
