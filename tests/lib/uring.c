/* uring SIZE FILE...: reads the start of all files at once by io_uring, each into a buffer of SIZE
 * bytes, and prints what it has got. The exit status is 77 if the kernel forbids io_uring. */
#include <fcntl.h>
#include <linux/io_uring.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FILES_MAX = 64, SIZE_LIMIT = 1 << 17, SKIPPED = 77 };

static char buffers[FILES_MAX][SIZE_LIMIT];

static void check(bool is_true, const char *what)
{
    if (!is_true) {
        perror(what);
        exit(1);
    }
}

static void *map(int ring, size_t size, off_t part)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, ring, part);

    check(memory != MAP_FAILED, "mmap");
    return memory;
}

static void *field(void *queue, uint32_t offset)
{
    return (char *)queue + offset;
}

int main(int argc, char **argv)
{
    struct io_uring_params p = {0};
    const int ring = (int)syscall(SYS_io_uring_setup, FILES_MAX, &p);
    const unsigned n = (unsigned)argc - 2, size = argc > 2 ? (unsigned)atoi(argv[1]) : 0;
    int counts[FILES_MAX] = {0};

    if (ring < 0)
        return SKIPPED;
    check(size > 0 && size <= SIZE_LIMIT && n <= FILES_MAX, "usage");

    void *queue = map(ring, p.sq_off.array + p.sq_entries * sizeof(unsigned), IORING_OFF_SQ_RING);
    struct io_uring_sqe *requests = map(ring, p.sq_entries * sizeof *requests, IORING_OFF_SQES);
    const struct io_uring_cqe *results = field(queue, p.cq_off.cqes);
    unsigned *order = field(queue, p.sq_off.array);

    for (unsigned i = 0; i < n; i++) {
        requests[i] = (struct io_uring_sqe){.opcode = IORING_OP_READ,
                                            .fd = open(argv[i + 2], O_RDONLY),
                                            .addr = (uintptr_t)buffers[i],
                                            .len = size,
                                            .user_data = i};
        check(requests[i].fd >= 0, argv[i + 2]);
        order[i] = i;
    }
    atomic_store((_Atomic unsigned *)field(queue, p.sq_off.tail), n);
    check(syscall(SYS_io_uring_enter, ring, n, n, IORING_ENTER_GETEVENTS, NULL, 0) == n, "submit");
    check(atomic_load((_Atomic unsigned *)field(queue, p.cq_off.tail)) == n, "wait");
    for (unsigned i = 0; i < n; i++)
        counts[results[i].user_data] = results[i].res;
    for (unsigned i = 0; i < n; i++) {
        check(counts[i] >= 0, argv[i + 2]);
        fwrite(buffers[i], 1, (size_t)counts[i], stdout);
    }
    return 0;
}
