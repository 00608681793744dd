/* The followers with a token that this member has served, and that are departed or lost (life.h).
 * They are kept for a day, in DIR/followers. Those that an expiry has cut off stay for longer.
 *
 * A lost follower may just have gone to another member. So a member that has lost one makes roll
 * calls, and forgets those that others know better. A departed one is kept for such a member. */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/member.h"
#include "replica/parts/server.h"
#include "store/base/clock.h"
#include "store/base/text.h"
#include "store/base/units.h"

#define ABSENT_FILE "followers"

enum {
    KEPT_S = 86400,
    ABSENT_MAX = 20000,
    FILE_BYTES_MAX = 64 << 20,
    KEY_SIZE = PART_NAME_MAX + 3 * REPLICA_REPORT_MAX
};

static const int64_t FIRST_ROLL_NS = 5 * SECOND, NEXT_ROLL_NS = 30 * SECOND;

struct absent {
    UT_hash_handle hh; /* the key is "TOKEN\tNAME", the beginning of `text` */
    bool has_departed;
    int64_t heard_s, runs; /* by the time of day */
    uint32_t process;
    char text[]; /* and then a tab before each path; all is escaped */
};

static int64_t now_s(void)
{
    return clock_realtime_ns() / SECOND;
}

static int64_t age_of(const struct absent *a)
{
    return now_s() > a->heard_s ? now_s() - a->heard_s : 0;
}

/* ---- The table. All is under the lock. ---- */

static size_t key_length(const char *text)
{
    const char *name = strchrnul(text, '\t');

    return (size_t)((*name ? strchrnul(name + 1, '\t') : name) - text);
}

static struct absent *find(const struct parts *p, const char *text)
{
    struct absent *a;

    HASH_FIND(hh, p->absent, text, key_length(text), a);
    return a;
}

static void drop(struct parts *p, struct absent *a)
{
    p->has_new_followers = true;
    if (!a)
        return;
    invariant(p->absent);
    HASH_DEL(p->absent, a);
    free(a);
}

/* Takes a line of the file: "DEPARTED HEARD RUNS PROCESS TEXT". */
static int add(struct parts *p, char *line)
{
    struct absent *a = calloc(1, sizeof *a + strlen(line) + 1);

    if (!a)
        return QE_NOMEM;
    a->has_departed = strtol(line, &line, 10);
    a->heard_s = strtoll(line, &line, 10) & (INT64_MAX >> 1);
    a->runs = strtoll(line, &line, 10);
    a->process = (uint32_t)strtoul(line, &line, 10);
    memcpy(a->text, line + (*line != 0), strlen(line));
    drop(p, find(p, a->text));
    if (HASH_COUNT(p->absent) == ABSENT_MAX)
        drop(p, p->absent);
    if (a->text[key_length(a->text)])
        HASH_ADD(hh, p->absent, text[0], key_length(a->text), a);
    if (a->hh.tbl)
        return 0;
    free(a);
    return QE_INVAL;
}

static int append_key(const struct visitor *v, struct buf *out)
{
    const char *name = v->report->report->name;
    const int err = buf_printf(out, "%s\t", v->grant->name);

    return err ? err : text_escape(out, name, strlen(name), TEXT_LINE, "");
}

static int append_visitor(const struct visitor *v, bool has_departed, struct buf *out)
{
    const Qfp__Report *r = v->report->report;
    int err =
        buf_printf(out, "%d %" PRId64 " %" PRId64 " %" PRIu32 " ", has_departed,
                   now_s() - (clock_boottime_ns() - v->heard_ns) / SECOND, r->runs, r->process);

    if (!err)
        err = append_key(v, out);
    for (size_t i = 0; !err && i < v->n_views; i++)
        err = buf_append(out, "\t", 1)
                  ? QE_NOMEM
                  : text_escape(out, v->views[i]->path, strlen(v->views[i]->path), TEXT_LINE, "%");
    return err;
}

void absent_load(struct parts *p)
{
    struct buf text = {0};
    char *rest = NULL;

    if (!dir_read_file(p->r->dir.path, ABSENT_FILE, FILE_BYTES_MAX, &text) && *buf_cstr(&text))
        rest = (char *)text.data;
    for (char *line; (line = strsep(&rest, "\n")) && rest;)
        (void)add(p, line);
    p->has_new_followers = false;
    p->roll_ns = p->absent ? clock_boottime_ns() + FIRST_ROLL_NS : 0;
    buf_fini(&text);
}

