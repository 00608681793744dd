#include "fs/cmd/endpoint/request/token_lock.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/signalfd.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/signals.h"
#include "store/base/units.h"

enum { FIRST_PATIENCE_MS = 5000, WAIT_MS = 1000, RETRY_MS = 100 };
enum { RENEWAL_PARTS = 10, PATIENCE_PARTS = 5, MARGIN_PARTS = 5 }; /* of session-ttl */

int token_lock_open(struct token_lock *t, struct client *c, int64_t places, int64_t grace_ns)
{
    const char *value =
        c->option[CLIENT_VALUE] ? client_format(c, "%s\n", c->option[CLIENT_VALUE]) : "";

    t->conn = (struct token_conn){.c = c, .typed = c->words[0], .cancel_fd = -1};
    if (c->option[CLIENT_MOUNT])
        return client_usage(c, "--mount and --token-file exclude each other");
    if (grace_ns > TOKEN_GRACE_MAX_MS * MS)
        return client_usage(c, "bad value \"%s\" for --grace: allowed with a token is up to 1h",
                            c->option[CLIENT_GRACE]);
    t->call = (struct token_caller_lock){.name = c->words[0],
                                         .places = (uint32_t)places,
                                         .grace_ms = (uint32_t)((grace_ns + MS - 1) / MS),
                                         .value = {value, strlen(value)},
                                         .pid = getpid(),
                                         .patience_ms = FIRST_PATIENCE_MS};
    arc4random_buf(t->call.id, sizeof t->call.id);
    token_conn_anchor_files(c); /* the keeper leaves the working directory */
    return token_conn_read(&t->conn);
}

/* If the token's file has gone, the token that was read last serves on. */
static int connect_anew(struct token_conn *conn)
{
    if (token_conn_read(conn))
        buf_clear(conn->c->why);
    return token_conn_connect(conn);
}

/* One call, at the member of the last one if that has answered. */
static int ask(struct token_lock *t)
{
    struct token_conn *conn = &t->conn;
    const int status = conn->caller ? 0 : connect_anew(conn);
    const int64_t sent_ns = clock_boottime_ns();
    struct buf why = {0};
    int err;

    if (status)
        return status;
    t->call.cancel_fd = conn->cancel_fd;
    err = token_caller_lock(conn->caller, &t->call, &why);
    t->has_asked = t->has_asked || (err != QE_NOTSUP && err != QE_ACCES);
    if (err)
        return token_conn_fail(conn, err, &why);
    conn->failures = 0;
    conn->err = 0;
    /* Waiters come in crowds, which must not all connect anew when a member is slow. */
    if (t->call.sure_ms > 0)
        conn->most_ms = t->call.patience_ms =
            (int)(t->call.sure_ms / (t->call.fence ? PATIENCE_PARTS : 2)) + 1;
    if (t->call.fence)
        t->until_ns = sent_ns + (t->call.sure_ms - t->call.sure_ms / MARGIN_PARTS) * MS;
    return 0;
}

/* Returns whether it was cancelled. */
static bool pause_for(const struct token_lock *t, int64_t ms)
{
    return poll(&(struct pollfd){t->conn.cancel_fd, POLLIN, 0}, 1, (int)ms) > 0;
}

static int64_t retry_ms(const struct token_lock *t)
{
    return t->conn.failures == 1 ? 0 : MAX(token_conn_pause_ns(&t->conn) / MS / 2, RETRY_MS);
}

/* ---- Taking it ---- */

static int wait_for_turn(struct token_lock *t, int64_t deadline_ns)
{
    struct client *c = t->conn.c;
    const size_t mark = client_mark(c);

    for (bool has_warned = false;; client_release(c, mark)) {
        const int64_t left_ns = deadline_ns - clock_boottime_ns();
        int status;

        buf_clear(c->why);
        t->call.fence = 0;
        t->call.wait_ms = left_ns > 0 ? (uint32_t)MIN(left_ns / MS + 1, WAIT_MS) : 0;
        status = ask(t);
        if (!status && t->call.fence && clock_boottime_ns() < t->until_ns)
            return 0;
        if (status && (!t->has_asked || token_conn_is_refused(&t->conn)))
            return status;
        if (left_ns <= 0)
            return status ? EX_TEMPFAIL : TOKEN_LOCK_BUSY;
        if (t->conn.failures > 1 && !has_warned) {
            client_warn("the wait for the lock \"%s\" goes on: %s", t->call.name, buf_cstr(c->why));
            has_warned = true;
        }
        if (pause_for(t, status ? retry_ms(t) : 0))
            return OPTS_EXIT_FAILED;
    }
}

