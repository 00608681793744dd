/* `quorumfs status`. A mount whose daemon is stopped does not answer, and only a SIGKILL ends the
 * wait for it. So a child looks at each mount, and writes a report to a pipe. The parent waits for
 * that, but not for ever. */
#include "fs/cmd/survey.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/cmd/mounts.h"
#include "store/base/clock.h"
#include "store/base/err.h"

enum { ANSWER_WAIT_MS = 5000, FILE_MAX = 64 * 1024, MEMBERS_MAX = 256 };

/* ---- In the child: reading the control tree ---- */

/* Appends a file below .quorum. 0 or an errno. */
static int read_control(int control, const char *name, struct buf *out)
{
    int fd = openat(control, name, O_RDONLY | O_CLOEXEC), err = 0;
    ssize_t n = 0;

    if (fd < 0)
        return errno;
    if (buf_reserve(out, FILE_MAX))
        err = ENOMEM;
    while (!err && out->len < FILE_MAX && (n = read(fd, out->data + out->len, FILE_MAX - out->len)) > 0)
        out->len += (size_t)n;
    if (n < 0)
        err = errno;
    close(fd);
    return err;
}

/* What follows the colon in a `name: VALUE` line. NULL: there is none, as on an older mount. */
static const char *value_of(const char *lines, const char *name)
{
    size_t len = strlen(name);

    for (const char *line = lines; *line; line += strcspn(line, "\n"), line += *line == '\n')
        if (!strncmp(line, name, len) && line[len] == ':')
            return line + len + 1;
    return NULL;
}

/* The number in such a line, 0 if there is none. */
static unsigned long field_of(const char *lines, const char *name)
{
    const char *value = value_of(lines, name);

    return value ? strtoul(value, NULL, 10) : 0;
}

struct member { unsigned long id; char address[300], role[16], state[24], lag[32]; };

/* Reads the files of a member. False: it has been removed meanwhile. */
static bool member_read(int control, unsigned long id, struct member *m)
{
    const struct { const char *name; char *to; size_t size; } files[] = {
        {"address", m->address, sizeof m->address}, {"role", m->role, sizeof m->role}, {"state", m->state, sizeof m->state}, {"lag", m->lag, sizeof m->lag}};
    struct buf text = {0};
    char path[64];
    int err = 0;

    m->id = id;
    for (size_t i = 0; i < sizeof files / sizeof *files && !err; i++) {
        buf_clear(&text);
        snprintf(path, sizeof path, "members/%lu/%s", id, files[i].name);
        err = read_control(control, path, &text);
        if (!err)
            snprintf(files[i].to, files[i].size, "%.*s", (int)strcspn(buf_cstr(&text), "\n"), buf_cstr(&text));
    }
    buf_fini(&text);
    return !err;
}

