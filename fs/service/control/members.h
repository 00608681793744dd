/* The files in .quorum/members/ID. */
#ifndef QFS_FS_SERVICE_CONTROL_MEMBERS_H
#define QFS_FS_SERVICE_CONTROL_MEMBERS_H

#include "fs/service/control/files.h"

enum {
    FILE_DIR,
    FILE_ADDRESS,
    FILE_ROLE,
    FILE_STATE,
    FILE_APPLIED,
    FILE_LAG,
    FILE_KEY,
    FILE_HOST,
    FILE_RELEASE,
    N_FILES
};

extern const struct member_file {
    const char *name;
    mode_t mode;
} member_files[N_FILES];

uint32_t member_parse_id(const char *name);
int member_look_up(const struct service *sv, uint32_t id, struct replica_member *out);
int member_read_file(const struct service *sv, uint32_t id, int file, struct buf *out);

#endif
