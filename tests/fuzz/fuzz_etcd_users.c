/* The files .etcd-users and .etcd-roles, and lists of URLs. Each user that is read can be found,
 * and has no hash that could be guessed. Users and roles are read the same way from the lines that
 * are printed of them. Rights allow a key if, and only if, a line does. Each URL that is read is
 * read the same way from the text that is shown of it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/who/roles.h"
#include "fs/common/settings/url.h"
#include "store/base/err.h"
#include "tests/fuzz/fuzz.h"

static const char *const seeds[] = {
    ("\xEF\xBB\xBF# users\r\nann : 1000 : 1000, 27 : "
     "$5$salt$0123456789012345678901234567890123456789012\r\n"),
    "system:kube:0:0:*\nbob:1:2:\rbob:1:3:!\n\ncy:4294967295:1:x\ndee:5:5:$6$salt$",
    "a%20b::r, s%2C :*\nc:::\nd::r,,s:*",
    "r\nr read a c\r\nr write b\nr readwrite c %00\nr read b%00 bb\ns read x\nr read z a",
    "http://127.0.0.1:2379,https://[::1]/ unix:///run/q.sock\tunix:/a HTTP://example.org:65535",
};

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    return i < sizeof seeds / sizeof *seeds ? (size_t)snprintf((char *)out, max, "%s", seeds[i])
                                            : 0;
}

static void check_printed_user(const struct user *user)
{
    struct buf text = {0}, faults = {0};
    struct users again;

    invariant(!buf_printf(&text, "\n") && !user_print(user, NULL, NULL, &text));
    invariant(!users_parse(text.data, text.len, &again, &faults) && again.n == 1);
    invariant(users_are_equal(user, again.all));
    USER_EACH_ROLE(user, role)
        invariant(user_has_role(again.all, role));
    users_free(&again);
    buf_fini(&text);
}

static void check_users(const uint8_t *data, size_t size)
{
    struct buf faults = {0};
    struct users users;

    invariant(!users_parse(data, size, &users, &faults) || (faults.len && !users.n));
    for (size_t i = 0; i < users.n; i++) {
        const struct user *user = &users.all[i];

        invariant(*user->name && users_find(&users, user->name) == user);
        invariant(user->n_groups >= 1 && user->uid != UINT32_MAX);
        invariant(!*user->hash || strlen(user->hash) > 22);
        check_printed_user(user);
    }
    users_free(&users);
    buf_fini(&faults);
}

static void check_key(const struct roles *roles, const struct rights *rights,
                      struct store_bytes key)
{
    unsigned may = 0;

    for (size_t i = 0; i < roles->n; i++)
        if (!strcmp(roles->all[i].role, "r") && store_range_has(&roles->all[i].range, key))
            may |= roles->all[i].may;
    for (unsigned want = ROLE_READ; want <= (ROLE_READ | ROLE_WRITE); want++)
        invariant(rights_allow(rights, want, &(struct store_range){.key = key}) ==
                  ((may & want) == want));
}

static void check_roles(const uint8_t *data, size_t size)
{
    struct buf faults = {0}, text = {0};
    struct roles roles, again;
    struct rights *rights;

    invariant(!roles_parse(data, size, &roles, &faults) || (faults.len && !roles.n));
    rights = rights_new(&roles, &(struct user){.roles = "r\0"});
    for (size_t i = 0; i < roles.n; i++) {
        const struct grant *grant = &roles.all[i];

        invariant(!grant_print(grant, &text));
        if (!grant->may)
            continue;
        invariant(strcmp(grant->role, "r") || rights_allow(rights, grant->may, &grant->range));
        check_key(&roles, rights, grant->range.key);
        check_key(&roles, rights,
                  (struct store_bytes){grant->range.key.data, grant->range.key.len + 1});
        if (grant->range.end.len)
            check_key(&roles, rights, grant->range.end);
    }
    invariant(!roles_parse(text.data, text.len, &again, &faults) && again.n == roles.n);
    for (size_t i = 0; i < roles.n; i++)
        invariant(!strcmp(again.all[i].role, roles.all[i].role) &&
                  !store_bytes_compare(again.all[i].range.key, roles.all[i].range.key) &&
                  !store_bytes_compare(again.all[i].range.end, roles.all[i].range.end));
    rights_unref(rights);
    roles_free(&again);
    roles_free(&roles);
    buf_fini(&text);
    buf_fini(&faults);
}

static void check_urls(const char *list)
{
    struct url url, again;
    int err;

    while ((err = url_next(&list, &url)) != QE_NOENT) {
        const char *shown = url.text;

        if (err)
            continue;
        invariant(!url_next(&shown, &again) && !*shown && again.scheme == url.scheme);
        invariant(!strcmp(again.host, url.host) && !strcmp(again.port, url.port));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup(size ? (const char *)data : "", size);

    check_users(data, size);
    check_roles(data, size);
    invariant(text);
    check_urls(text);
    free(text);
    return 0;
}
