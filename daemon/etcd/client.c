/* Runs a transaction at one of several endpoints, and logs in when etcd asks for it. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/etcd/internal.h"
#include "election/base/cleanup.h"
#include "election/base/etcd-head.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/files.h"

/* Checking a password is slow on purpose, and etcd's other clients must not suffer for a wrong one. */
#define LOGIN_TIMEOUT_MIN (5 * USEC_PER_SEC)
#define LOGIN_PAUSE (3 * USEC_PER_SEC)
#define PROBE_TIMEOUT (5 * USEC_PER_SEC)

enum { HTTP_STATUS_OK = 200 };

struct etcd_client {
        const struct conf_etcd *conf;
        size_t endpoint;
        struct etcd_addresses addresses;
        struct etcd_connection connection;
        unsigned n_unanswered; /* in a row */
        char *token; /* or NULL */
        struct instant login_at; /* not before */
        struct etcd_trouble login_trouble;
        struct etcd_pairs pairs;
};

struct etcd_client *etcd_client_new(const struct conf_etcd *conf, size_t first)
{
        struct etcd_client *c = must_alloc(1, sizeof(*c));

        c->conf = c->connection.conf = conf;
        c->endpoint = first % conf_etcd_count_endpoints(conf);
        return c;
}

void etcd_client_free(struct etcd_client *c)
{
        if (!c)
                return;
        etcd_connection_done(&c->connection);
        etcd_pairs_clear(&c->pairs);
        free(c->token);
        free(c);
}

static void skip_unlocated(struct etcd_client *c)
{
        size_t n = conf_etcd_count_endpoints(c->conf), i = 0;

        while (i < n && !etcd_is_located(c->conf, &c->addresses, (c->endpoint + i) % n))
                i++;
        if (i == 0 || i == n)
                return;
        etcd_connection_done(&c->connection);
        c->endpoint = (c->endpoint + i) % n;
}

void etcd_client_set_addresses(struct etcd_client *c, const struct etcd_addresses *a)
{
        c->addresses = *a;
        skip_unlocated(c);
}

const char *etcd_client_endpoint(const struct etcd_client *c)
{
        return c->conf->endpoints[c->endpoint];
}

struct reply {
        int result; /* of etcd_connection_ask() */
        json_t *body; /* NULL: an error */
        enum etcd_error error;
};

/* Takes over @request. */
static struct reply call(struct etcd_client *c, const char *path, json_t *request, usec_t timeout,
                         struct etcd_trouble *ret_trouble)
{
        _cleanup_(freep) char *text = json_dumps(request, JSON_COMPACT);
        const struct etcd_request r = { .endpoint = etcd_client_endpoint(c),
                                        .path = path,
                                        .body = text ? text : "{}",
                                        .token = c->token,
                                        .address = c->addresses.list[c->endpoint],
                                        .timeout = timeout };
        struct reply reply = { .result = etcd_connection_ask(&c->connection, &r, ret_trouble) };
        const char *body = (const char *)c->connection.body.bytes;

        json_decref(request);
        if (reply.result < 0)
                return reply;
        if (c->connection.status == HTTP_STATUS_OK)
                reply.body = json_loads(body, 0, NULL);
        if (!reply.body)
                reply.error = etcd_error_read(c->conf, r.endpoint, c->connection.status, body,
                                              ret_trouble);
        return reply;
}

/* The file is read each time, so a new password needs no restart. */
static json_t *credentials_of(const struct conf_etcd *conf, struct etcd_trouble *ret_trouble)
{
        _cleanup_(freep) char *text = NULL;
        int r = file_read_plain(conf->passfile, &text);
        json_t *o = r < 0 ? NULL
                          : json_pack("{s:s, s:s%}", "name", conf->user, "password", text,
                                      strcspn(text, "\n"));

        if (!o)
                etcd_trouble_set(ret_trouble,
                                 "write the password on its first line, and let failoverd's user "
                                 "read it",
                                 "cannot read %s: %s", conf->passfile,
                                 r < 0 ? file_strerror(r) : "it is not UTF-8");
        return o;
}

/* Returns whether the transaction is worth another try. */
static bool log_in(struct etcd_client *c, struct etcd_trouble *ret_trouble)
{
        usec_t timeout = c->conf->timeout > LOGIN_TIMEOUT_MIN ? c->conf->timeout
                                                              : LOGIN_TIMEOUT_MIN;
        struct reply reply;
        json_t *credentials;
        const char *token;

        free(TAKE_PTR(c->token));
        if (!instant_reached(c->login_at, clock_now())) {
                *ret_trouble = c->login_trouble;
                return false;
        }
        credentials = credentials_of(c->conf, ret_trouble);
        if (!credentials)
                return false;
        reply = call(c, "/v3/auth/authenticate", credentials, timeout, ret_trouble);
        token = json_string_value(json_object_get(reply.body, "token"));
        if (token && !strpbrk(token, "\r\n"))
                c->token = must_copy(token, strlen(token));
        json_decref(reply.body);
        if (c->token || reply.error == ETCD_ERROR_NO_AUTHENTICATION)
                return true;
        if (reply.result == 0) {
                c->login_at = instant_after(clock_now(), LOGIN_PAUSE);
                c->login_trouble = *ret_trouble;
        }
        return false;
}

