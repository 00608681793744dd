/* Users and groups for the static program (ld --wrap). It cannot load the machine's name services,
 * which are made for another glibc. So it asks getent(1) if nsswitch.conf names any. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <nss.h>
#include <pwd.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "store/base/log.h"

#define GETENT "/usr/bin/getent"

enum { GETENT_NOT_FOUND = 2, USER_BYTES = 16384, GROUP_BYTES = 16 << 20 };

typeof(getpwuid_r) __wrap_getpwuid_r, __real_getpwuid_r;
typeof(getpwnam_r) __wrap_getpwnam_r, __real_getpwnam_r;
typeof(getgrnam_r) __wrap_getgrnam_r, __real_getgrnam_r;
typeof(getgrouplist) __wrap_getgrouplist, __real_getgrouplist;
typeof(getpwuid) __wrap_getpwuid;
typeof(getpwnam) __wrap_getpwnam;
typeof(getgrnam) __wrap_getgrnam;

/* The results of the three functions without _r. A group's entry lists its members. */
static struct results {
    struct passwd user;
    struct group group;
    char user_text[USER_BYTES], group_text[GROUP_BYTES];
} results;

__attribute__((constructor)) static void use_own_name_services(void)
{
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("group", "files");
    __nss_configure_lookup("initgroups", "files");
    __nss_configure_lookup("services", "files");
    __nss_configure_lookup("hosts", "files dns");
}

/* Without NIS, `compat` reads only the files. Distroless images name it, and have no getent. */
static bool is_like_files(const char *service)
{
    return !strcmp(service, "files") ||
           (!strcmp(service, "compat") && access(GETENT, F_OK) && errno == ENOENT);
}

static bool has_other_service(const char *database)
{
    FILE *file = fopen("/etc/nsswitch.conf", "re");
    char line[1024];
    bool has = !file && errno != ENOENT;

    while (file && fgets(line, sizeof line, file)) {
        const char *word;
        char *rest;

        line[strcspn(line, "#")] = 0;
        word = strtok_r(line, ": \t\n", &rest);
        if (!word || strcmp(word, database) != 0)
            continue;
        while ((word = strtok_r(NULL, ": \t\n", &rest)))
            has = has || !is_like_files(word);
    }
    if (file)
        fclose(file);
    return has;
}

/* 0 or an errno. */
static int run_getent(const char *database, const char *key, int output)
{
    const char *const argv[] = {"getent", "--", database, key, NULL};
    posix_spawn_file_actions_t actions;
    int status, error = posix_spawn_file_actions_init(&actions);
    pid_t pid;

    if (error)
        return error;
    error = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (!error)
        error = posix_spawn(&pid, GETENT, &actions, NULL, (char *const *)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error)
        return error;
    if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0 || !WIFEXITED(status))
        return EIO;
    return WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == GETENT_NOT_FOUND ? 0 : EIO;
}

/* What getent prints, which is nothing for an unknown key. NULL: the failure was logged. */
static FILE *ask(const char *database, const char *key)
{
    const int fd = memfd_create("getent", MFD_CLOEXEC);
    const int error = fd < 0 ? errno : run_getent(database, key, fd);
    FILE *answer = error || lseek(fd, 0, SEEK_SET) ? NULL : fdopen(fd, "r");

    if (answer)
        return answer;
    log_error("accounts",
              "cannot look up \"%s\" in %s: the static program needs " GETENT
              " for the services in /etc/nsswitch.conf, and that has failed: %s",
              key, database, strerror(error ? error : errno));
    if (fd >= 0)
        close(fd);
    return NULL;
}

/* getent would take such a name for an id. */
static bool is_number(const char *name)
{
    char *end;

    (void)strtoul(name, &end, 10);
    return !*end;
}

static int finish(FILE *answer, int error)
{
    fclose(answer);
    return error == ENOENT ? 0 : error;
}

static int ask_user(const char *key, struct passwd *entry, char *text, size_t size,
                    struct passwd **found)
{
    FILE *answer = ask("passwd", key);

    *found = NULL;
    return answer ? finish(answer, fgetpwent_r(answer, entry, text, size, found)) : EIO;
}

int __wrap_getpwuid_r(uid_t uid, struct passwd *entry, char *text, size_t size,
                      struct passwd **found)
{
    char key[16];

    if (!has_other_service("passwd"))
        return __real_getpwuid_r(uid, entry, text, size, found);
    snprintf(key, sizeof key, "%u", uid);
    return ask_user(key, entry, text, size, found);
}

int __wrap_getpwnam_r(const char *name, struct passwd *entry, char *text, size_t size,
                      struct passwd **found)
{
    if (is_number(name) || !has_other_service("passwd"))
        return __real_getpwnam_r(name, entry, text, size, found);
    return ask_user(name, entry, text, size, found);
}

int __wrap_getgrnam_r(const char *name, struct group *entry, char *text, size_t size,
                      struct group **found)
{
    FILE *answer;

    if (is_number(name) || !has_other_service("group"))
        return __real_getgrnam_r(name, entry, text, size, found);
    answer = ask("group", name);
    *found = NULL;
    return answer ? finish(answer, fgetgrent_r(answer, entry, text, size, found)) : EIO;
}

/* getent prints the name, which may have spaces, and then the ids of the further groups. */
int __wrap_getgrouplist(const char *name, gid_t first, gid_t *groups, int *n)
{
    const int room = *n;
    FILE *answer;
    char word[16];

    if (!has_other_service("group") && !has_other_service("initgroups"))
        return __real_getgrouplist(name, first, groups, n);
    *n = 0;
    answer = ask("initgroups", name);
    if (!answer)
        return -1;
    if (room > 0)
        groups[0] = first;
    fseek(answer, (long)strlen(name), SEEK_SET);
    for (*n = 1; fscanf(answer, " %15[0-9]", word) == 1; ++*n)
        if (*n < room)
            groups[*n] = (gid_t)strtoul(word, NULL, 10);
    fclose(answer);
    return *n <= room ? *n : -1;
}

struct passwd *__wrap_getpwuid(uid_t uid)
{
    struct passwd *found;

    errno = __wrap_getpwuid_r(uid, &results.user, results.user_text, USER_BYTES, &found);
    return found;
}

struct passwd *__wrap_getpwnam(const char *name)
{
    struct passwd *found;

    errno = __wrap_getpwnam_r(name, &results.user, results.user_text, USER_BYTES, &found);
    return found;
}

struct group *__wrap_getgrnam(const char *name)
{
    struct group *found;

    errno = __wrap_getgrnam_r(name, &results.group, results.group_text, GROUP_BYTES, &found);
    return found;
}
