/* `quorumfs migrate OLD NEW`: its options, and the order of its steps. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/migrate/migrate_parts.h"

enum { WALKS_MAX = 4, ROOM_FOR_REVISIONS = 1000000000 };

/* ---- Options ---- */

static const char *path_of(struct client *c, enum client_option option)
{
    const char *path = c->option[option], *absolute = path ? path_absolute(c, path) : NULL;

    return absolute ? absolute : path;
}

/* NULL: there is none. */
static char *ask_password(struct client *c, const char *prompt)
{
    char *line = NULL;

    if (isatty(STDIN_FILENO)) {
        line = getpass(prompt);
        return line ? client_format(c, "%s", line) : NULL;
    }
    if (getline(&line, &(size_t){0}, stdin) < 0) {
        free(line);
        return NULL;
    }
    line[strcspn(line, "\r\n")] = 0;
    return client_keep(c, line);
}

static int take_login(struct remote *side, enum client_option option)
{
    struct client *c = side->c;
    struct login *login = &side->logins[0];

    if (!c->option[option])
        return 0;
    login->password = client_format(c, "%s", c->option[option]);
    login->name = strsep(&login->password, ":");
    if (!login->password)
        login->password =
            ask_password(c, client_format(c, "Password of %s for %s: ", login->name, side->side));
    if (login->password)
        return 0;
    return client_usage(c, "%s %s has no password, and standard input has none either",
                        side->user_option, login->name);
}

/* The options of a side stand in the order cacert, cert, key, user. */
static int take_side(struct remote *side, const char *urls, enum client_option cacert)
{
    struct client *c = side->c;
    const struct replica_tls files = {path_of(c, cacert), path_of(c, cacert + 1),
                                      path_of(c, cacert + 2)};
    const int status = remote_init(side, urls, &files);

    return status ? status : take_login(side, cacert + 3);
}

static bool is_url(const char *word)
{
    return strstr(word, "://") || !strncmp(word, "unix:", strlen("unix:"));
}

static int take_options(struct move *m)
{
    const char *old = m->c->words[0];
    int status;

    m->old = (struct remote){.c = m->c, .side = "the old etcd", .user_option = "--user"};
    m->new = (struct remote){.c = m->c, .side = "the new cluster", .user_option = "--to-user"};
    if (m->c->option[CLIENT_TO_ETCD]) {
        m->old.side = "the old cluster";
        m->new.side = "the new etcd";
        m->new.is_etcd = true;
    }
    m->is_live = is_url(old);
    if (!m->new.is_etcd && !is_url(m->c->words[1]))
        return client_usage(m->c,
                            "bad address \"%s\" for %s: NEW is the URL in a member's setting etcd, "
                            "which is off by default on a mount; to turn it on, put etcd = "
                            "http://127.0.0.1:2379 into quorumfs.conf and restart the member",
                            m->c->words[1], m->new.side);
    status = m->is_live ? take_side(&m->old, old, CLIENT_CACERT) : image_open(m->c, old, &m->image);
    if (!status && !m->is_live)
        status = take_login(&m->old, CLIENT_USER);
    if (!status)
        status = take_side(&m->new, m->c->words[1], CLIENT_TO_CACERT);
    m->new.logins[1] = m->old.logins[0]; /* the new side gets the old passwords on the way */
    return status;
}

/* ---- Steps ---- */

static const char *counted(struct move *m, size_t n, const char *noun)
{
    return client_format(m->c, "%zu %s%s", n, noun, n == 1 ? "" : "s");
}

static int log_in(struct remote *side)
{
    return !side->logins[0].name || remote_log_in(side) ? 0 : remote_fail(side, "log in");
}

static int look_at_old(struct move *m)
{
    bool has_keys;

    m->revision = m->image.revision;
    return m->is_live ? keys_glance(&m->old, &m->revision, &has_keys) : 0;
}

