/* Lines of the log that a client can cause, at a bounded rate. Any thread. */
#ifndef QFS_BASE_LOG_LIMIT_H
#define QFS_BASE_LOG_LIMIT_H

#include <pthread.h>
#include <stdint.h>

#include "store/base/log.h"

enum { LOG_LIMIT_REMEMBERED = 256 }; /* different lines */

struct log_limit {
    int per_second, burst; /* lines on average, and at once */

    pthread_mutex_t lock;  /* of the rest */
    int64_t paid_until_ns; /* the lines so far have used up the rate until then */
    uint64_t n_left_out;   /* since the last line */
    struct {
        uint32_t sum;
        int64_t until_ns;
    } recent[LOG_LIMIT_REMEMBERED];
};

#define LOG_LIMIT(lines_per_second, lines_at_once) \
    { \
        .per_second = (lines_per_second), .burst = (lines_at_once), \
        .lock = PTHREAD_MUTEX_INITIALIZER \
    }

/* As log_line. It leaves out what exceeds the rate, and a line that came in the last minute, so
 * that one client in a loop hides no other. The next line says how many were left out. */
void log_limited(struct log_limit *limit, enum log_level level, const char *area,
                 const char *format, ...) __attribute__((format(printf, 4, 5)));

#endif
