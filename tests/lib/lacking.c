/* lacking FEATURE COMMAND...: runs a command as if the kernel lacked something.
 *
 *   ipv6         booted with ipv6.disable=1
 *   aio          built without CONFIG_AIO
 *   utimensat    a seccomp profile forbids it */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static const struct feature {
    const char *name;
    unsigned call, error;
    unsigned argument; /* the first one; 0: any */
} features[] = {
    {"ipv6", SYS_socket, EAFNOSUPPORT, AF_INET6},
    {"aio", SYS_io_setup, ENOSYS, 0},
    {"utimensat", SYS_utimensat, EPERM, 0},
};

static int take_away(const struct feature *f)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, f->call, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, f->argument, 0, f->argument != 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | f->error),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };

    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER,
                 &(struct sock_fprog){sizeof steps / sizeof *steps, steps});
}

int main(int argc, char **argv)
{
    for (size_t i = 0; argc > 2 && i < sizeof features / sizeof *features; i++)
        if (!strcmp(argv[1], features[i].name)) {
            if (!take_away(&features[i]))
                execvp(argv[2], argv + 2);
            perror("lacking");
            return 2;
        }
    fputs("usage: lacking ipv6|aio|utimensat COMMAND...\n", stderr);
    return 2;
}
