/*
 * Each request is a header and, for most commands, a body; answers are headers with the number of the
 * request and perhaps a body. All are maps of msgpack without anything between them.
 */
#include "daemon/gossip/rpc-internal.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "daemon/base/port.h"
#include "daemon/base/tcp.h"
#include "election/base/memory.h"

#define SILENCE_MAX (60 * USEC_PER_SEC) /* of unanswered bytes, as TCP counts them */

enum { VERSION = 1, LATER_USEC = 5000 };

struct header {
        struct raw command;
        uint64_t sequence;
};

static const struct msgpack_field request_fields[] = {
        { "Command", MSGPACK_RAW, offsetof(struct header, command) },
        { "Seq", MSGPACK_U64, offsetof(struct header, sequence) },
        { 0 },
};

static const struct msgpack_field answer_fields[] = {
        { "Error", MSGPACK_RAW, offsetof(struct header, command) },
        { "Seq", MSGPACK_U64, offsetof(struct header, sequence) },
        { 0 },
};

#define BODY(field) offsetof(struct body, field)

/* clang-format off */
static const struct msgpack_field body_fields[] = {
        { "AuthKey",     MSGPACK_RAW,  BODY(auth_key) },
        { "Coalesce",    MSGPACK_BOOL, BODY(coalesce) },
        { "DeleteTags",  MSGPACK_ANY,  BODY(delete_tags) },
        { "Existing",    MSGPACK_ANY,  BODY(existing) },
        { "FilterNodes", MSGPACK_ANY,  BODY(filter_nodes) },
        { "FilterTags",  MSGPACK_ANY,  BODY(filter_tags) },
        { "ID",          MSGPACK_U64,  BODY(id) },
        { "Key",         MSGPACK_RAW,  BODY(key) },
        { "Name",        MSGPACK_RAW,  BODY(name) },
        { "Node",        MSGPACK_RAW,  BODY(node) },
        { "Payload",     MSGPACK_RAW,  BODY(payload) },
        { "Prune",       MSGPACK_BOOL, BODY(prune) },
        { "RelayFactor", MSGPACK_U8,   BODY(relays) },
        { "Replay",      MSGPACK_BOOL, BODY(replay) },
        { "RequestAck",  MSGPACK_BOOL, BODY(wants_acks) },
        { "Status",      MSGPACK_RAW,  BODY(status) },
        { "Stop",        MSGPACK_U64,  BODY(stop) },
        { "Tags",        MSGPACK_ANY,  BODY(tags) },
        { "Timeout",     MSGPACK_I64,  BODY(timeout) },
        { "Type",        MSGPACK_RAW,  BODY(type) },
        { "Version",     MSGPACK_I64,  BODY(version) },
        { 0 },
};
/* clang-format on */

/* Answers. */

void rpc_put_header(struct buffer *b, uint64_t sequence, const char *error)
{
        struct header h = { .command = raw_of(error), .sequence = sequence };

        msgpack_put_struct(b, answer_fields, &h);
}

void rpc_send(struct client *c, struct buffer *b)
{
        struct evbuffer *output = bufferevent_get_output(c->connection);

        if (evbuffer_get_length(output) + b->n > GOSSIP_RPC_OUTPUT_MAX ||
            bufferevent_write(c->connection, b->bytes, b->n) < 0)
                c->is_ending = true; /* it does not read: it is cut off when the loop comes to it */
        buffer_done(b);
}

void rpc_reply(struct client *c, uint64_t sequence, const char *error)
{
        struct buffer b = { 0 };

        rpc_put_header(&b, sequence, error);
        rpc_send(c, &b);
}

/* Text in terms of C, cut where it is too long. */
char *rpc_text(struct raw text, char *ret, size_t size)
{
        size_t n = text.n < size - 1 ? text.n : size - 1;

        if (n > 0)
                memcpy(ret, text.bytes, n);
        ret[n] = '\0';
        return ret;
}

