#include "fs/cmd/files/save.h"

#include <fnmatch.h>
#include <string.h>

#include "store/base/units.h"

enum { FORK_DISTANCE_MAX = 1000 }; /* of pids; a larger one means that they have wrapped around */

static const char *name_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

bool save_is_swap_file(const char *path)
{
    const char *name = name_of(path);

    return !fnmatch(".*.sw[a-px]", name, 0) || !fnmatch(".*.swpx", name, 0) ||
           !fnmatch(".*.un~", name, 0) || !fnmatch(".#*", name, 0) || !fnmatch("#*#", name, 0);
}

static bool is(const struct event *e, const char *what)
{
    return !strcmp(e->what, what);
}

bool save_goes_on(const struct event *e)
{
    return e->is_unfinished && is(e, "put");
}

/* ---- Programs of which one run is one change ---- */

static bool is_by(const struct event *e, const char *command)
{
    return e->has_writer && e->pid > 0 && !strcmp(e->command, command);
}

static bool is_by_any(const struct event *e, const char *const *commands)
{
    while (*commands && !is_by(e, *commands))
        commands++;
    return *commands;
}

bool save_is_for_announcement(const struct event *e)
{
    return is(e, "mkdir") && !*e->cause &&
           is_by_any(e, (const char *[]){"quorumfs", "qfs-keeper", NULL});
}

/* None of them waits for new work, as a shell or a service does. */
static bool does_one_job(const struct event *e)
{
    return is_by_any(e, (const char *[]){"chgrp", "chmod", "chown",   "cp",       "dd",    "find",
                                         "git",   "gzip",  "install", "ln",       "mkdir", "mv",
                                         "patch", "rm",    "rmdir",   "rsync",    "sed",   "shred",
                                         "tar",   "tee",   "touch",   "truncate", "unzip", NULL});
}

/* One process of rsync removes names and looks after directories. Its child writes the files. Both
 * have higher pids than those of an earlier run. */
static enum save_step judge_rsync(struct save *s, const struct event *e)
{
    const int64_t distance = e->pid - s->last.pid;

    if (e->pid == s->other_pid)
        return SAVE_STEP;
    if (s->other_pid)
        return SAVE_FOREIGN;
    if (distance == -1 || (distance > 0 && distance < FORK_DISTANCE_MAX && !s->last.old_path)) {
        s->other_pid = e->pid;
        return SAVE_STEP;
    }
    if (s->last.old_path && !e->old_path && !is(e, "put"))
        return SAVE_UNCERTAIN;
    return SAVE_FOREIGN;
}

/* ---- Any other program ---- */

static bool is_backup_of(const char *path, const char *file)
{
    const size_t len = strlen(file);

    return !strncmp(path, file, len) && !strcmp(path + len, "~");
}

static bool ends_by_removing_backup(const struct save *s)
{
    return is(&s->last, "delete") && !fnmatch("*~", s->last.path, 0);
}

/* The name of a backup need not tell the file: vim names it after the symbolic link that it was
 * given, and changes a name that is taken. Then the write counts once the backup turns out to have
 * been made just before it. */
static enum save_step judge_by_backup(struct save *s, const struct event *e)
{
    if (is(e, "attrib"))
        return SAVE_PENDING;
    if (!is(e, "put"))
        return SAVE_BEFORE;
    if (!strcmp(e->path, s->last.path)) /* the file lies outside the path whose log is read */
        return SAVE_STEP;
    s->file = e->path;
    s->has_content = true;
    return SAVE_PENDING;
}

/* After it has written a file, a program sets its attributes, and removes its backup. */
static enum save_step judge_ending(struct save *s, const struct event *e)
{
    if (ends_by_removing_backup(s) && !is_backup_of(s->last.path, e->path))
        return judge_by_backup(s, e);
    if (is(&s->last, "delete") ? !is_backup_of(s->last.path, e->path)
                               : strcmp(e->path, s->last.path) != 0)
        return SAVE_BEFORE;
    if (is(e, "attrib"))
        return SAVE_PENDING;
    if (!is(e, "put") && !e->old_path)
        return SAVE_BEFORE;
    s->file = e->path;
    s->temporary = e->old_path;
    s->has_content = true;
    return SAVE_STEP;
}

