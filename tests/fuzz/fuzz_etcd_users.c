/* The file .etcd-users, and lists of URLs. Each user that is read can be found, and has no hash
 * that could be guessed. Each URL that is read is read the same way from the text that is shown of
 * it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/who/users.h"
#include "fs/settings/url.h"
#include "store/base/err.h"
#include "tests/fuzz/fuzz.h"

static const char *const seeds[] = {
    ("\xEF\xBB\xBF# users\r\nann : 1000 : 1000, 27 : "
     "$5$salt$0123456789012345678901234567890123456789012\r\n"),
    "system:kube:0:0:*\nbob:1:2:\rbob:1:3:!\n\ncy:4294967295:1:x\ndee:5:5:$6$salt$",
    "http://127.0.0.1:2379,https://[::1]/ unix:///run/q.sock\tunix:/a HTTP://example.org:65535",
};

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    return i < sizeof seeds / sizeof *seeds ? (size_t)snprintf((char *)out, max, "%s", seeds[i])
                                            : 0;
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
    }
    free(users.all);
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
    invariant(text);
    check_urls(text);
    free(text);
    return 0;
}
