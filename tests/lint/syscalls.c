/* For syscalls.sh: reads lines "NAME NUMBER", and prints what proc_see makes of each call. The
 * first argument of the call is 3. The others have no flag, and then all flags. */
#include <stdio.h>

#include "fs/mount/host/proc.h"
#include "fs/mount/host/proc_kept.h"

static char number[16];
static const char *flags;

ssize_t proc_kept_read(pid_t tid, enum proc_kept_file which, char *out, size_t size)
{
    (void)tid;
    (void)which;
    return snprintf(out, size, "%s 0x3 %s 0x7ffd00000000 0x1000\n", number, flags);
}

static void print_call(const char *arguments)
{
    struct proc_seen seen;

    flags = arguments;
    seen = proc_see(1);
    printf(" fd=%d,kind=%d,opens=%d,creates=%d,splices=%d", seen.fd, (int)seen.kind, seen.opens,
           seen.creates, seen.splices);
}

int main(void)
{
    char name[64];

    while (scanf("%63s %15s", name, number) == 2) {
        printf("%s", name);
        print_call("0x10000000 0x0 0x0 0x0 0x0");
        print_call("0xffff 0xffff 0xffff 0xffff 0xffff");
        printf("\n");
    }
    return 0;
}
