/* Connections of strangers to us, who may say whatever they want. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/base/sockaddr.h"
#include "daemon/gossip/internal.h"
#include "election/gossip/wire/message.h"
#include "tests/lib/deadline.h"

enum {
        PORT = 27956,
        TALKERS = 8,
        LENGTH = GOSSIP_STREAM_MAX - 4096, /* of what each one begins to say, */
        SAID = LENGTH - 1, /* and does not end */
};

struct world {
        struct event_base *base;
        struct gossip_streams *streams;
        int talkers[TALKERS];
        size_t n_said[TALKERS];
        unsigned n_cut_off;
        unsigned n_requested;
};

static void requested(void *userdata, uint64_t stream, const struct endpoint *from, struct raw text)
{
        struct world *w = userdata;

        (void)from;
        (void)text;
        w->n_requested++;
        gossip_streams_reply(w->streams, stream, (struct raw){ 0 });
}

static int connect_to_us(void)
{
        struct endpoint at = { .port = PORT };
        struct sockaddr_storage address;
        socklen_t n;
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        assert_true(fd >= 0);
        assert_int_equal(address_parse("127.0.0.1", &at.address), 0);
        n = sockaddr_put(&at, &address);
        assert_int_equal(connect(fd, (const struct sockaddr *)&address, n), 0);
        return fd;
}

/* The head of a message of serf that has @length bytes. */
static void begin_message(int fd, size_t length)
{
        struct buffer b = { 0 };

        buffer_put_u8(&b, MESSAGE_USER);
        msgpack_put_map(&b, 1);
        msgpack_put_string(&b, "UserMsgLen");
        msgpack_put_uint(&b, length);
        assert_int_equal(send(fd, b.bytes, b.n, MSG_NOSIGNAL), b.n);
        buffer_done(&b);
}

/* Says more. False when all is said, or nobody listens any more. */
static bool talk(struct world *w, unsigned i)
{
        static const uint8_t zeros[64 * 1024];
        size_t left = SAID - w->n_said[i];
        ssize_t n;

        if (w->talkers[i] < 0 || left == 0)
                return false;
        n = send(w->talkers[i], zeros, left < sizeof(zeros) ? left : sizeof(zeros),
                 MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n > 0) {
                w->n_said[i] += (size_t)n;
        } else if (errno != EAGAIN) {
                w->n_cut_off++;
                (void)close(w->talkers[i]);
                w->talkers[i] = -1;
        }
        return true;
}

static bool all_have_talked(void *userdata)
{
        struct world *w = userdata;
        bool is_one_talking = false;

        for (unsigned i = 0; i < TALKERS; i++)
                is_one_talking |= talk(w, i);
        (void)event_base_loop(w->base, EVLOOP_NONBLOCK); /* 1: nothing was there */
        return !is_one_talking;
}

static bool one_was_heard(void *userdata)
{
        struct world *w = userdata;

        (void)event_base_loop(w->base, EVLOOP_NONBLOCK); /* the same */
        return w->n_requested == 1;
}

static void those_who_never_end_have_a_limit_together(void **state)
{
        static const struct gossip_streams_events events = { .requested = requested };
        const struct envelope envelope = { 0 };
        struct gossip_streams_config config = { .at = { .port = PORT },
                                                .envelope = &envelope,
                                                .timeout = 60 * USEC_PER_SEC };
        struct world w = { .base = event_base_new() };
        int polite;

        (void)state;
        assert_int_equal(address_parse("127.0.0.1", &config.at.address), 0);
        w.streams = gossip_streams_new(w.base, &config, &events, &w);
        for (unsigned i = 0; i < TALKERS; i++) {
                w.talkers[i] = connect_to_us();
                begin_message(w.talkers[i], LENGTH);
        }
        assert_true(deadline_wait(all_have_talked, &w, 20000));
        assert_in_range(w.n_cut_off, TALKERS - 4, TALKERS - 1);
        polite = connect_to_us();
        begin_message(polite, 0);
        assert_true(deadline_wait(one_was_heard, &w, 20000));
        (void)close(polite);
        for (unsigned i = 0; i < TALKERS; i++) {
                if (w.talkers[i] >= 0)
                        (void)close(w.talkers[i]);
        }
        gossip_streams_free(w.streams);
        event_base_free(w.base);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(those_who_never_end_have_a_limit_together),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
