/* How many of the packets to one member have lately been lost. */
#pragma once

#include <stdint.h>

enum { PACKET_LOSS_SAMPLES = 30 };

/* All zero at first. */
struct packet_loss {
        struct packet_count {
                int64_t delivered, lost;
        } total, samples[PACKET_LOSS_SAMPLES]; /* newest first */
};

/* Call it about once a second, with the connection on which we send. */
void packet_loss_sample(struct packet_loss *l, int fd);
/* 0 unless packets are lost again and again. */
unsigned packet_loss_percent(const struct packet_loss *l);
