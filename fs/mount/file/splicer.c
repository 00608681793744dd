#include "fs/mount/file/splicer.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "fs/mount/file/dropped.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/host/proc.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { QUIET_S = 60 }; /* a server may give up for each request */

void splicer_has_read(struct splicer *s, const struct fuse_file_info *fi)
{
    s->refused = 0;
    if (!kernel_reads_page(fi))
        *s = (struct splicer){.has_spliced = s->has_spliced, .is_direct = fi->flags & O_DIRECT};
}

bool splicer_may_be_padded(const struct splicer *s, int64_t size, off_t off)
{
    return s->served && off > size && off <= s->page_off + getpagesize();
}

void splicer_refuse(struct splicer *s, pid_t tid)
{
    s->refused = proc_tgid(tid);
    proc_comm(s->refused, s->refused_name);
}

/* Each program gets one line in QUIET_S, and all together get GAVE_UP_MAX. */
static bool is_due(struct inode_table *t, const char *name)
{
    const int64_t now_ns = clock_boottime_ns();
    struct named_program *vacant = NULL;

    for (struct named_program *p = t->gave_up; p < t->gave_up + GAVE_UP_MAX; p++) {
        if (p->until_ns <= now_ns)
            vacant = p;
        else if (!strcmp(p->name, name))
            return false;
    }
    if (!vacant)
        return false;
    vacant->until_ns = now_ns + QUIET_S * SECOND;
    memcpy(vacant->name, name, sizeof vacant->name);
    return true;
}

void splicer_close(struct fs *fs, const struct splicer *s, uint64_t ino)
{
    struct buf path = {0};

    if (!s->refused || !is_due(fs->inodes, s->refused_name))
        return;
    dropped_path(fs, &(struct inode){.ino = ino}, &path);
    log_warn("mount",
             "pid %d (%s) gave up reading \"%s\", because sendfile or splice failed while the file "
             "was being changed: replace the file by rename, or turn off sendfile in that program",
             (int)s->refused, s->refused_name, buf_cstr(&path));
    buf_fini(&path);
}
