/* slownet DEVICE MICROSECONDS: returns each IPv4 packet of a TUN device that much later, with its
 * source and destination exchanged. So a program reaches its own machine by any other address of
 * the device's network, as if from far away. Not every kernel has netem. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "tests/bench/measure.h"

enum { QUEUE = 1024, DELAY_MAX_US = 999999 };

static struct packet {
    int64_t due_ns;
    size_t len;
    union {
        struct iphdr header;
        char bytes[IP_MAXPACKET];
    };
} queue[QUEUE];
static uint64_t n_received, n_sent;

/* The checksums stay right, since they are sums over both addresses. */
static void receive(int tun, int64_t delay_ns)
{
    struct packet *p = &queue[n_received % QUEUE];
    const ssize_t len = read(tun, p->bytes, sizeof p->bytes);
    const uint32_t source = p->header.saddr;

    if (len < 0)
        err(1, "cannot read a packet");
    if (p->header.version != IPVERSION)
        return;
    p->header.saddr = p->header.daddr;
    p->header.daddr = source;
    p->len = (size_t)len;
    p->due_ns = now_ns() + delay_ns;
    n_received++;
}

/* Returns the time until the next packet is due, or 0 if none waits. */
static int64_t send_due(int tun)
{
    for (; n_sent < n_received; n_sent++) {
        const struct packet *p = &queue[n_sent % QUEUE];
        const int64_t left_ns = p->due_ns - now_ns();

        if (left_ns > 0)
            return left_ns;
        if (write(tun, p->bytes, p->len) < 0)
            err(1, "cannot write a packet");
    }
    return 0;
}

int main(int argc, char **argv)
{
    struct ifreq device = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    const int64_t delay_us = argc == 3 ? strtol(argv[2], NULL, 10) : 0;
    int tun;

    if (delay_us < 1 || delay_us > DELAY_MAX_US)
        errx(2, "usage: slownet DEVICE MICROSECONDS (1 to %d)", DELAY_MAX_US);
    snprintf(device.ifr_name, sizeof device.ifr_name, "%s", argv[1]);
    tun = open("/dev/net/tun", O_RDWR | O_CLOEXEC);
    if (tun < 0 || ioctl(tun, TUNSETIFF, &device) || prctl(PR_SET_TIMERSLACK, 1UL))
        err(1, "cannot open the TUN device %s", argv[1]);
    for (;;) {
        const struct timespec left = {.tv_nsec = send_due(tun)};
        struct pollfd ready = {.fd = n_received - n_sent < QUEUE ? tun : -1, .events = POLLIN};

        if (ppoll(&ready, 1, left.tv_nsec ? &left : NULL, NULL) < 0 && errno != EINTR)
            err(1, "cannot wait for a packet");
        if (ready.revents)
            receive(tun, delay_us * 1000);
    }
}