void rpc_put_member(struct buffer *b, const struct gossip_member *m)
{
        static const char *const versions[] = { "ProtocolMin", "ProtocolMax", "ProtocolCur",
                                                "DelegateMin", "DelegateMax", "DelegateCur" };
        const struct address *a = &m->endpoint.address;

        msgpack_put_map(b, 11);
        msgpack_put_string(b, "Name");
        msgpack_put_string(b, m->name);
        msgpack_put_string(b, "Addr");
        msgpack_put_raw(b, (struct raw){ (const uint8_t *)&a->v6, address_size(a) });
        msgpack_put_string(b, "Port");
        msgpack_put_uint(b, m->endpoint.port);
        msgpack_put_string(b, "Tags");
        msgpack_put_map(b, m->n_tags);
        for (size_t i = 0; i < m->n_tags; i++) {
                msgpack_put_string(b, m->tags[i].key);
                msgpack_put_string(b, m->tags[i].value);
        }
        msgpack_put_string(b, "Status");
        msgpack_put_string(b, gossip_status_name(m->status));
        for (unsigned i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
                msgpack_put_string(b, versions[i]);
                msgpack_put_uint(b, m->versions[i]);
        }
}

/* Tasks. */

static void task_free(struct task *t)
{
        buffer_done(&t->keys);
        buffer_done(&t->messages);
        free(t);
}

void rpc_task_end(struct task *t)
{
        if (t->client)
                DL_DELETE(t->client->tasks, t);
        t->client = NULL;
        t->is_over = true;
        if (!t->is_starting)
                task_free(t);
}

void rpc_on_effect(void *userdata, const struct gossip_effect *e)
{
        struct task *t = userdata;

        t->hear(t, e);
        if (e->type == GOSSIP_ANSWERED)
                rpc_task_end(t);
}

struct task *rpc_task_new(struct client *c, uint64_t sequence,
                          void (*hear)(struct task *t, const struct gossip_effect *e))
{
        struct task *t = must_alloc(1, sizeof(*t));

        *t = (struct task){ .client = c, .sequence = sequence, .hear = hear, .is_starting = true };
        DL_APPEND(c->tasks, t);
        return t;
}

void rpc_task_started(struct task *t, uint64_t number)
{
        t->is_starting = false;
        t->number = number;
        if (t->is_over)
                task_free(t);
}

/* Its client does not want it any more. */
void rpc_task_stop(struct task *t)
{
        struct gossiper *g = t->client->rpc->gossiper;

        if (t->is_stream)
                gossiper_unlisten(g, t);
        else
                gossiper_forget(g, t->number);
        rpc_task_end(t);
}

static void hear_end(struct task *t, const struct gossip_effect *e)
{
        if (e->type == GOSSIP_ANSWERED)
                rpc_reply(t->client, t->sequence, e->ok ? "" : e->text);
}

void rpc_order(struct client *c, uint64_t sequence, struct gossip_event *event)
{
        struct task *t = rpc_task_new(c, sequence, hear_end);

        rpc_task_started(t, gossiper_order(c->rpc->gossiper, event, rpc_on_effect, t));
}

/* Commands. */

static void handshake(struct client *c, uint64_t sequence, const struct body *b)
{
        const char *problem = "";

        if (c->is_greeted)
                problem = "Handshake already performed";
        else if (b->version != VERSION)
                problem = "Unsupported IPC version";
        else
                c->is_greeted = true;
        rpc_reply(c, sequence, problem);
}

static bool is_key(const struct client *c, struct raw key)
{
        return key.n == strlen(c->rpc->key) && CRYPTO_memcmp(key.bytes, c->rpc->key, key.n) == 0;
}

static void auth(struct client *c, uint64_t sequence, const struct body *b)
{
        c->is_known = is_key(c, b->auth_key);
        rpc_reply(c, sequence, c->is_known ? "" : "Invalid authentication token");
}

