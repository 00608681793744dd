#include "fs/cmd/files/trust.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/endpoint/endpoint.h"

/* Followers run on other machines, so this machine's login.defs says nothing about them. These are
 * the ranges of the usual distributions, and of systemd's DynamicUser. */
enum { SYSTEM_UID_MAX = 999, DYNAMIC_UID_MIN = 61184, DYNAMIC_UID_MAX = 65519, NOBODY_UID = 65534 };

static bool is_system_account(int64_t uid)
{
    return uid <= SYSTEM_UID_MAX || (uid >= DYNAMIC_UID_MIN && uid <= DYNAMIC_UID_MAX) ||
           uid == NOBODY_UID;
}

static int find_user(struct client *c, const char *text, uid_t *uid)
{
    const unsigned long long number = strtoull(text, NULL, 10);
    const bool is_number = *text && !text[strspn(text, "0123456789")] && number < (uid_t)-1;
    const struct passwd *user = is_number ? NULL : getpwnam(text);

    if (!is_number && !user)
        return client_usage(
            c, "bad value \"%s\" for --trust: it is neither a uid nor a user of this machine",
            text);
    *uid = user ? user->pw_uid : (uid_t)number;
    return 0;
}

int trust_take_options(struct client *c, struct trust *t)
{
    int status = 0;

    *t = (struct trust){.caller = endpoint_rules(c)->caller,
                        .named = client_keep(c, calloc(c->n_repeated + 1, sizeof *t->named))};
    for (size_t i = 0; !status && i < c->n_repeated; i++)
        if (c->repeated[i].option == CLIENT_TRUST)
            status = find_user(c, c->repeated[i].value, &t->named[t->n_named++]);
    return status;
}

bool trust_includes(const struct trust *t, int64_t uid)
{
    for (size_t i = 0; i < t->n_named; i++)
        if (uid == t->named[i])
            return true;
    return is_system_account(uid) || uid == t->caller || uid == t->old_owner || uid == t->new_owner;
}
