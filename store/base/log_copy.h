/* A copy of a part of the log, for the command that has stopped the daemon. log.c has the code. */
#ifndef QFS_STORE_BASE_LOG_COPY_H
#define QFS_STORE_BASE_LOG_COPY_H

#define LOG_COPY_NAME "quorumfs-log-copy"

/* Creates the memfd LOG_COPY_NAME, which another process can open in /proc. False: see errno. */
bool log_copy_open(void);
/* From now on, the warnings and errors of that area also go there, each as a line without a prefix.
 * `area` is not copied. */
void log_copy_begin(const char *area);

#endif
