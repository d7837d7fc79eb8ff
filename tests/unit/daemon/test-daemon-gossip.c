/* Two members in one process, over real sockets of both families of addresses, open and sealed. */
#include <arpa/inet.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>
#include <event2/event.h>

#include "daemon/base/sockaddr.h"
#include "daemon/gossip/gossip.h"
#include "daemon/gossip/internal.h"
#include "daemon/gossip/rpc.h"
#include "election/gossip/wire/msgpack.h"
#include "tests/lib/deadline.h"
#include "tests/lib/ipv6.h"
#include "tests/lib/skip.h"
#include "tests/lib/tempdir.h"

#define KEY "AAECAwQFBgcICQoLDA0ODw=="

enum { PORT = 27946, WAIT_MSEC = 20000 };

/* One member with all that it needs. */
struct side {
        struct conf conf;
        struct conf_member members[2];
        char name[8];
        struct tempdir dir;
        struct gossiper *gossiper;
        unsigned n_failed; /* reports about the other one */
        char event[32]; /* the last one that was heard */
};

static void hear(void *userdata, const struct gossip_effect *e)
{
        struct side *s = userdata;

        s->n_failed += e->type == GOSSIP_CHANGED && e->change == GOSSIP_MEMBER_FAILED;
        if (e->type == GOSSIP_HEARD_EVENT)
                (void)snprintf(s->event, sizeof(s->event), "%s %.*s", e->name, (int)e->payload.n,
                               (const char *)e->payload.bytes);
}

static void prepare(struct side *s, unsigned i, const char *address, const char *key)
{
        static char *no_texts[1];
        static char empty[1];

        *s = (struct side){ 0 };
        tempdir_make(&s->dir);
        for (unsigned k = 0; k < 2; k++) {
                static char names[2][4] = { "a", "b" };

                s->members[k] = (struct conf_member){ .id = (node_id)(k + 1),
                                                      .name = names[k],
                                                      .gossip_port = (uint16_t)(PORT + k) };
                assert_int_equal(address_parse(address, &s->members[k].address), 0);
                s->conf.cluster.members[k] = &s->members[k];
        }
        s->conf.cluster.n_members = 2;
        s->conf.self = (node_id)(i + 1);
        s->conf.node = (struct conf_node){ .name = s->members[i].name,
                                           .address = s->members[i].address,
                                           .data_dir = s->dir.dir };
        s->conf.gossip = (struct conf_gossip){ .enabled = true,
                                               .profile = CONF_GOSSIP_LOCAL,
                                               .advertise = s->members[i].address,
                                               .join = no_texts,
                                               .tags = no_texts,
                                               .key = (char *)key,
                                               .keyring_file = empty,
                                               .label = empty,
                                               .rpc_listen = empty,
                                               .rpc_key = empty };
}

/* Alive, and it has answered a ping. */
static bool knows(const struct side *s, const char *name)
{
        struct gossip_member m;

        return gossip_member_by_name(gossiper_core(s->gossiper), name, &m) &&
               m.status == GOSSIP_ALIVE && m.has_rtt;
}

struct world {
        struct event_base *base;
        struct side sides[2];
        bool (*condition)(struct world *w);
};

static bool turn(void *userdata)
{
        struct world *w = userdata;

        (void)event_base_loop(w->base, EVLOOP_NONBLOCK); /* 1: nothing was there */
        return w->condition(w);
}

static void run_until(struct world *w, bool (*condition)(struct world *w))
{
        w->condition = condition;
        assert_true(deadline_wait(turn, w, WAIT_MSEC));
}

static bool know_each_other(struct world *w)
{
        return knows(&w->sides[0], "b") && knows(&w->sides[1], "a");
}

static bool b_has_heard(struct world *w)
{
        return strcmp(w->sides[1].event, "deploy v1") == 0;
}

static void read_memory_of_b(const struct world *w, struct gossip_memory *ret)
{
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s/gossip", w->sides[1].dir.dir);
        gossip_memory_read(path, ret);
}

static bool b_remembers_both(struct world *w)
{
        struct gossip_memory memory;

        read_memory_of_b(w, &memory);
        return memory.n == 2;
}

/* Or it hears it again after its next start. */
static bool b_remembers_the_event(struct world *w)
{
        struct gossip_memory memory;

        read_memory_of_b(w, &memory);
        return memory.clocks.events > 0;
}

static bool b_is_missed(struct world *w)
{
        return w->sides[0].n_failed == 1;
}

static void start(struct world *w, unsigned i)
{
        assert_int_equal(
                gossiper_new(w->base, &w->sides[i].conf, false, hear, &w->sides[i], &w->sides[i].gossiper),
                0);
}

static void meet(const char *address, const char *key)
{
        struct world w = { .base = event_base_new() };
        struct gossip_event event = { .type = GOSSIP_SEND_EVENT,
                                      .name = "deploy",
                                      .payload = { (const uint8_t *)"v1", 2 } };

        assert_non_null(w.base);
        for (unsigned i = 0; i < 2; i++) {
                prepare(&w.sides[i], i, address, key);
                start(&w, i);
        }
        run_until(&w, know_each_other);
        assert_int_equal(gossiper_is_sealed(w.sides[0].gossiper), key[0] != '\0');
        run_until(&w, b_remembers_both);
        (void)gossiper_order(w.sides[0].gossiper, &event, NULL, NULL);
        run_until(&w, b_has_heard);
        run_until(&w, b_remembers_the_event);
        /* Its machine refuses what is sent to it: the death is known although nobody else can confirm it. */
        gossiper_free(w.sides[1].gossiper);
        run_until(&w, b_is_missed);
        start(&w, 1);
        run_until(&w, know_each_other);
        for (unsigned i = 0; i < 2; i++) {
                gossiper_free(w.sides[i].gossiper);
                tempdir_remove(&w.sides[i].dir);
        }
        event_base_free(w.base);
}

