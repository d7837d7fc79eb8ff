/*
 * A long or bad cable between two tap devices, for kernels without netem. It creates the devices,
 * and they vanish with it.
 *
 *     cable TAP TAP SPARED_ADDRESS
 *
 * A line "DELAY_USEC JITTER_USEC LOSS_PERCENT SIZE_MAX" on standard input describes each direction
 * from then on, and is answered with "ok". Packets keep their order. The size is that of an IP
 * packet, as in an MTU. Only IPv4 is affected, because ARP does not travel far on a real network.
 * Packets from and to SPARED_ADDRESS pass at once. Ends when standard input does. Root.
 */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

/* Frames under way in one direction. More are dropped, as by a router with a full queue. */
#define FRAMES_MAX 2048
#define WAIT_MAX_USEC 999999

struct frame {
        uint64_t due_usec;
        size_t size;
        unsigned char bytes[ETH_FRAME_LEN];
};

struct direction {
        int from_fd, to_fd;
        size_t n_queued, n_delivered;
        struct frame frames[FRAMES_MAX];
};

struct cable {
        uint64_t delay_usec, jitter_usec, loss_percent, size_max;
        in_addr_t spared;
        struct direction directions[2];
};

static uint64_t now_usec(void)
{
        struct timespec t;

        (void)clock_gettime(CLOCK_MONOTONIC, &t); /* cannot fail with this clock */
        return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static uint64_t random_below(uint64_t limit)
{
        return (uint64_t)random() % limit;
}

static int create_tap(const char *name)
{
        struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI };
        int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);

        (void)snprintf(request.ifr_name, sizeof(request.ifr_name), "%s", name);
        if (fd < 0 || ioctl(fd, TUNSETIFF, &request) < 0)
                err(1, "cannot create %s", name);
        return fd;
}

/* Returns false at the end of the input. */
static bool read_settings(struct cable *c)
{
        char line[128], *rest = line;

        if (!fgets(line, sizeof(line), stdin))
                return false;
        c->delay_usec = strtoull(rest, &rest, 10);
        c->jitter_usec = strtoull(rest, &rest, 10);
        c->loss_percent = strtoull(rest, &rest, 10);
        c->size_max = strtoull(rest, &rest, 10);
        if (*rest != '\n' || c->jitter_usec > c->delay_usec || c->size_max == 0)
                errx(2, "invalid settings: %s", line);
        puts("ok");
        return fflush(stdout) == 0;
}

static bool is_spared(const struct cable *c, const struct frame *f)
{
        struct ethhdr ethernet;
        struct iphdr ip;

        if (f->size < sizeof(ethernet) + sizeof(ip))
                return true;
        memcpy(&ethernet, f->bytes, sizeof(ethernet));
        memcpy(&ip, f->bytes + sizeof(ethernet), sizeof(ip));
        return ethernet.h_proto != htons(ETH_P_IP) || ip.saddr == c->spared ||
               ip.daddr == c->spared;
}

static void deliver(const struct direction *d, const struct frame *f)
{
        /* A device that is down refuses the frame, which is then lost. */
        if (write(d->to_fd, f->bytes, f->size) < 0)
                return;
}

static void receive(const struct cable *c, struct direction *d)
{
        struct frame f;
        ssize_t n = read(d->from_fd, f.bytes, sizeof(f.bytes));

        if (n < 0)
                err(1, "cannot read a frame");
        f.size = (size_t)n;
        if (is_spared(c, &f)) {
                deliver(d, &f);
                return;
        }
        if (f.size - ETH_HLEN > c->size_max || random_below(100) < c->loss_percent ||
            d->n_queued - d->n_delivered == FRAMES_MAX)
                return;
        f.due_usec = now_usec() + c->delay_usec - c->jitter_usec +
                     random_below(2 * c->jitter_usec + 1);
        d->frames[d->n_queued++ % FRAMES_MAX] = f;
}

/* Returns the time until the next frame is due, or @wait_usec if that is less. */
static uint64_t deliver_due(struct direction *d, uint64_t wait_usec)
{
        for (; d->n_delivered < d->n_queued; d->n_delivered++) {
                const struct frame *f = &d->frames[d->n_delivered % FRAMES_MAX];
                uint64_t now = now_usec();

                if (f->due_usec > now)
                        return f->due_usec - now < wait_usec ? f->due_usec - now : wait_usec;
                deliver(d, f);
        }
        return wait_usec;
}

static void relay(struct cable *c)
{
        struct pollfd polls[] = { { .fd = c->directions[0].from_fd, .events = POLLIN },
                                  { .fd = c->directions[1].from_fd, .events = POLLIN },
                                  { .fd = STDIN_FILENO, .events = POLLIN } };

        do {
                uint64_t wait_usec = WAIT_MAX_USEC;

                for (size_t i = 0; i < 2; i++)
                        wait_usec = deliver_due(&c->directions[i], wait_usec);
                if (ppoll(polls, 3, &(struct timespec){ .tv_nsec = (long)wait_usec * 1000 }, NULL) <
                    0)
                        err(1, "cannot wait");
                for (size_t i = 0; i < 2; i++)
                        if (polls[i].revents)
                                receive(c, &c->directions[i]);
        } while (!polls[2].revents || read_settings(c));
}

int main(int argc, char **argv)
{
        struct cable *c = calloc(1, sizeof(*c));

        if (!c)
                err(1, "cannot allocate the queues");
        if (argc != 4 || inet_pton(AF_INET, argv[3], &c->spared) != 1)
                errx(2, "usage: cable TAP TAP SPARED_ADDRESS");
        c->size_max = ETH_DATA_LEN;
        c->directions[0].from_fd = c->directions[1].to_fd = create_tap(argv[1]);
        c->directions[1].from_fd = c->directions[0].to_fd = create_tap(argv[2]);
        srandom((unsigned)now_usec());
        (void)setvbuf(stdin, NULL, _IONBF, 0); /* poll() does not see a buffered line */
        relay(c);
        free(c);
        return 0;
}
