/* Open files over a real store. The way there is replaced: a command is kept, as on its way to the
 * cluster, until the test lets it be applied or refused. Thread ids are made up: 123 is a thread of
 * process 120 in session 100. */
#ifndef QFS_TESTS_FS_FILES_H
#define QFS_TESTS_FS_FILES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/mount/commit/commit.h"
#include "tests/unit/store/kit.h"

enum { SENT_MAX = 16, ROOT = STORE_ROOT_INO, UNANSWERED = -1 };
enum { MAKER = 111, SAME_SESSION = 121, CHILD = 131 /* of MAKER */, STRANGER = 211 };

struct asker { /* what fuse_req_t points to */
    struct fuse_ctx ctx;
    int told; /* the errno of the reply, or UNANSWERED */
};

struct sent { /* on its way to the cluster */
    struct buf bytes;
    struct pending_call call;
};

extern struct sent sent[SENT_MAX];
extern size_t n_sent, n_arrived;
extern struct kit *kit;
extern struct fs fs;

int setup(void **state);
int teardown(void **state);
fuse_req_t request(struct asker *a, pid_t tid, uid_t uid);
/* open(2) with O_CREAT of a name that nobody has. */
struct handle *create_by(pid_t tid, uid_t uid, const char *name, int flags);
struct handle *create(const char *name);
struct handle *open_node(uint64_t node, pid_t tid, int flags);
struct handle *open_name(const char *name, pid_t tid, int flags);
void write_at(struct handle *h, off_t off, const char *text);
void expect_read(struct handle *h, off_t off, size_t size, const char *text);
/* The oldest command on its way comes to that result, as pending.c would tell it. */
void arrives(int err, int64_t rev, uint64_t ino);
void is_applied(void);
void is_refused(int err);
/* fsync(2): the errno, when all that was sent is applied. */
int fsync_now(struct handle *h);
void close_file(struct handle *h);
void expect_content(const char *name, const char *text);

#endif