int absent_tell(const struct parts *p, size_t room, struct buf *out)
{
    int err = 0;

    for (const struct absent *a = p->absent; !err && a && out->len < room; a = a->hh.next) {
        const char *name = strchr(a->text, '\t'), *end = a->text + key_length(a->text);

        for (const char *path = end; !err && *path && (!a->has_departed || age_of(a) < KEPT_S);
             path = strchrnul(path + 1, '\t'))
            err = buf_printf(out,
                             "0\t%.*s\t0\t%" PRId64 "%.*s\t%s\t%.*s\t%" PRId64 "\t%" PRId64
                             "\t%" PRId64 "\t0\t0\t\t\t%" PRIu32 "\n",
                             (int)(name - a->text), a->text, age_of(a), (int)(end - name), name,
                             a->has_departed ? "departed" : "lost", (int)strcspn(path + 1, "\t"),
                             path + 1, a->runs, a->runs, a->runs, a->process);
    }
    return err;
}

void absent_count(const struct parts *p, struct follower_counts *counts)
{
    for (const struct absent *a = p->absent; a; a = a->hh.next)
        follower_count(counts, a->has_departed ? "departed" : "lost", 0);
}

void absent_fini(struct parts *p)
{
    while (p->absent)
        drop(p, p->absent);
}

/* ---- Coming and going ---- */

/* The connection that a follower has left may end after it has departed by a new one. */
void absent_note(struct parts *p, struct visitor *v, enum follower_life life)
{
    const int64_t due_ns = clock_boottime_ns() + FIRST_ROLL_NS;
    struct buf key = {0}, line = {0};
    const struct absent *known;

    if (!v->report || !v->grant)
        return;
    pthread_mutex_lock(&p->lock);
    known = append_key(v, &key) ? NULL : find(p, buf_cstr(&key));
    if ((!known || !known->has_departed || known->process != v->report->report->process) &&
        !append_visitor(v, life == FOLLOWER_DEPARTED, &line) && *buf_cstr(&line))
        (void)add(p, (char *)line.data);
    qfp__call__free_unpacked(v->report, NULL);
    v->report = NULL;
    pthread_mutex_unlock(&p->lock);
    if (!p->roll_ns || (p->roll_ns > due_ns && p->roll_ns != INT64_MAX))
        p->roll_ns = due_ns;
    buf_fini(&key);
    buf_fini(&line);
}

void absent_forget(struct parts *p, const struct visitor *v)
{
    struct buf key = {0};

    pthread_mutex_lock(&p->lock);
    drop(p, append_key(v, &key) ? NULL : find(p, buf_cstr(&key)));
    pthread_mutex_unlock(&p->lock);
    buf_fini(&key);
}

/* Its path is the root, so that it concerns each question. */
int replica_forget_follower(struct replica *r, const char *key)
{
    struct buf line = {0};
    int err = key[key_length(key)] || strlen(key) >= KEY_SIZE
                  ? QE_INVAL
                  : buf_printf(&line, "1 %" PRId64 " 0 0 %s\t", now_s(), key);

    pthread_mutex_lock(&r->parts->lock);
    if (!err)
        err = add(r->parts, (char *)line.data);
    pthread_mutex_unlock(&r->parts->lock);
    buf_fini(&line);
    return err;
}

/* Those that are connected are lost after a restart, until they are found again. */
void absent_save(struct parts *p)
{
    struct buf text = {0}, why = {0};
    bool is_needed;
    int err = 0;

    pthread_mutex_lock(&p->lock);
    is_needed = p->has_new_followers;
    p->has_new_followers = false;
    for (const struct absent *a = p->absent; !err && a; a = a->hh.next)
        err = buf_printf(&text, "%d %" PRId64 " %" PRId64 " %" PRIu32 " %s\n", a->has_departed,
                         a->heard_s, a->runs, a->process, a->text);
    for (const struct visitor *v = p->visitors; !err && v; v = v->next) {
        if (!v->grant || !v->report)
            continue;
        err = append_visitor(v, false, &text) ? QE_NOMEM : buf_append(&text, "\n", 1);
        is_needed = true;
    }
    pthread_mutex_unlock(&p->lock);
    if (!err && is_needed &&
        dir_write_file(p->r->dir.path, ABSENT_FILE, buf_cstr(&text), text.len, &why))
        parts_complain(p, "%s", buf_cstr(&why));
    buf_fini(&why);
    buf_fini(&text);
}

/* ---- Asking the other members ---- */

