#include "fs/etcd/keys/aside.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/log.h"

#define BYTES(text) ((struct store_bytes){text, sizeof(text) - 1})

enum {
    DIRS_MAX = 8, /* in the place of one file; the lock /a/lock makes two */
    FOUND_MAX = 1000,
    PAGE_ROWS = 1024,
    TICKS_BETWEEN_SCANS = 30,
    LEASE_DIGITS_MIN = 8, /* a shorter name, like "db" or "1", is hardly the id of a lease */
    LEASE_DIGITS_MAX = 16,
};

struct key_dir { /* a copy of a store_kv_dir */
    uint64_t ino, parent;
    bool replaces_file;
    size_t name_len;
    char name[STORE_NAME_MAX];
};

struct aside {
    int64_t rev; /* at which it was seen */
    uint64_t file;
    struct key_dir dirs[DIRS_MAX]; /* the first has the file's name; parents come first */
    size_t n_dirs;
};

/* ---- Judging one directory, on a worker. What cannot be read stays as it is. ---- */

static int copy_dir(void *data, const struct store_kv_dir *dir)
{
    struct key_dir *out = data;

    if (dir->name.len > sizeof out->name)
        return QE_CORRUPT;
    *out = (struct key_dir){dir->ino, dir->parent, dir->replaces_file, dir->name.len, ""};
    memcpy(out->name, dir->name.data, dir->name.len);
    return 0;
}

static bool find_key_dir(struct store_reader *reader, uint64_t ino, struct key_dir *out)
{
    uint64_t after = ino - 1;

    out->ino = 0;
    return !store_kv_dirs(reader, &after, 1, copy_dir, out) && out->ino == ino;
}

struct inspection {
    struct store_reader *reader;
    struct aside aside;
    size_t listed; /* the index of the directory that is being listed */
    bool has_others;
    bool has_lock;
};

static bool note_entry(void *data, const void *name, size_t len, uint64_t ino)
{
    struct inspection *in = data;
    struct aside *a = &in->aside;

    if (in->listed == 0 && store_ino_kind(ino) == STORE_FILE &&
        !store_bytes_compare((struct store_bytes){name, len}, BYTES(STORE_KV_VALUE)))
        a->file = ino;
    else if (a->n_dirs < DIRS_MAX && find_key_dir(in->reader, ino, &a->dirs[a->n_dirs]))
        a->n_dirs++;
    else
        in->has_others = true;
    return !in->has_others;
}

/* Locks and elections name a key by its lease, in hexadecimal. Most are made by a client's library
 * with plain transactions, so nothing else tells them from other keys. */
static bool is_lease_id(struct store_bytes name)
{
    static const char digits[] = "0123456789abcdef";
    const char *text = name.data;
    const size_t sign = name.len > 0 && *text == '-';

    for (size_t i = sign; i < name.len; i++)
        if (!memchr(digits, text[i], sizeof digits - 1))
            return false;
    return name.len - sign >= LEASE_DIGITS_MIN && name.len - sign <= LEASE_DIGITS_MAX;
}

/* It asks for the events of one revision only. */
static bool note_lock(void *data, const struct store_event *e)
{
    struct inspection *in = data;
    const int64_t at = e->op == STORE_EV_DELETE ? e->rev - 1 : e->rev;
    struct store_attr key;

    for (size_t i = 0; !in->has_lock && i < in->aside.n_dirs; i++)
        in->has_lock = e->parent == in->aside.dirs[i].ino && is_lease_id(e->name) &&
                       !store_getattr(in->reader, at, e->ino, &key) && key.lease;
    return false;
}

/* 0 if that revision has put or deleted the key of a lock in the directories. */
static int find_lock(struct inspection *in, int64_t rev)
{
    int err;

    in->has_lock = false;
    err = store_events(in->reader, rev - 1, note_lock, in);
    return err || in->has_lock ? err : QE_NOENT;
}

/* The file has to be alone. The last key beside it was a lock's, and so was the first one, as far
 * as the history can tell. */
