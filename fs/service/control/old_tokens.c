#include "fs/service/control/old_tokens.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "replica/tokens.h"
#include "store/base/hex.h"
#include "store/base/units.h"

enum {
    NAMES_BYTES_MAX = 300, /* of each kind: a daemon's socket cuts a reason after 1 KiB */
    JOIN_ID_BYTES = 6,     /* as `token list` shows it */
};

struct names {
    struct buf text;
    size_t n, n_shown;
};

struct search {
    const struct service *sv;
    int64_t rev;
    struct names access, join;
};

static void add_name(struct names *names, const char *name)
{
    names->n++;
    if (names->text.len + strlen(name) < NAMES_BYTES_MAX &&
        !buf_printf(&names->text, "%s%s", names->n_shown ? ", " : "", name))
        names->n_shown++;
}

static int load_rules(const struct search *s, int64_t rev, const char *name,
                      struct token_rules *out)
{
    struct store_attr file;
    struct buf why = {0};
    const int err = token_rules_load(s->sv->reader, rev, name, out, &file, &why);

    buf_fini(&why);
    return err;
}

/* The age of the entry in .quorum-parts proves nothing, because an editor creates it anew. So
 * history decides, and without history the secret counts as old. */
static bool is_old(const struct search *s, const char *name, const struct token_secret *secret)
{
    struct token_rules then = {0};
    const int err = load_rules(s, s->rev, name, &then);
    bool found = err && err != QE_NOENT;

    for (size_t i = 0; !err && !found && i < then.n_secrets; i++)
        found = !memcmp(then.secrets[i].key, secret->key, sizeof secret->key);
    token_rules_fini(&then);
    return found;
}

/* A token that was made with --via accepts any member that has its proof. */
static bool needs_old_key(const struct search *s, const char *name, const struct token_rules *rules)
{
    const int64_t now_s = replica_time_ns(s->sv->replica) / SECOND;

    if (rules->until_s && rules->until_s <= now_s)
        return false;
    for (size_t i = 1; i < rules->n_secrets; i++)
        if (rules->secrets[i].until_s > now_s && is_old(s, name, &rules->secrets[i]))
            return true;
    return !(*rules->via && rules->secrets[0].has_proof) && is_old(s, name, &rules->secrets[0]);
}

/* An invalid entry counts, since somebody may correct it. */
static bool check_access_token(void *data, const void *bytes, size_t len, uint64_t ino)
{
    struct search *s = data;
    struct token_rules rules = {0};
    char name[STORE_NAME_MAX + 1];

    (void)ino;
    snprintf(name, sizeof name, "%.*s", (int)len, (const char *)bytes);
    if (token_name_ok(name) &&
        (load_rules(s, STORE_HEAD, name, &rules) || needs_old_key(s, name, &rules)))
        add_name(&s->access, name);
    token_rules_fini(&rules);
    return true;
}

/* The store does not know when a join token was made, so each usable one counts. */
static void check_join_token(void *data, const struct store_invitation *invitation)
{
    struct search *s = data;
    char name[sizeof "join-" + HEX_SIZE(JOIN_ID_BYTES)] = "join-";

    hex_put(invitation->id, JOIN_ID_BYTES, name + strlen(name));
    if (invitation->uses && invitation->left_ns)
        add_name(&s->join, name);
}

static int find_tokens(struct search *s)
{
    struct store_reader *reader = s->sv->reader;
    struct store_attr dir;
    int err =
        store_lookup(reader, STORE_HEAD, STORE_ROOT_INO, STORE_PARTS, strlen(STORE_PARTS), &dir);

    if (!err && S_ISDIR(dir.mode))
        err = store_list(reader, STORE_HEAD, dir.ino, NULL, 0, check_access_token, s);
    return err && err != QE_NOENT ? err : store_invitations(reader, check_join_token, s);
}

static void append_remedy(const char *remedy, struct names *names, struct buf *why)
{
    if (!names->n)
        return;
    buf_printf(why, "%s %s", remedy, buf_cstr(&names->text));
    if (names->n > names->n_shown)
        buf_printf(why, " and %zu more (see quorumfs token list)", names->n - names->n_shown);
    buf_printf(why, "; ");
}

int old_tokens_check(void *data, int64_t rev, struct buf *why)
{
    struct search s = {.sv = *(const struct service **)data, .rev = rev};
    int err = find_tokens(&s);

    if (!err && (s.access.n || s.join.n)) {
        buf_printf(why, "the member would drop its oldest key, which tokens may still need: ");
        append_remedy("append the line that \"quorumfs invite --members\" prints to the files of "
                      "the access tokens",
                      &s.access, why);
        append_remedy("replace the join tokens", &s.join, why);
        buf_printf(why, "then run quorumfs member rotate-key --force");
        err = QE_BUSY;
    }
    buf_fini(&s.access.text);
    buf_fini(&s.join.text);
    return err;
}