/* clang-format off */
static const struct command {
        const char *name;
        bool has_body;
        bool is_order;
        void (*run)(struct client *c, uint64_t sequence, const struct body *b);
} commands[] = {
        { "handshake",        true,  false, handshake }, /* these two come first */
        { "auth",             true,  false, auth },
        { "event",            true,  true,  rpc_event },
        { "force-leave",      true,  true,  rpc_force_leave },
        { "join",             true,  true,  rpc_join },
        { "members",          false, false, rpc_members },
        { "members-filtered", true,  false, rpc_members },
        { "tags",             true,  true,  rpc_tags },
        { "stream",           true,  false, rpc_stream },
        { "monitor",          true,  false, rpc_monitor },
        { "stop",             true,  false, rpc_stop },
        { "leave",            false, true,  rpc_leave },
        { "query",            true,  true,  rpc_query },
        { "respond",          true,  true,  rpc_respond },
        { "install-key",      true,  true,  rpc_install_key },
        { "use-key",          true,  true,  rpc_use_key },
        { "remove-key",       true,  true,  rpc_remove_key },
        { "list-keys",        false, true,  rpc_list_keys },
        { "stats",            false, false, rpc_stats },
        { "get-coordinate",   true,  false, rpc_get_coordinate },
};
/* clang-format on */

enum { HANDSHAKE = 0, AUTH = 1, N_COMMANDS = sizeof(commands) / sizeof(commands[0]) };

static void end_with(struct client *c, uint64_t sequence, const char *error)
{
        rpc_reply(c, sequence, error);
        c->is_ending = true;
}

/*
 * Where serf's client expects a body, it shows the error only after it has read one. The connection stays: of an error
 * and an end that come together, the client shows either.
 */
static void deny(struct client *c, uint64_t sequence)
{
        struct buffer b = { 0 };

        rpc_put_header(&b, sequence, "Permission denied: this needs root or the group failoverd");
        msgpack_put_map(&b, 0);
        rpc_send(c, &b);
}

static unsigned count_tasks(const struct client *c)
{
        const struct task *t;
        unsigned n = 0;

        DL_FOREACH(c->tasks, t)
                n++;
        return n;
}

static enum gossip_rpc_verdict ask_guard(struct client *c, const struct command *command,
                                         const struct body *b)
{
        const struct gossip_rpc_attempt attempt = {
                .fd = bufferevent_getfd(c->connection),
                .from = c->from,
                .command = command->name,
                .is_order = command->is_order,
                .is_on_loopback = c->rpc->is_on_loopback,
                .needs_key = c->rpc->key[0] != '\0',
                .has_key = command == &commands[AUTH] ? is_key(c, b->auth_key) : c->is_known,
        };

        return c->is_greeted ? c->rpc->guard(c->rpc->userdata, &attempt) : GOSSIP_RPC_ALLOWED;
}

/* False: not yet. */
static bool run(struct client *c, const struct command *command, uint64_t sequence,
                const struct body *b)
{
        enum gossip_rpc_verdict verdict = ask_guard(c, command, b);

        if (verdict == GOSSIP_RPC_LATER) {
                loop_timer_start(&c->later, LATER_USEC);
                return false;
        }
        if (!c->is_greeted && command != &commands[HANDSHAKE])
                end_with(c, sequence, "Handshake required");
        else if (!c->is_known && command != &commands[HANDSHAKE] && command != &commands[AUTH])
                rpc_reply(c, sequence, "Authentication required");
        else if (verdict == GOSSIP_RPC_REFUSED && !c->rpc->key[0])
                deny(c, sequence);
        else if (count_tasks(c) == TASKS_MAX && command->run != rpc_stop)
                end_with(c, sequence, "Too many requests are pending");
        else
                command->run(c, sequence, b);
        return true;
}