static bool may_come_back(struct inspection *in)
{
    struct aside *a = &in->aside;
    struct store_attr top;
    int64_t last = 0;
    int err;

    for (; in->listed < a->n_dirs; in->listed++) {
        const uint64_t dir = a->dirs[in->listed].ino;
        int64_t rev;

        if (store_list(in->reader, STORE_HEAD, dir, "", 0, note_entry, in) || in->has_others ||
            store_list_rev(in->reader, dir, &rev))
            return false;
        last = rev > last ? rev : last;
    }
    if (!a->file || find_lock(in, last) ||
        store_getattr(in->reader, STORE_HEAD, a->dirs[0].ino, &top))
        return false;
    err = find_lock(in, top.create_rev);
    return !err || err == QE_STALE;
}

/* ---- Finding the directories, on a worker ---- */

/* What one read of the store has found. Its callbacks may not use the same statement again, so the
 * directories are judged afterwards. */
struct page {
    struct aside_sweep *s;
    struct store_reader *reader;
    int64_t rev;
    size_t n_events, n_dirs;
    uint64_t dirs[PAGE_ROWS];
};

static void add_dir(struct page *p, uint64_t ino)
{
    if (p->n_dirs == PAGE_ROWS)
        p->s->needs_scan = true;
    else if (p->n_dirs == 0 || p->dirs[p->n_dirs - 1] != ino)
        p->dirs[p->n_dirs++] = ino;
}

/* Looks for a file that has stepped aside for this directory, or for one above it. */
static void judge_dir(struct page *p, uint64_t ino)
{
    struct inspection in = {.reader = p->reader, .aside = {.rev = p->rev, .n_dirs = 1}};
    struct key_dir *top = &in.aside.dirs[0];
    struct aside_sweep *s = p->s;

    for (int depth = 0; !top->replaces_file; depth++, ino = top->parent)
        if (depth == DIRS_MAX || !find_key_dir(p->reader, ino, top))
            return;
    for (size_t i = 0; i < s->n_found; i++)
        if (s->found[i].dirs[0].ino == top->ino) {
            s->found[i] = s->found[--s->n_found]; /* it may have changed since */
            break;
        }
    if (!may_come_back(&in))
        return;
    if (s->n_found == FOUND_MAX || ARRAY_RESERVE(s->found, s->cap_found, s->n_found + 1))
        s->needs_scan = true;
    else
        s->found[s->n_found++] = in.aside;
}

static void log_move(struct store_reader *reader, const struct store_event *e)
{
    const bool steps_aside = !store_bytes_compare(e->name, BYTES(STORE_KV_VALUE));
    const struct store_bytes name = steps_aside ? e->old_name : e->name;
    const uint64_t dir = steps_aside ? e->old_parent : e->parent;
    struct buf path = {0};

    if (dir != STORE_ROOT_INO && store_path(reader, dir, &path))
        buf_printf(&path, "...");
    log_info("etcd", "revision %" PRId64 ": \"%s/%.*s\" %s", e->rev, buf_cstr(&path), (int)name.len,
             (const char *)name.data,
             steps_aside
                 ? "has become a directory for a key below it; the file is now " STORE_KV_VALUE
                   " in it"
                 : "is a file again");
    buf_fini(&path);
}

static bool note_event(void *data, const struct store_event *e)
{
    struct page *p = data;

    if (e->op == STORE_EV_DELETE && is_lease_id(e->name))
        add_dir(p, e->parent);
    if (e->op == STORE_EV_RENAME && store_ino_kind(e->ino) == STORE_FILE &&
        !store_bytes_compare(e->cause, BYTES(STORE_CAUSE_KEY)))
        log_move(p->reader, e);
    p->s->seen = e->rev;
    return ++p->n_events < PAGE_ROWS;
}

static int note_dir(void *data, const struct store_kv_dir *dir)
{
    if (dir->replaces_file)
        add_dir(data, dir->ino);
    return 0;
}

/* Reads the inodes above *after, or the next events if that is NULL. True: there are more. */
static bool read_page(struct aside_sweep *s, struct store_reader *reader, uint64_t *after)
{
    struct page p = {.s = s, .reader = reader};
    int err;

    if (*s->stopped || store_read_begin(reader, &p.rev)) {
        s->needs_scan = true;
        return false;
    }
    err = after ? store_kv_dirs(reader, after, PAGE_ROWS, note_dir, &p)
                : store_events(reader, s->seen, note_event, &p);
    for (size_t i = 0; i < p.n_dirs; i++)
        judge_dir(&p, p.dirs[i]);
    store_read_end(reader);
    if (err)
        s->needs_scan = true;
    if (after)
        return !err && *after;
    if (err || p.n_events < PAGE_ROWS)
        s->seen = p.rev;
    return s->seen < p.rev;
}

