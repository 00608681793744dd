/* SIGHUP asks a follower to read its file again. It is blocked except while the follower is idle,
 * because a signal would end a check, or the connection to a member. */
#ifndef QFS_FS_CMD_FOLLOW_HANGUP_H
#define QFS_FS_CMD_FOLLOW_HANGUP_H

void hangup_catch(void);
/* These do nothing without hangup_catch. */
void hangup_block(bool blocks);
bool hangup_has_come(void);
bool hangup_take(void); /* the same, once for each signal */

#endif
