#include "store/base/journal.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* A script inherits the variable, and may redirect the output. Only a socket is examined, because
 * fstat of a file in a mounted tree could wait. */
static bool stderr_is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    int type;
    socklen_t size = sizeof type;
    struct stat st;
    char own[48];

    if (!stream || getsockopt(STDERR_FILENO, SOL_SOCKET, SO_TYPE, &type, &size) ||
        fstat(STDERR_FILENO, &st))
        return false;
    snprintf(own, sizeof own, "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
    return strcmp(own, stream) == 0;
}

const char *journal_prefix(enum log_level level)
{
    static const char *const prefixes[] = {[LOG_LEVEL_ERROR] = "<3>",
                                           [LOG_LEVEL_WARN] = "<4>",
                                           [LOG_LEVEL_INFO] = "<6>",
                                           [LOG_LEVEL_DEBUG] = "<7>"};
    const int saved_errno = errno; /* callers log an error, and then look at it again */
    const bool is_journal = stderr_is_journal();

    errno = saved_errno;
    return is_journal ? prefixes[level] : "";
}
