#include "fs/common/accounts.h"

#include <pthread.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "fs/common/hash.h"
#include "store/base/clock.h"
#include "store/base/err.h"

#define PASSWD "/etc/passwd"

enum {
    ACCOUNTS_MAX = 65536, /* further users have no name */
    ENTRY_BYTES = 16384,  /* of the strings of one struct passwd */
    LOOK_AGAIN_S = 1,     /* for a change of /etc/passwd */
};

static const int64_t KEPT_NS = INT64_C(60000000000); /* then a name is asked for again */

struct account {
    uid_t uid;
    char *name;           /* owned; NULL: none is known */
    int64_t asked_ns;     /* when it was last found or asked for */
    bool waits;           /* it is in the list `wanted` */
    struct account *next; /* in that list */
    UT_hash_handle hh;
};

static struct accounts {
    pthread_mutex_t lock; /* of all of this; nobody holds it while asking for a name */
    pthread_cond_t work;
    struct account *all; /* never freed */
    struct account *wanted;
} accounts = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, NULL, NULL};

/* Under the lock. NULL: there is no room. */
static struct account *account_of(uid_t uid)
{
    struct account *a;

    HASH_FIND(hh, accounts.all, &uid, sizeof uid, a);
    if (a || HASH_COUNT(accounts.all) >= ACCOUNTS_MAX || !(a = calloc(1, sizeof *a)))
        return a;
    a->uid = uid;
    a->asked_ns = -KEPT_NS;
    HASH_ADD(hh, accounts.all, uid, sizeof uid, a);
    if (a->hh.tbl)
        return a;
    free(a);
    return NULL;
}

/* Does nothing if the name was set after `since_ns`. `name` is NULL if the user has none. */
static void set_name(uid_t uid, const char *name, int64_t since_ns)
{
    struct account *a;

    pthread_mutex_lock(&accounts.lock);
    a = account_of(uid);
    if (a && (!a->name || a->asked_ns < since_ns)) {
        free(a->name);
        a->name = name ? strdup(name) : NULL;
        a->asked_ns = clock_boottime_ns();
    }
    pthread_mutex_unlock(&accounts.lock);
}

/* Of two users with one uid the first counts, as with getpwuid(3). */
static void read_passwd(void)
{
    const int64_t began_ns = clock_boottime_ns();
    FILE *file = fopen(PASSWD, "re");
    struct passwd entry, *found;
    char text[ENTRY_BYTES];

    while (file && !fgetpwent_r(file, &entry, text, sizeof text, &found))
        if (entry.pw_name[0] != '+' && entry.pw_name[0] != '-') /* these lines refer to NIS */
            set_name(entry.pw_uid, entry.pw_name, began_ns);
    if (file)
        fclose(file);
}

/* If the directory does not answer, the old name stays. */
static void ask(uid_t uid)
{
    struct passwd entry, *found;
    char text[ENTRY_BYTES];

    if (!getpwuid_r(uid, &entry, text, sizeof text, &found))
        set_name(uid, found ? entry.pw_name : NULL, INT64_MAX);
}

/* Waits a while for a user whose name is wanted. False: there is none. */
static bool take_wanted(uid_t *uid)
{
    struct timespec until;
    struct account *a;

    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += LOOK_AGAIN_S;
    pthread_mutex_lock(&accounts.lock);
    if (!accounts.wanted)
        pthread_cond_clockwait(&accounts.work, &accounts.lock, CLOCK_MONOTONIC, &until);
    a = accounts.wanted;
    if (a) {
        accounts.wanted = a->next;
        a->waits = false;
        *uid = a->uid;
    }
    pthread_mutex_unlock(&accounts.lock);
    return a != NULL;
}

static void *serve(void *data)
{
    struct stat was = {0}, is;
    uid_t uid;

    (void)data;
    for (;;) {
        if (take_wanted(&uid))
            ask(uid);
        if (stat(PASSWD, &is) || !memcmp(&is.st_ctim, &was.st_ctim, sizeof is.st_ctim))
            continue;
        was = is;
        read_passwd();
    }
    return NULL;
}

int accounts_start(void)
{
    pthread_t thread;

    read_passwd();
    if (pthread_create(&thread, NULL, serve, NULL))
        return QE_NOMEM;
    pthread_detach(thread);
    return 0;
}

bool accounts_name(uid_t uid, char out[ACCOUNTS_NAME_SIZE])
{
    const int64_t now_ns = clock_boottime_ns();
    struct account *a;

    pthread_mutex_lock(&accounts.lock);
    a = account_of(uid);
    snprintf(out, ACCOUNTS_NAME_SIZE, "%s", a && a->name ? a->name : "");
    if (a && !a->waits && now_ns - a->asked_ns >= KEPT_NS) {
        a->asked_ns = now_ns;
        a->waits = true;
        a->next = accounts.wanted;
        accounts.wanted = a;
        pthread_cond_signal(&accounts.work);
    }
    pthread_mutex_unlock(&accounts.lock);
    return *out;
}
