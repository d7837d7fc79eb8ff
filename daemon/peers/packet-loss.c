/*
 * Packet loss on the way to a member, from the kernel's counters of our connection. TCP hides it
 * from everybody else: it shows only as late renewals.
 */
#include "daemon/peers/packet-loss.h"

#include <linux/tcp.h> /* the C library's struct tcp_info lacks the counters */
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

enum {
        LOSSY_SAMPLES_MIN = 5, /* fewer are one short outage, and no lossy link */
        CLEAN_SAMPLES = 10, /* in a row, after which the link counts as repaired */
};

void packet_loss_sample(struct packet_loss *l, int fd)
{
        struct packet_count now, before = l->total;
        struct tcp_info info = { 0 };
        socklen_t n = sizeof(info);

        if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n) < 0)
                return;
        /* The receiver reports a packet that it got twice. That one was only late. */
        now = (struct packet_count){ .delivered = info.tcpi_delivered,
                                     .lost = (int64_t)info.tcpi_total_retrans -
                                             info.tcpi_dsack_dups };
        if (now.delivered == before.delivered)
                return; /* an outage makes one sample, at its end */
        l->total = now;
        if (now.delivered < before.delivered)
                return; /* a new connection */
        memmove(l->samples + 1, l->samples, sizeof(l->samples) - sizeof(l->samples[0]));
        l->samples[0] = (struct packet_count){ now.delivered - before.delivered,
                                               now.lost - before.lost };
}

unsigned packet_loss_percent(const struct packet_loss *l)
{
        struct packet_count sum = { 0 };
        unsigned n_lossy = 0;

        for (unsigned i = 0; i < PACKET_LOSS_SAMPLES && (n_lossy > 0 || i < CLEAN_SAMPLES); i++) {
                sum.delivered += l->samples[i].delivered;
                sum.lost += l->samples[i].lost;
                n_lossy += l->samples[i].lost > 0;
        }
        if (n_lossy < LOSSY_SAMPLES_MIN || sum.lost <= 0)
                return 0;
        return (unsigned)(100 * sum.lost / (sum.delivered + sum.lost));
}