/* The signals that would end this process, had they not been blocked. */
static int open_stop_signals(const sigset_t *blocked_before)
{
    sigset_t stops = stop_signals();
    struct sigaction action;

    for (int number = 1; number < NSIG; number++)
        if (sigismember(blocked_before, number) == 1 ||
            (!sigaction(number, NULL, &action) && action.sa_handler == SIG_IGN))
            sigdelset(&stops, number);
    return signalfd(-1, &stops, SFD_CLOEXEC);
}

int token_lock_take(struct token_lock *t, int64_t deadline_ns)
{
    struct token_conn *conn = &t->conn;
    struct client *c = conn->c;
    int status;

    child_hold_signals(c);
    conn->cancel_fd = open_stop_signals(c->run_mask);
    if (conn->cancel_fd < 0)
        return client_fail(c, "cannot wait for signals: %s", strerror(errno));
    status = wait_for_turn(t, deadline_ns);
    close(conn->cancel_fd);
    conn->cancel_fd = -1;
    if (status && conn->err == QE_ACCES) {
        buf_clear(c->why);
        return client_fail(c, "the token \"%s\" lacks the right --lock %s", conn->token.name,
                           t->call.name);
    }
    if (!status && setenv("QUORUMFS_TOKEN", client_format(c, "%" PRId64, t->call.fence), 1))
        client_memory(NULL);
    return status;
}

/* ---- Holding it ---- */

void token_lock_disconnect(struct token_lock *t)
{
    token_caller_close(t->conn.caller);
    t->conn.caller = NULL;
}

/* The timer lets a keeper that was stopped go on in time to end the job. */
void token_lock_renew(struct token_lock *t, int done)
{
    struct sigevent go_on = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCONT};
    struct client *c = t->conn.c;
    const size_t mark = client_mark(c);
    timer_t timer;

    t->conn.cancel_fd = done;
    if (timer_create(CLOCK_BOOTTIME, &go_on, &timer)) {
        t->refusal = "there is no timer to watch it";
        return;
    }
    for (int64_t pause_ms = t->call.sure_ms / RENEWAL_PARTS; !t->refusal; client_release(c, mark)) {
        const struct itimerspec at = {.it_interval = {0, RETRY_MS * MS},
                                      .it_value = {t->until_ns / SECOND, t->until_ns % SECOND}};

        (void)timer_settime(timer, TIMER_ABSTIME, &at, NULL);
        if (pause_for(t, pause_ms))
            break;
        pause_ms = ask(t) ? retry_ms(t) : t->call.sure_ms / RENEWAL_PARTS;
        buf_clear(c->why);
        if (token_conn_is_refused(&t->conn))
            t->refusal = "the token was revoked, has expired, or has lost the right";
        else if (!t->call.fence)
            t->refusal = "the cluster no longer knows this holder";
    }
    /* The timer stays, since the job has yet to end. It goes with the process. */
}

const char *token_lock_loss(struct token_lock *t, int64_t *grace_ns)
{
    const int64_t late_ns = clock_boottime_ns() - t->until_ns;

    if (late_ns < 0 || FAILPOINT("cmd.lock.trusts"))
        return t->refusal;
    *grace_ns = MAX(*grace_ns - late_ns, 0);
    return t->refusal ? t->refusal : "no member has renewed it in time";
}

/* A connection may have ended unnoticed, so there are two tries. */
void token_lock_give_back(struct token_lock *t)
{
    struct client *c = t->conn.c;
    const char *why = client_format(c, "%s", buf_cstr(c->why));

    t->conn.cancel_fd = -1;
    t->call.is_done = true;
    if (t->has_asked && !token_conn_is_refused(&t->conn) && ask(t) && ask(t))
        client_warn("no member answers, so the others may wait for the lock \"%s\" until "
                    "session-ttl has passed",
                    t->call.name);
    buf_clear(c->why);
    buf_printf(c->why, "%s", why);
    token_conn_close(&t->conn);
    if (c->run_mask && !t->until_ns)
        sigprocmask(SIG_SETMASK, c->run_mask, NULL);
}
