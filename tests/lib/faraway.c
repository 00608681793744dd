/* faraway TAP TAP MILLISECONDS PERCENT: passes the packets of each of two TAP devices to the other
 * one, that much later, and loses that share of them. Not every kernel has netem. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { QUEUE_PACKETS = 8192, PACKET_BYTES = 1600 };

static struct packet {
    int64_t due_ms;
    int to;
    size_t len;
    char bytes[PACKET_BYTES];
} queue[QUEUE_PACKETS];
static uint64_t n_received, n_sent;
static long delay_ms, loss_percent;

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static int open_tap(const char *name)
{
    struct ifreq device = {.ifr_flags = IFF_TAP | IFF_NO_PI};
    const int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC);

    snprintf(device.ifr_name, sizeof device.ifr_name, "%s", name);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &device))
        err(1, "cannot open the TAP device %s", name);
    return fd;
}

static void receive(int from, int to)
{
    static unsigned short seed[3] = {1, 2, 3};
    struct packet *p = &queue[n_received % QUEUE_PACKETS];
    const ssize_t len = read(from, p->bytes, sizeof p->bytes);

    if (len < 0)
        err(1, "cannot read a packet");
    if (n_received - n_sent == QUEUE_PACKETS - 1 || nrand48(seed) % 100 < loss_percent)
        return;
    p->len = (size_t)len;
    p->to = to;
    p->due_ms = now_ms() + delay_ms;
    n_received++;
}

/* Returns the time until the next packet is due, or -1 if none waits. */
static int send_due(void)
{
    for (; n_sent < n_received; n_sent++) {
        const struct packet *p = &queue[n_sent % QUEUE_PACKETS];
        const int64_t left_ms = p->due_ms - now_ms();

        if (left_ms > 0)
            return (int)left_ms;
        if (write(p->to, p->bytes, p->len) < 0 && errno != EIO) /* EIO: the device is down */
            err(1, "cannot write a packet");
    }
    return -1;
}

int main(int argc, char **argv)
{
    struct pollfd taps[2] = {{.events = POLLIN}, {.events = POLLIN}};

    if (argc != 5)
        errx(2, "usage: faraway TAP TAP MILLISECONDS PERCENT");
    taps[0].fd = open_tap(argv[1]);
    taps[1].fd = open_tap(argv[2]);
    delay_ms = strtol(argv[3], NULL, 10);
    loss_percent = strtol(argv[4], NULL, 10);
    for (;;) {
        if (poll(taps, 2, send_due()) < 0 && errno != EINTR)
            err(1, "cannot wait for a packet");
        for (int i = 0; i < 2; i++)
            if (taps[i].revents)
                receive(taps[i].fd, taps[!i].fd);
    }
}