static void take_row(struct parts *p, char *row)
{
    enum { MACHINE, TOKEN, AGE = 3, NAME, STATE, FIELDS };
    char *field[FIELDS], key[KEY_SIZE];
    struct absent *a;
    int64_t age_s;

    for (int i = 0; i < FIELDS; i++)
        if (!(field[i] = strsep(&row, "\t")) || strcmp(field[MACHINE], "0") != 0)
            return;
    snprintf(key, sizeof key, "%s\t%s", field[TOKEN], field[NAME]);
    age_s = strtoll(field[AGE], NULL, 10);
    pthread_mutex_lock(&p->lock);
    a = find(p, key);
    if (a && !a->has_departed &&
        follower_supersedes(follower_life_of(field[STATE], age_s), age_s, age_of(a)))
        drop(p, a);
    pthread_mutex_unlock(&p->lock);
}

static void roll_answered(struct parts_request *req)
{
    struct parts *p = req->parts;
    char *rest = !req->err && *buf_cstr(&p->roll.reports) ? (char *)p->roll.reports.data : NULL;

    while (rest)
        take_row(p, strsep(&rest, "\n"));
    buf_fini(&p->roll.reports);
    buf_fini(&p->roll.uses);
    free(p->roll.list);
    p->roll_ns = clock_boottime_ns() + NEXT_ROLL_NS;
}

/* Drops the old departed ones. `lost` gets the key of each lost one, with a NUL. */
static void expire(struct parts *p, struct buf *lost)
{
    pthread_mutex_lock(&p->lock);
    for (struct absent *a = p->absent, *next; a; a = next) {
        next = a->hh.next;
        if (a->has_departed && age_of(a) >= KEPT_S)
            drop(p, a);
        else if (!a->has_departed)
            (void)buf_printf(lost, "%.*s%c", (int)key_length(a->text), a->text, 0);
    }
    pthread_mutex_unlock(&p->lock);
}

/* Whether the token has expired while the follower was still remembered, or an old secret just when
 * it was last heard. Such a follower runs on with old files. */
static bool is_cut_off(const struct parts *p, const struct absent *a,
                       const struct part_rules *rules)
{
    for (size_t i = 1; i < rules->n_secrets; i++)
        if (imaxabs(rules->secrets[i].until_s - a->heard_s) <= FOLLOWER_SILENT_AFTER_S)
            return true;
    return grant_has_expired(p, rules->until_s) && a->heard_s > rules->until_s - KEPT_S;
}

/* Forgets a lost follower if its token is revoked, or after a day. */
static void tend_lost(struct parts *p, const char *key)
{
    char name[PART_NAME_MAX + 1];
    struct part_rules rules = {0};
    struct store_attr file;
    struct buf why = {0};
    struct absent *a;
    bool is_old;
    int err;

    if (!p->views.reader)
        return;
    snprintf(name, sizeof name, "%.*s", (int)strcspn(key, "\t"), key);
    err = part_rules_load(p->views.reader, STORE_HEAD, name, &rules, &file, &why);
    pthread_mutex_lock(&p->lock);
    a = find(p, key);
    is_old = a && age_of(a) >= KEPT_S;
    if (err == QE_NOENT || (is_old && (err == QE_INVAL || (!err && !is_cut_off(p, a, &rules)))))
        drop(p, a);
    pthread_mutex_unlock(&p->lock);
    part_rules_fini(&rules);
    buf_fini(&why);
}

void absent_tend(struct parts *p, int64_t now_ns)
{
    enum { REST = 50, REFRESH_S = 3600 }; /* of the times of connected ones in the file */
    struct buf lost = {0};
    bool has_news;

    pthread_mutex_lock(&p->lock);
    has_news = p->has_new_followers;
    pthread_mutex_unlock(&p->lock);
    if (now_ns >= p->save_ns + (has_news ? 0 : REFRESH_S * SECOND)) {
        absent_save(p);
        p->save_ns = now_ns + SECOND + REST * (clock_boottime_ns() - now_ns);
    }
    if (!p->roll_ns || now_ns < p->roll_ns)
        return;
    expire(p, &lost);
    for (size_t at = 0; at < lost.len; at += strlen((char *)lost.data + at) + 1)
        tend_lost(p, (char *)lost.data + at);
    p->roll_ns = lost.len ? INT64_MAX : 0;
    if (lost.len) {
        p->roll = (struct replica_roll){.req = *parts_expect(p, &p->roll_done, roll_answered),
                                        .wants_reports = true};
        p->roll_call(p->r, &p->roll);
    }
    buf_fini(&lost);
}
