/*
 * A client that asks an address all the time whether it is there, by ICMP, and keeps a record as the writer
 * does: a line for each request that was answered, with the time on CLOCK_MONOTONIC at which it was sent.
 *
 *     pinger [-i INTERVAL_USEC] ADDRESS
 *
 * Ends on SIGTERM. Lines: "ack NUMBER USEC". Root.
 */
#include <arpa/inet.h>
#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

struct request {
        struct icmphdr header;
        uint64_t number;
        uint64_t sent_usec;
};

static volatile sig_atomic_t ended;

static void on_end(int number)
{
        (void)number;
        ended = 1;
}

static uint64_t now_usec(void)
{
        struct timespec t;

        (void)clock_gettime(CLOCK_MONOTONIC, &t); /* cannot fail with this clock */
        return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static uint16_t checksum(const struct request *r)
{
        uint16_t words[sizeof(*r) / 2];
        uint32_t sum = 0;

        memcpy(words, r, sizeof(*r));
        for (size_t i = 0; i < sizeof(*r) / 2; i++)
                sum += words[i];
        sum = (sum >> 16) + (sum & 0xffff);
        return (uint16_t)~(sum + (sum >> 16));
}

static void ask(int fd, uint64_t number)
{
        struct request r = { .number = number, .sent_usec = now_usec() };

        r.header.type = ICMP_ECHO;
        r.header.un.echo.id = (uint16_t)getpid();
        r.header.checksum = checksum(&r);
        (void)send(fd, &r, sizeof(r), MSG_DONTWAIT); /* one that is lost has no answer */
}

static void take_answers(int fd)
{
        unsigned char packet[sizeof(struct iphdr) + sizeof(struct request)];
        struct request r;

        while (recv(fd, packet, sizeof(packet), MSG_DONTWAIT) == sizeof(packet)) {
                memcpy(&r, packet + sizeof(struct iphdr), sizeof(r));
                if (r.header.type == ICMP_ECHOREPLY && r.header.un.echo.id == (uint16_t)getpid())
                        printf("ack %llu %llu\n", (unsigned long long)r.number,
                               (unsigned long long)r.sent_usec);
        }
}

int main(int argc, char **argv)
{
        struct sockaddr_in to = { .sin_family = AF_INET };
        uint64_t interval = 1000, next, now;
        int option, fd;

        while ((option = getopt(argc, argv, "i:")) != -1) {
                if (option != 'i')
                        return 2;
                interval = strtoull(optarg, NULL, 10);
        }
        if (optind + 1 != argc || inet_pton(AF_INET, argv[optind], &to.sin_addr) != 1)
                return 2;
        fd = socket(AF_INET, SOCK_RAW, IPPROTO_ICMP);
        if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof(to)) < 0) {
                perror("pinger");
                return 1;
        }
        (void)setvbuf(stdout, NULL, _IOLBF, 0); /* at worst the lines come later */
        (void)signal(SIGTERM, on_end);
        next = now_usec();
        for (uint64_t number = 1; !ended;) {
                struct pollfd p = { .fd = fd, .events = POLLIN };
                struct timespec wait = { 0 };

                now = now_usec();
                if (now >= next) {
                        ask(fd, number++);
                        next = now + interval;
                        continue;
                }
                wait.tv_nsec = (long)(next - now) * 1000;
                if (ppoll(&p, 1, &wait, NULL) > 0)
                        take_answers(fd);
        }
        (void)close(fd); /* nothing is left to say */
        return 0;
}
