/* The names of this machine's users, for threads that must not wait.
 *
 * A directory such as LDAP may take any time to answer. So a thread of this module asks for names,
 * and the callers get what it has found. The users of /etc/passwd are known from the start. */
#ifndef QFS_FS_ACCOUNTS_H
#define QFS_FS_ACCOUNTS_H

#include <sys/types.h>

enum { ACCOUNTS_NAME_SIZE = 256 };

/* Reads /etc/passwd and starts the thread, which lives as long as the process. 0 or QE_NOMEM. */
int accounts_start(void);
/* False: the user has no name, or it is not known yet. Then `out` is "". Any thread. */
bool accounts_name(uid_t uid, char out[ACCOUNTS_NAME_SIZE]);

#endif