/* Before that, it fills the temporary file, and makes the backup. */
static enum save_step judge_beginning(const struct save *s, const struct event *e)
{
    const bool is_temporary = s->temporary && !strcmp(e->path, s->temporary);

    if (e->old_path)
        return is_temporary || strcmp(e->old_path, s->file) != 0 ? SAVE_BEFORE : SAVE_STEP;
    if (!strcmp(name_of(e->path), "4913")) /* vim tries whether it may create a file */
        return SAVE_STEP;
    if (is(e, "delete"))
        return SAVE_BEFORE;
    if (ends_by_removing_backup(s) && !strcmp(e->path, s->last.path))
        return SAVE_STEP;
    return is_temporary || is_backup_of(e->path, s->file) ? SAVE_STEP : SAVE_BEFORE;
}

bool save_begin(struct save *s, const struct event *last)
{
    *s = (struct save){.last = *last};
    (void)judge_ending(s, last);
    return !*last->cause;
}

/* The log hides the writers of files that this user may not read. Only the names count then. */
enum save_step save_judge(struct save *s, const struct event *e)
{
    const struct event *last = &s->last;
    const bool knows_writers = e->has_writer && last->has_writer;

    if (*e->cause || (knows_writers && (e->member != last->member || e->uid != last->uid)))
        return SAVE_FOREIGN;
    if (knows_writers && e->pid != last->pid)
        return is_by(last, "rsync") && is_by(e, "rsync") ? judge_rsync(s, e) : SAVE_FOREIGN;
    if (knows_writers && does_one_job(last)) /* a shell may have become that program by exec */
        return is_by(e, last->command) ? SAVE_STEP : SAVE_BEFORE;
    return s->has_content ? judge_beginning(s, e) : judge_ending(s, e);
}

bool save_is_of_many(const struct event *first, const struct event *last)
{
    return does_one_job(last) && strcmp(first->path, last->path) != 0 &&
           (!last->old_path || strcmp(first->path, last->old_path) != 0);
}

bool save_begins_with(const struct event *first, const struct event *last, const char *file)
{
    const struct save s = {.last = *last};
    const bool is_file = file && !strcmp(first->path, file);

    if (first->old_path)
        return is_by(first, "mv") || (file && !strcmp(first->old_path, file));
    if (is(first, "attrib"))
        return is_by_any(first,
                         (const char *[]){"chgrp", "chmod", "chown", "setfattr", "touch", NULL});
    if (is(first, "delete"))
        return !strcmp(first->path, last->path) && !ends_by_removing_backup(&s);
    return !is_file || !ends_by_removing_backup(&s);
}

/* A transaction is a whole change, and so is each request of a client of etcd's API. */
static bool is_plain_call(const struct event *e)
{
    return !*e->cause && strcmp(e->command, "etcd-client") != 0;
}

/* `quorumfs put` and `quorumfs rm` are transactions too, but scripts use them like echo and rm. */
static bool may_be_step(const struct event *e)
{
    if (strcmp(e->cause, "txn") != 0)
        return is_plain_call(e);
    return is_by_any(e,
                     (const char *[]){"put", "rm", SAVE_BY_MOUNT "put", SAVE_BY_MOUNT "rm", NULL});
}

bool save_is_by_shell(const struct event *e)
{
    return is_by_any(e, (const char *[]){"ash", "bash", "dash", "fish", "ksh", "sh", "zsh", NULL});
}

bool save_has_same_writer(const struct event *a, const struct event *b)
{
    return is_plain_call(a) && is_plain_call(b) && a->has_writer && b->has_writer &&
           a->member == b->member && a->uid == b->uid && a->pid == b->pid;
}

static const char *token_of(const struct event *e)
{
    return events_is_by_token(e) ? e->author.name[STORE_AUTHOR_LOGIN] : "";
}

bool save_may_share_command(const struct event *earlier, const struct event *later)
{
    if (save_has_same_writer(earlier, later))
        return true;
    if (!may_be_step(earlier) || !may_be_step(later) ||
        later->time_ns - earlier->time_ns > SAVE_SCRIPT_PAUSE_S * SECOND)
        return false;
    if (!earlier->has_writer || !later->has_writer)
        return true;
    if (*token_of(earlier) || *token_of(later)) /* it may use any member */
        return !strcmp(token_of(earlier), token_of(later));
    return earlier->member == later->member && earlier->uid == later->uid;
}