/* Takes one request if it is whole. */
static bool take_request(struct client *c, struct reader *r)
{
        struct reader whole = *r;
        struct header h;
        struct body b = { 0 };
        size_t i = 0;

        msgpack_get_struct(&whole, request_fields, sizeof(h), &h);
        if (whole.failed)
                return false;
        while (i < N_COMMANDS && !raw_equal(h.command, raw_of(commands[i].name)))
                i++;
        if (i == N_COMMANDS) {
                end_with(c, h.sequence, "Unsupported command");
                return false;
        }
        if (commands[i].has_body)
                msgpack_get_struct(&whole, body_fields, sizeof(b), &b);
        if (whole.failed || !run(c, &commands[i], h.sequence, &b))
                return false;
        *r = whole;
        return true;
}

/* Connections. */

static void client_free(struct client *c)
{
        while (c->tasks)
                rpc_task_stop(c->tasks);
        DL_DELETE(c->rpc->clients, c);
        c->rpc->n_clients--;
        loop_timer_done(&c->later);
        bufferevent_free(c->connection);
        free(c);
}

static void on_read(struct bufferevent *connection, void *userdata)
{
        struct evbuffer *input = bufferevent_get_input(connection);
        size_t n = evbuffer_get_length(input);
        struct client *c = userdata;
        struct reader r = reader_of(evbuffer_pullup(input, -1), n);

        while (r.n > 0 && !c->is_ending && take_request(c, &r))
                ;
        (void)evbuffer_drain(input, n - r.n); /* they are there */
        if (r.n > GOSSIP_RPC_REQUEST_MAX ||
            (c->is_ending && evbuffer_get_length(bufferevent_get_output(connection)) == 0))
                client_free(c);
}

static void on_later(void *userdata)
{
        struct client *c = userdata;

        on_read(c->connection, c);
}

static void on_written(struct bufferevent *connection, void *userdata)
{
        struct client *c = userdata;

        (void)connection;
        if (c->is_ending)
                client_free(c);
}

static void on_end(struct bufferevent *connection, short what, void *userdata)
{
        (void)connection;
        (void)what;
        client_free(userdata);
}

static void on_acceptable(evutil_socket_t fd, short what, void *userdata)
{
        struct gossip_rpc *r = userdata;
        struct address from;
        int connection = tcp_accept((int)fd, SILENCE_MAX, &from);
        struct client *c;

        (void)what;
        if (connection < 0)
                return;
        c = must_alloc(1, sizeof(*c));
        *c = (struct client){ .rpc = r, .from = from, .is_known = !r->key[0] };
        if (r->n_clients < GOSSIP_RPC_CLIENTS_MAX)
                c->connection = bufferevent_socket_new(r->base, connection, BEV_OPT_CLOSE_ON_FREE);
        if (!c->connection) {
                (void)close(connection); /* never used */
                free(c);
                return;
        }
        loop_timer_init(&c->later, r->base, on_later, c);
        DL_APPEND(r->clients, c);
        r->n_clients++;
        bufferevent_setcb(c->connection, on_read, on_written, on_end, c);
        (void)bufferevent_enable(c->connection, EV_READ | EV_WRITE); /* a new one can be */
}

struct gossip_rpc *gossip_rpc_new(struct event_base *base, const struct endpoint *at,
                                  const char *key, struct gossiper *gossiper,
                                  gossip_rpc_guard *guard, void *userdata)
{
        struct gossip_rpc *r = must_alloc(1, sizeof(*r));

        *r = (struct gossip_rpc){ .base = base,
                                  .gossiper = gossiper,
                                  .guard = guard,
                                  .userdata = userdata,
                                  .is_on_loopback = address_is_loopback(&at->address),
                                  .key = must_copy(key, strlen(key)) };
        r->port = port_new(base, &(struct port_config){ .at = *at,
                                                        .user = "serf's clients (rpc_listen)",
                                                        .open = tcp_listen,
                                                        .readable = on_acceptable,
                                                        .userdata = r });
        return r;
}

void gossip_rpc_free(struct gossip_rpc *r)
{
        if (!r)
                return;
        while (r->clients)
                client_free(r->clients);
        port_free(r->port);
        free(r->key);
        free(r);
}