static const char *how_to_raise(struct move *m)
{
    if (!m->new.is_etcd)
        return "create the cluster again with a larger init --bump-revision";
    return client_format(m->c,
                         "raise its revisions, before or after the move: etcdctl snapshot save "
                         "s.db, and on each member etcdutl snapshot restore s.db --bump-revision "
                         "%" PRId64 " --mark-compacted, with that member's usual options",
                         m->revision + ROOM_FOR_REVISIONS);
}

static void warn_of_revisions(struct move *m)
{
    client_warn("warning: %s does not begin above revision %" PRId64 " of the old one, so a "
                "client that resumes a watch misses changes; restart all clients, or %s",
                m->new.side, m->revision, how_to_raise(m));
}

/* `first` is the revision of the old side at the start. */
static int check_revisions(struct move *m, int64_t first)
{
    if (m->revision == first || keys_are_compacted(&m->new, m->revision))
        return 0;
    if (m->began_above)
        return client_fail(m->c,
                           "%s has reached revision %" PRId64 ", and %s no longer begins above it, "
                           "so a client that resumes a watch would miss changes; %s",
                           m->old.side, m->revision, m->new.side, how_to_raise(m));
    if (first == 1) /* else the start has warned */
        warn_of_revisions(m);
    return 0;
}

/* Without --to-etcd, swapped arguments and --replace would empty the etcd. */
static int prepare(struct move *m)
{
    const Etcdserverpb__PrepareRequest request = ETCDSERVERPB__PREPARE_REQUEST__INIT;

    m->prepared = remote_call(&m->new, "/quorumfs.Move/Prepare",
                              &etcdserverpb__prepare_response__descriptor, &request);
    if (!m->prepared && m->new.outcome.code != RPC_UNIMPLEMENTED)
        return remote_fail(&m->new, "begin");
    if (!m->prepared == m->new.is_etcd)
        return 0;
    return client_fail(m->c,
                       m->prepared
                           ? "%s is a quorumfs, and --to-etcd needs an etcd: NEW comes second"
                           : "%s is not a quorumfs cluster, or runs an older release: NEW comes "
                             "second; a move into an etcd needs --to-etcd",
                       m->new.urls[m->new.at].text);
}

/* Nothing is written before this has passed. */
static int check(struct move *m)
{
    bool has_keys = false;
    int status = m->is_live ? log_in(&m->old) : 0;

    if (!status)
        status = look_at_old(m);
    if (!status)
        status = log_in(&m->new);
    if (!status)
        status = prepare(m);
    if (!status)
        status = keys_glance(&m->new, &m->own.began, &has_keys);
    if (!status)
        status = keys_check_endpoints(&m->old);
    if (!status)
        status = keys_check_endpoints(&m->new);
    if (status)
        return status;
    if (m->is_live && m->old.cluster == m->new.cluster)
        return client_fail(m->c, "OLD and NEW are the same cluster");
    if (has_keys && !m->c->option[CLIENT_REPLACE])
        return client_fail(m->c,
                           "%s has keys already%s; with --replace, all %s, leases, users and roles "
                           "that %s lacks are deleted",
                           m->new.side, m->new.is_etcd ? "" : ", which are the files of its tree",
                           m->new.is_etcd ? "keys" : "files", m->old.side);
    m->began_above = keys_are_compacted(&m->new, m->revision);
    if (!m->began_above && m->revision > 1)
        warn_of_revisions(m);
    return m->c->option[CLIENT_REPLACE] ? 0 : users_spare_own(m);
}

/* The leases of an etcd cannot be held, so they would end during the move. */
static int replace_leases(struct move *m)
{
    if (!m->c->option[CLIENT_REPLACE])
        return leases_spare_own(m);
    return m->new.is_etcd ? leases_clear(m) : leases_note_all(m, &m->new);
}