static void two_members_meet_over_ipv4(void **state)
{
        (void)state;
        meet("127.0.0.1", "");
}

static void two_members_meet_over_ipv6(void **state)
{
        (void)state;
        if (!has_ipv6())
                skip_because("no IPv6");
        meet("::1", "");
}

static void two_members_meet_sealed(void **state)
{
        (void)state;
        meet("127.0.0.1", KEY);
}

/* Of the cluster a knows nobody. */
static void a_member_is_found_by_the_name_of_its_host(void **state)
{
        static char contact[] = "localhost:27947";
        char *join[] = { contact, NULL };
        struct world w = { .base = event_base_new() };

        (void)state;
        for (unsigned i = 0; i < 2; i++) {
                prepare(&w.sides[i], i, "127.0.0.1", "");
                w.sides[i].conf.cluster.n_members = 1;
        }
        w.sides[0].conf.gossip.join = join;
        w.sides[1].conf.cluster.members[0] = &w.sides[1].members[1];
        for (unsigned i = 0; i < 2; i++)
                start(&w, i);
        run_until(&w, know_each_other);
        for (unsigned i = 0; i < 2; i++) {
                gossiper_free(w.sides[i].gossiper);
                tempdir_remove(&w.sides[i].dir);
        }
        event_base_free(w.base);
}

struct client {
        struct world *world;
        int fd;
        char answers[64 * 1024];
        size_t n;
};

static bool has_ended(void *userdata)
{
        struct client *c = userdata;
        ssize_t n = recv(c->fd, c->answers + c->n, sizeof(c->answers) - c->n, MSG_DONTWAIT);

        c->n += n > 0 ? (size_t)n : 0;
        (void)event_base_loop(c->world->base, EVLOOP_NONBLOCK); /* 1: nothing was there */
        return n == 0;
}

static void put_request(struct buffer *b, const char *command, unsigned sequence, const char *key)
{
        msgpack_put_map(b, 2);
        msgpack_put_string(b, "Command");
        msgpack_put_string(b, command);
        msgpack_put_string(b, "Seq");
        msgpack_put_uint(b, sequence);
        msgpack_put_map(b, 1);
        msgpack_put_string(b, key);
}

static enum gossip_rpc_verdict allow_all(void *userdata, const struct gossip_rpc_attempt *attempt)
{
        (void)userdata;
        (void)attempt;
        return GOSSIP_RPC_ALLOWED;
}

static enum gossip_rpc_verdict refuse_all(void *userdata, const struct gossip_rpc_attempt *attempt)
{
        (void)userdata;
        (void)attempt;
        return GOSSIP_RPC_REFUSED;
}

/* Asks for @n_streams, and reads until the port has closed the connection: by itself, or for an unknown command. */
static void ask_for_streams(struct client *client, gossip_rpc_guard *guard, unsigned n_streams)
{
        struct endpoint at = { .port = PORT + 10 };
        struct world w = { .base = event_base_new() };
        struct sockaddr_storage address;
        struct gossip_rpc *rpc;
        struct buffer b = { 0 };
        socklen_t n;

        *client = (struct client){ .world = &w, .fd = socket(AF_INET, SOCK_STREAM, 0) };
        prepare(&w.sides[0], 0, "127.0.0.1", "");
        start(&w, 0);
        at.address = w.sides[0].members[0].address;
        rpc = gossip_rpc_new(w.base, &at, "", w.sides[0].gossiper, guard, NULL);
        put_request(&b, "handshake", 0, "Version");
        msgpack_put_uint(&b, 1);
        for (unsigned i = 1; i <= n_streams + 1; i++) {
                put_request(&b, i <= n_streams ? "stream" : "unknown", i, "Type");
                msgpack_put_string(&b, "*");
        }
        n = sockaddr_put(&at, &address);
        assert_int_equal(connect(client->fd, (const struct sockaddr *)&address, n), 0);
        assert_int_equal(send(client->fd, b.bytes, b.n, 0), b.n);
        assert_true(deadline_wait(has_ended, client, WAIT_MSEC));
        client->world = NULL;
        buffer_done(&b);
        (void)close(client->fd);
        gossip_rpc_free(rpc);
        gossiper_free(w.sides[0].gossiper);
        tempdir_remove(&w.sides[0].dir);
        event_base_free(w.base);
}

static void a_client_of_serf_has_a_limit_of_streams(void **state)
{
        struct client client;

        (void)state;
        ask_for_streams(&client, allow_all, 100);
        assert_non_null(memmem(client.answers, client.n, "Too many requests", 17));
}

static void a_refusal_leaves_the_connection_open(void **state)
{
        struct client client;

        (void)state;
        ask_for_streams(&client, refuse_all, 1);
        assert_non_null(memmem(client.answers, client.n, "Permission denied", 17));
        assert_non_null(memmem(client.answers, client.n, "Unsupported command", 19));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(two_members_meet_over_ipv4),
                cmocka_unit_test(two_members_meet_over_ipv6),
                cmocka_unit_test(two_members_meet_sealed),
                cmocka_unit_test(a_member_is_found_by_the_name_of_its_host),
                cmocka_unit_test(a_client_of_serf_has_a_limit_of_streams),
                cmocka_unit_test(a_refusal_leaves_the_connection_open),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
