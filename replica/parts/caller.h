/* The side of a machine that has a line: one connection to one member. All functions wait.
 *
 * They return 0 or an error, with a sentence in `why`. After an error the connection is closed.
 * QE_NOENT: the member does not know the line. QE_ACCES: the path is outside the part. QE_INTR: a
 * signal has come, or `cancel_fd` has become readable. */
#ifndef QFS_REPLICA_PARTS_CALLER_H
#define QFS_REPLICA_PARTS_CALLER_H

#include "replica/parts/line.h"
#include "replica/parts/listing.h"
#include "replica/replica.h"

struct part_caller;

struct part_news {
    int64_t rev;     /* 0: nothing differs */
    bool is_whole;   /* all names were sent, so `touched` was not called */
    bool is_hurried; /* as in parts.proto */
    bool is_removal;
    int64_t hurried_rev;
    bool shows_hurried;
};

struct part_report { /* as in parts.proto */
    const char *name, *state, *why;
    int64_t runs, newest, seen, delay_s, due_in_s;
    uint64_t missing;
    uint32_t process; /* a number that no other follower with this line and name has */
};

struct part_put {
    const char *path;
    struct store_bytes value;
    int64_t ttl_ms; /* 0: the file is to go */
    uint8_t id[STORE_KEY_SIZE];
    bool is_first;
};

struct part_waiting {
    int cancel_fd;    /* may be -1 */
    int patience_ms;  /* how long a member may be silent */
    int handshake_ms; /* a shorter limit until TLS is up, which gives QE_AGAIN; 0: none */
};

/* `path` is what it follows, or NULL. The line's members become those that
 * the member names. A `member` with the id 0 is a lasting address: there an unknown member is
 * accepted if it proves that it has the token's file. */
int part_connect(struct part_line *line, const struct part_member *member,
                 const struct replica_tls *tls, const char *path, struct part_waiting waiting,
                 struct part_caller **out, struct buf *why);
void part_close(struct part_caller *c); /* NULL is fine */
int64_t
part_until(const struct part_caller *c); /* when its secret expires; 0: never, or not known */
/* The paths that it follows, and then NULL. */
char *const *part_paths(const struct part_caller *c);

/* Waits for at most `wait_ms`, and brings the listing up to date. `touched` gets each name that
 * differs. */
int part_ask(struct part_caller *c, int wait_ms, struct part_listing *listing,
             void (*touched)(void *data, const char *path), void *data, struct part_news *news,
             struct buf *why);
/* Fetches the content of an entry, and of wanted ones behind it. `end` gets the index behind them.
 */
int part_get(struct part_caller *c, struct part_listing *listing, size_t first, size_t *end,
             struct buf *why);
int part_send_report(struct part_caller *c, const struct part_report *r, struct buf *why);
int part_put(struct part_caller *c, const struct part_put *put, struct buf *why);

/* Sends a request, and writes the reply to `fd`, but for its first line, which `head` gets.
 * QE_BUSY: the member has no memory for it now. QE_NOTSUP: its release takes none. QE_NOSPC: `fd`
 * cannot be written. */
int part_request(struct part_caller *c, struct store_bytes request, struct buf *head, int fd,
                 struct buf *why);

#endif