static size_t members_read(int control, struct member all[MEMBERS_MAX])
{
    int fd = openat(control, "members", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    struct dirent *e;
    size_t n = 0;

    while (d && n < MEMBERS_MAX && (e = readdir(d)))
        if (*e->d_name != '.' && member_read(control, strtoul(e->d_name, NULL, 10), &all[n]))
            n++;
    if (d)
        closedir(d);
    return n;
}

/* ---- In the child: the report ---- */

/* A leader lacks nothing: its lag is only what it is applying just now. */
static const char *lag_of(const struct member *m, unsigned long leader)
{
    return !strcmp(m->state, "unreachable") ? "?" : m->id == leader || !strcmp(m->lag, "0") ? "nothing" : m->lag;
}

/* Ends the first line: how safe the cluster is. */
static void put_safety(const char *status, struct buf *out)
{
    const char *may_fail = value_of(status, "may_fail"), *closed = value_of(status, "closed");
    long n = may_fail ? strtol(may_fail, NULL, 10) : -1;

    if (n > 0)
        buf_printf(out, ", %ld more voter%s may fail", n, n > 1 ? "s" : "");
    else if (n == 0 && field_of(status, "members") > 1)
        buf_printf(out, ", no voter may fail");
    if (closed)
        buf_printf(out, strncmp(closed, " yes", 4) ? ", no TLS" : ", TLS");
    buf_printf(out, "\n");
}

/* False: one of them is unreachable. */
static bool put_members(int control, unsigned long leader, unsigned long self, struct buf *out)
{
    static struct member all[MEMBERS_MAX];
    size_t n = members_read(control, all);
    int width = (int)strlen("ADDRESS");
    bool reached = true;

    for (size_t i = 0; i < n; i++) {
        if (!*all[i].address)
            snprintf(all[i].address, sizeof all[i].address, "no network");
        if ((int)strlen(all[i].address) > width)
            width = (int)strlen(all[i].address);
    }
    buf_printf(out, "  %-16s %-*s  %-8s %-12s %s\n", "MEMBER", width, "ADDRESS", "ROLE", "STATE", "BEHIND BY");
    for (size_t i = 0; i < n; i++) {
        char id[32];

        snprintf(id, sizeof id, "%lu%s", all[i].id, all[i].id == self ? " (this one)" : "");
        buf_printf(out, "  %-16s %-*s  %-8s %-12s %s\n", id, width, all[i].address, all[i].id == leader ? "leader" : all[i].role, all[i].state,
                   lag_of(&all[i], leader));
        reached = reached && strcmp(all[i].state, "unreachable") != 0;
    }
    return reached;
}

/* Appends the report. True: the cluster is healthy. */
static bool report(const char *mountpoint, struct buf *out)
{
    struct buf status = {0}, health = {0}, table = {0};
    char path[PATH_MAX];
    unsigned long voters, level;
    int control, err;
    bool healthy;

    snprintf(path, sizeof path, "%s/.quorum", mountpoint);
    control = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    err = control < 0 ? errno : read_control(control, "status", &status);
    if (!err)
        err = read_control(control, "health", &health);
    if (err) {
        buf_printf(out, "%s: %s\n", mountpoint, err == ENOENT || err == ENOTDIR ? "no quorumfs is mounted there" :
                   err == ENOTCONN ? "the process of this mount has died, or has stopped because its member was removed or has failed: its log says which" : strerror(err));
        return false;
    }
    healthy = put_members(control, field_of(buf_cstr(&status), "leader"), field_of(buf_cstr(&status), "member"), &table);
    if (!strcmp(buf_cstr(&health), "ok\n")) { /* a moment ago, or by the rules of an older mount */
        buf_clear(&health);
        buf_printf(&health, "%s", healthy ? "" : "a member is unreachable\n");
    }
    healthy = healthy && !health.len;
    buf_printf(out, "%s: %s, revision %lu", mountpoint, healthy ? "healthy" : "NOT HEALTHY", field_of(buf_cstr(&status), "revision"));
    put_safety(buf_cstr(&status), out);
    for (const char *line = buf_cstr(&health); *line; line += strcspn(line, "\n"), line += *line == '\n')
        buf_printf(out, "  ! %.*s\n", (int)strcspn(line, "\n"), line);
    voters = field_of(buf_cstr(&status), "voters");
    if (voters && voters % 2 == 0) /* a note only: it is so while a member is being replaced */
        buf_printf(out, "  note: %lu voters are no safer than %lu: add one more, since an odd number is better\n", voters, voters - 1);
    level = field_of(buf_cstr(&status), "next_level");
    if (level)
        buf_printf(out, "  note: all members know level %lu, and the cluster is at %lu: echo %lu > %s/config/level (quorumfs(8), UPGRADING)\n", level,
                   field_of(buf_cstr(&status), "level"), level, path);
    buf_append(out, table.data, table.len);
    return healthy;
}

/* ---- In the parent ---- */

/* Reads all that the child writes. False: it has taken too long. */
static bool collect(int fd, struct buf *out)
{
    const int64_t until = clock_boottime_ns() + ANSWER_WAIT_MS * INT64_C(1000000);
    char text[4096];

    for (;;) {
        struct pollfd p = {.fd = fd, .events = POLLIN};
        int64_t left_ms = (until - clock_boottime_ns()) / 1000000;
        ssize_t n;

        if (left_ms <= 0 || (poll(&p, 1, (int)left_ms) < 0 && errno != EINTR))
            return false;
        if (!p.revents)
            continue;
        n = read(fd, text, sizeof text);
        if (n <= 0)
            return n == 0;
        if (buf_append(out, text, (size_t)n))
            return false;
    }
}

static void look(int to, const char *mountpoint)
{
    struct buf out = {0};
    bool healthy = report(mountpoint, &out);

    for (size_t at = 0; at < out.len;) {
        ssize_t n = write(to, out.data + at, out.len - at);

        if (n <= 0)
            _exit(1);
        at += (size_t)n;
    }
    _exit(!healthy);
}

/* Prints the report of one mount. True: it is healthy. */
static bool survey_one(const char *mountpoint)
{
    struct buf out = {0};
    int ends[2], status = 1;
    bool answered;
    pid_t child;

    fflush(stdout);
    if (pipe2(ends, O_CLOEXEC) || (child = fork()) < 0) {
        printf("%s: cannot be looked at: %s\n", mountpoint, strerror(errno));
        return false;
    }
    if (child == 0)
        look(ends[1], mountpoint);
    close(ends[1]);
    answered = collect(ends[0], &out);
    close(ends[0]);
    if (answered) {
        waitpid(child, &status, 0);
        fputs(buf_cstr(&out), stdout);
    } else {
        kill(child, SIGKILL); /* it may end later, and nobody waits for that */
        printf("%s: does not answer: its process is stopped or stuck\n", mountpoint);
    }
    buf_fini(&out);
    return answered && status == 0;
}

struct found { /* mounts of quorumfs; each one once, however often it is bound to another place */
    char *points[MEMBERS_MAX];
    unsigned minors[MEMBERS_MAX];
    size_t n;
};

static bool note_mount(void *data, const struct mount_line *m)
{
    struct found *f = data;

    if (strcmp(m->type, MOUNTS_OUR_TYPE))
        return false;
    for (size_t i = 0; i < f->n; i++)
        if (f->minors[i] == m->minor)
            return false;
    f->points[f->n] = strdup(m->point);
    f->minors[f->n] = m->minor;
    f->n += f->points[f->n] != NULL;
    return f->n == MEMBERS_MAX;
}

int survey_run(const char *mountpoint, struct buf *why)
{
    struct found f = {0};
    bool healthy = true;

    if (mountpoint)
        return survey_one(mountpoint) ? 0 : 1;
    if (mounts_each(note_mount, &f))
        buf_printf(why, "cannot read /proc/self/mountinfo: %s", strerror(errno));
    else if (!f.n)
        buf_printf(why, "no quorumfs is mounted on this machine");
    for (size_t i = 0; i < f.n; i++) {
        if (i)
            puts("");
        healthy &= survey_one(f.points[i]);
        free(f.points[i]);
    }
    return healthy && !why->len ? 0 : 1;
}