static bool is_scan_due(const struct aside_sweep *s)
{
    return s->needs_scan && s->ticks_to_scan == 0;
}

static void look(struct api_job *job, struct store_reader *reader)
{
    enum { PAGES_MAX = 256 }; /* of events in one tick */
    struct aside_sweep *s = API_OWNER(job, struct aside_sweep, job);
    uint64_t after = 0;

    for (int i = 0; i < PAGES_MAX && read_page(s, reader, NULL); i++)
        continue;
    if (!is_scan_due(s))
        return;
    s->needs_scan = false;
    s->ticks_to_scan = TICKS_BETWEEN_SCANS;
    while (read_page(s, reader, &after))
        continue;
}

/* ---- Moving the files back ---- */

static void move_next(struct task *task);

/* The file keeps its inode, and so its locks. As a key it does not change. */
static void submit(struct task *task, const struct aside *a)
{
    const struct key_dir *top = &a->dirs[0];
    const struct store_bytes name = {top->name, top->name_len};
    struct store_op ops[2 + DIRS_MAX] = {{.kind = STORE_OP_RENAME,
                                          .flags = STORE_RENAME_NOREPLACE,
                                          .parent = top->parent,
                                          .name = name,
                                          .parent2 = top->parent,
                                          .name2 = BYTES(STORE_KV_ASIDE)},
                                         {.kind = STORE_OP_RENAME,
                                          .flags = STORE_RENAME_NOREPLACE,
                                          .parent = top->ino,
                                          .name = BYTES(STORE_KV_VALUE),
                                          .parent2 = top->parent,
                                          .name2 = name}};
    struct store_condition conditions[2 * DIRS_MAX];
    struct store_command cmd = {.comm = "quorumfs",
                                .cause = STORE_CAUSE_KEY,
                                .ops = ops,
                                .n_ops = 2,
                                .conditions = conditions};

    for (size_t i = a->n_dirs; i-- > 0;) {
        const struct key_dir *d = &a->dirs[i];

        ops[cmd.n_ops++] = (struct store_op){.kind = STORE_OP_RMDIR,
                                             .parent = d->parent,
                                             .name = i ? (struct store_bytes){d->name, d->name_len}
                                                       : BYTES(STORE_KV_ASIDE)};
        conditions[cmd.n_conditions++] =
            (struct store_condition){.kind = STORE_IF_UNCHANGED, .ino = d->ino, .number = a->rev};
        conditions[cmd.n_conditions++] =
            (struct store_condition){.kind = STORE_IF_LIST, .ino = d->ino, .number = a->rev};
    }
    task_submit_command(task, &cmd, move_next);
}

/* A condition fails if the lock was taken again, whose release is a new event. A user's file with
 * the temporary name must not hold up the others, or cause scan after scan. */
static void move_next(struct task *task)
{
    struct aside_sweep *s = API_OWNER(task, struct aside_sweep, task);

    if (task->err && task->err != QE_CANCELED && task->err != QE_EXIST) {
        s->needs_scan = true;
    } else if (s->n_found && !*s->stopped) {
        submit(task, &s->found[--s->n_found]);
        return;
    }
    free(s->found);
    s->found = NULL;
    s->n_found = s->cap_found = 0;
    s->is_busy = false;
}

static void looked(struct api_job *job)
{
    struct aside_sweep *s = API_OWNER(job, struct aside_sweep, job);

    s->task.err = 0;
    move_next(&s->task);
}

void aside_tick(struct aside_sweep *s)
{
    struct api_server *server = s->task.server;
    const int64_t rev = keys_revision(server);

    if (s->is_busy)
        return;
    if (s->ticks_to_scan > 0)
        s->ticks_to_scan--;
    /* A reader that has never written gets no session for this. */
    if (!keys_are_on(server) || !replica_session(server->replica)) {
        s->seen = rev;
        s->needs_scan = true;
    } else if (rev != s->seen || is_scan_due(s)) {
        s->is_busy = true;
        s->job = (struct api_job){.run = look, .done = looked};
        api_work(server, &s->job);
    }
}

void aside_init(struct aside_sweep *s, struct api_server *server, const atomic_bool *stopped)
{
    *s = (struct aside_sweep){.task.server = server,
                              .stopped = stopped,
                              .seen = keys_revision(server),
                              .needs_scan = true};
}
