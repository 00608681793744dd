/* What the daemon's log says of single calls of clients, at a bounded rate. It names a path or a
 * key, and never a value. Any thread. */
#ifndef QFS_FS_COMMON_REPORT_CALL_LOG_H
#define QFS_FS_COMMON_REPORT_CALL_LOG_H

#include "store/store.h"

struct logged_call {
    const char *method;
    struct store_bytes path; /* the first one that it names */
    const char *client;      /* such as token "ci" */
    const char *from;
    int64_t took_ns;
    size_t bytes; /* of the request and of the answer */
};

/* Whether such a call is slow or very large. */
bool call_log_is_heavy(int64_t took_ns, size_t bytes);
void call_log_heavy(const struct logged_call *call);
void call_log_refused(const struct logged_call *call, const char *why);

#endif