static struct reply call_logged_in(struct etcd_client *c, const struct etcd_transaction *t,
                                   struct etcd_trouble *ret_trouble)
{
        for (bool may_log_in = c->conf->user[0] != '\0';; may_log_in = false) {
                struct reply reply = call(c, "/v3/kv/txn",
                                          etcd_transaction_json(c->conf->prefix, t),
                                          c->conf->timeout, ret_trouble);

                if (reply.error != ETCD_ERROR_TOKEN || !may_log_in || !log_in(c, ret_trouble))
                        return reply;
        }
}

/*
 * A token names an index of etcd's log. A restored etcd does not refuse a token from its future, but
 * waits for that index. So if no endpoint answers, the token may be the cause.
 */
static void give_up_endpoint(struct etcd_client *c)
{
        size_t n = conf_etcd_count_endpoints(c->conf);

        etcd_connection_done(&c->connection); /* the next one reads the certificate again */
        c->endpoint = (c->endpoint + 1) % n;
        if (++c->n_unanswered > n)
                free(TAKE_PTR(c->token));
}

void etcd_client_run(struct etcd_client *c, const struct etcd_transaction *t,
                     struct etcd_answer *ret, struct etcd_trouble *ret_trouble)
{
        struct reply reply;

        etcd_pairs_clear(&c->pairs);
        c->connection.may_connect = t->success.n == 0; /* rule E2 */
        reply = call_logged_in(c, t, ret_trouble);
        *ret = (struct etcd_answer){ .outcome = reply.error == ETCD_ERROR_REFUSAL
                                                        ? ETCD_REFUSED
                                                        : ETCD_UNANSWERED };
        if (reply.body && etcd_answer_read(c->conf->prefix, reply.body, &c->pairs, ret))
                *ret_trouble = (struct etcd_trouble){ 0 };
        else if (reply.body)
                etcd_trouble_set(ret_trouble, "check endpoints in the etcd block",
                                 "%s does not answer like etcd", etcd_client_endpoint(c));
        json_decref(reply.body);
        if (ret->place != 0 && c->addresses.place != 0 && ret->place != c->addresses.place) {
                *ret = (struct etcd_answer){ .outcome = ETCD_UNANSWERED };
                etcd_trouble_set(ret_trouble,
                                 "check the name server, and endpoints in the etcd block",
                                 "%s leads to another etcd", etcd_client_endpoint(c));
        }
        if (ret->outcome != ETCD_UNANSWERED) {
                ret->has_reconnected = c->connection.has_connected;
                c->connection.has_connected = false;
                c->n_unanswered = 0;
        } else if (reply.result != -ENOTCONN) {
                give_up_endpoint(c);
        }
}

void etcd_look(const struct conf_etcd *conf, uint64_t disk, struct etcd_sighting *s)
{
        static const struct etcd_transaction t = {
                .expected = { .key = ETCD_KEY_HEAD, .revision = ETCD_REVISION_IMPOSSIBLE },
                .failure = { .list = { { .action = ETCD_GET, .key = ETCD_KEY_HEAD } }, .n = 1 },
        };
        struct etcd_client *c = etcd_client_new(conf, s->endpoint);
        struct etcd_trouble trouble;
        struct etcd_answer answer;
        struct etcd_head head;

        c->addresses.list[s->endpoint] = s->address;
        etcd_client_run(c, &t, &answer, &trouble);
        s->place = answer.place;
        if (answer.n_pairs > 0 &&
            etcd_head_decode(answer.pairs->value, answer.pairs->n, &head) == 0)
                for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                        s->has_log |= head.disks[id] == disk;
        etcd_client_free(c);
}

bool etcd_probe(const struct conf_etcd *conf, const struct etcd_addresses *a, size_t endpoint,
                struct etcd_trouble *ret_trouble)
{
        struct etcd_client *c = etcd_client_new(conf, endpoint);
        struct reply reply;
        bool works;

        c->addresses = *a;
        c->connection.may_connect = true;
        reply = call(c, "/v3/maintenance/status", json_object(), PROBE_TIMEOUT, ret_trouble);
        works = reply.body || reply.error == ETCD_ERROR_TOKEN || reply.error == ETCD_ERROR_REFUSAL;
        if (json_is_true(json_object_get(reply.body, "isLearner"))) {
                etcd_trouble_set(
                        ret_trouble, "run \"etcdctl member promote\", or remove it from endpoints",
                        "%s is a learner, which runs no transactions", etcd_client_endpoint(c));
                works = false;
        }
        json_decref(reply.body);
        etcd_client_free(c);
        return works;
}
