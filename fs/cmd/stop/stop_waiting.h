/* `quorumfs stop` for a mount that waits for its next daemon. A call on that mount would wait too,
 * so this looks at the processes qfs-linger instead. */
#ifndef QFS_FS_CMD_STOP_STOP_WAITING_H
#define QFS_FS_CMD_STOP_STOP_WAITING_H

/* Ends the process that keeps the mount with this "MAJOR:MINOR", which leaves the mount dead.
 * False: the mount does not wait, or its daemon has come meanwhile. */
bool stop_waiting_mount(const char *device);

#endif