/* An etcd serves API 2 only if it was started with --enable-v2. */
static void tell_of_api_2(struct move *m)
{
    struct buf page = {0};

    if (m->is_live)
        channel_get_page(&m->old.urls[m->old.at], m->old.tls, "/v2/keys/", &page);
    if (strstr(buf_cstr(&page), "\"nodes\":[") || strstr(buf_cstr(&page), "\"errorCode\":110"))
        client_warn("left behind: the keys of API 2, which %s still serves; quorumfs has only "
                    "version 3 of etcd's API",
                    m->old.side);
    buf_fini(&page);
}

/* Brings the new side to the newest revision of the old one. With `compares` it walks until it has
 * found no difference. */
static int catch_up(struct move *m, bool compares)
{
    size_t n_mended = 0;
    int status = MOVE_COMPACTED;

    for (int walks = 0; walks < WALKS_MAX; walks++) {
        status = status == MOVE_COMPACTED ? look_at_old(m) : 0;
        if (!status)
            status = keys_mend(m, &n_mended);
        if (status != MOVE_COMPACTED && (status || !compares || !n_mended))
            return status;
    }
    if (status == MOVE_COMPACTED)
        return client_fail(
            m->c,
            "%s compacts faster than its keys can be read; compact it less often during the move",
            m->old.side);
    return client_fail(
        m->c, "%zu keys keep differing after each copy: somebody writes to the new cluster",
        n_mended);
}

static volatile sig_atomic_t stop;

static void on_signal(int number)
{
    (void)number;
    stop = 1;
}

static int follow(struct move *m)
{
    const struct sigaction once = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    int status = catch_up(m, false);

    if (status)
        return status;
    sigaction(SIGINT, &once, NULL);
    sigaction(SIGTERM, &once, NULL);
    printf("copied %s, and follows %s; stop its clients, then press Ctrl-C\n",
           counted(m, m->n_keys, "key"), m->old.side);
    fflush(stdout);
    while ((status = follow_until(m, &stop)) == MOVE_COMPACTED && !(status = catch_up(m, false)))
        continue;
    return status;
}

/* The steps before this one take time, in which a client may have written. */
static int check_all_stayed(struct move *m)
{
    int status = users_check(m);

    if (!status && m->is_live)
        status = quiet_check(m, &m->old, m->revision);
    if (!status)
        status = quiet_check(m, &m->new, m->walked);
    return status ? status : leases_check_new(m);
}

/* The leases come late, since their time runs from then on. */
static int run(struct move *m)
{
    int status = check(m);
    const int64_t first = m->revision;

    if (!status)
        status = users_copy(m);
    if (!status)
        status = replace_leases(m);
    if (!status && m->is_live && !m->c->option[CLIENT_ONCE])
        status = follow(m);
    if (!status)
        status = catch_up(m, true);
    if (!status)
        status = check_revisions(m, first);
    if (!status)
        status = users_copy(m);
    if (!status)
        status = leases_finish(m);
    if (!status)
        status = check_all_stayed(m);
    if (!status)
        status = users_enable(m); /* the command may have no name that counts afterwards */
    if (!status)
        status = users_lock_root(m);
    if (status)
        return status;
    rights_tell_differences(m);
    tell_of_api_2(m);
    printf("both sides are equal at revision %" PRId64 " of the old one: %s, %s, %s, %s%s\n",
           m->revision, counted(m, m->n_keys, "key"), counted(m, m->n_leases, "lease"),
           counted(m, m->image.users.n, "user"), counted(m, m->image.roles.n, "role"),
           m->image.auth_is_enabled ? "; authentication is enabled" : "");
    return 0;
}

int client_migrate(struct client *c)
{
    struct move m = {.c = c};
    int status;

    signal(SIGPIPE, SIG_IGN);
    status = take_options(&m);
    if (!status)
        status = run(&m);
    remote_free(m.prepared);
    remote_free(m.own_users);
    remote_free(m.own_roles);
    leases_free(&m);
    leased_free(&m.leased);
    free(m.own.spans);
    image_close(&m.image);
    image_close(&m.copy);
    remote_fini(&m.old);
    remote_fini(&m.new);
    return status;
}
