/*
 * The gateway ignores names that it does not know, and leaves out what is zero, false or empty.
 * Bytes are base64, and 64-bit numbers are strings.
 */
#include "daemon/etcd/internal.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/crc32c.h"
#include "election/base/memory.h"
#include "election/base/words.h"

enum { HTTP_STATUS_UNAVAILABLE = 503 };

static json_t *bytes_json(const void *bytes, size_t n)
{
        _cleanup_(freep) unsigned char *text = must_alloc(n / 3 * 4 + 5, 1);

        (void)EVP_EncodeBlock(text, bytes, (int)n);
        return json_string_nocheck((const char *)text);
}

static json_t *key_json(const char *prefix, const char *key)
{
        char whole[CONF_VALUE_MAX + ETCD_KEY_SIZE];

        (void)snprintf(whole, sizeof(whole), "%s%s", prefix, key);
        return bytes_json(whole, strlen(whole));
}

static json_t *branch_json(const char *prefix, const struct etcd_branch *b)
{
        static const char *const names[] = { [ETCD_GET] = "request_range",
                                             [ETCD_PUT] = "request_put",
                                             [ETCD_DELETE] = "request_delete_range" };
        json_t *list = json_array();

        for (const struct etcd_operation *o = b->list; o < b->list + b->n; o++)
                (void)json_array_append_new(
                        list, json_pack("{s:{s:o, s:o*, s:o*}}", names[o->action], "key",
                                        key_json(prefix, o->key), "range_end",
                                        o->end[0] ? key_json(prefix, o->end) : NULL, "value",
                                        o->action == ETCD_PUT ? bytes_json(o->value, o->n) : NULL));
        return list;
}

json_t *etcd_transaction_json(const char *prefix, const struct etcd_transaction *t)
{
        const struct etcd_pair *p = &t->expected;
        json_t *compare = json_pack("[{s:o, s:s, s:o}]", "key", key_json(prefix, p->key), "target",
                                    "MOD", "mod_revision", json_sprintf("%" PRIu64, p->revision));

        /* After a restore, etcd gives the same revisions to other values. */
        if (p->revision != 0)
                (void)json_array_append_new(
                        compare, json_pack("{s:o, s:s, s:o}", "key", key_json(prefix, p->key),
                                           "target", "VALUE", "value", bytes_json(p->value, p->n)));
        return json_pack("{s:o, s:o, s:o}", "compare", compare, "success",
                         branch_json(prefix, &t->success), "failure",
                         branch_json(prefix, &t->failure));
}

/* Answers. */

static uint64_t number_at(const json_t *o, const char *key)
{
        const char *text = json_string_value(json_object_get(o, key));

        return text ? strtoull(text, NULL, 10) : 0;
}

/* The result has a NUL behind it, and is empty if the text is no base64. */
static uint8_t *bytes_at(const json_t *o, const char *key, size_t *ret_n)
{
        const char *text = json_string_value(json_object_get(o, key));
        size_t n = text ? strlen(text) : 0;
        uint8_t *bytes = must_alloc(n + 1, 1);
        int r = n >= 4 ? EVP_DecodeBlock(bytes, (const unsigned char *)text, (int)n) : 0;

        *ret_n = r >= 3 ? (size_t)r - (text[n - 1] == '=') - (text[n - 2] == '=') : 0;
        bytes[*ret_n] = 0;
        return bytes;
}

static void add_pair(const char *prefix, const json_t *kv, struct etcd_pairs *pairs)
{
        size_t n, n_prefix = strlen(prefix);
        _cleanup_(freep) uint8_t *key = bytes_at(kv, "key", &n);
        struct etcd_pair *p;

        if (n <= n_prefix || n - n_prefix >= ETCD_KEY_SIZE)
                return; /* none of ours */
        MUST_GROW(pairs->list, pairs->n, pairs->n_max);
        p = &pairs->list[pairs->n++];
        memcpy(p->key, key + n_prefix, n - n_prefix + 1);
        p->value = bytes_at(kv, "value", &p->n);
        p->revision = number_at(kv, "mod_revision");
        p->version = number_at(kv, "version");
}

void etcd_pairs_clear(struct etcd_pairs *pairs)
{
        for (size_t i = 0; i < pairs->n; i++)
                free((void *)pairs->list[i].value);
        free(pairs->list);
        *pairs = (struct etcd_pairs){ 0 };
}

bool etcd_answer_read(const char *prefix, const json_t *body, struct etcd_pairs *pairs,
                      struct etcd_answer *ret)
{
        const json_t *header = json_object_get(body, "header"), *response, *kv;
        size_t i, k;

        if (number_at(header, "revision") == 0)
                return false;
        json_array_foreach(json_object_get(body, "responses"), i, response)
                json_array_foreach(
                        json_object_get(json_object_get(response, "response_range"), "kvs"), k, kv)
                        add_pair(prefix, kv, pairs);
        *ret = (struct etcd_answer){
                .outcome = json_is_true(json_object_get(body, "succeeded")) ? ETCD_SUCCEEDED
                                                                            : ETCD_CONFLICT,
                .place = number_at(header, "cluster_id") ^ crc32c(0, prefix, strlen(prefix)),
                .revision = number_at(header, "revision"),
                .pairs = pairs->list,
                .n_pairs = pairs->n,
        };
        return true;
}

/* Errors. Their codes differ between releases, and several causes share one, so we go by the text. */

/* clang-format off */
static const struct {
        const char *phrase;
        enum etcd_error error;
        const char *advice;
} errors[] = {
        { "invalid auth token",            ETCD_ERROR_TOKEN, "check that all members of etcd accept the same tokens" },
        { "revision of auth store is old", ETCD_ERROR_TOKEN, "wait until etcd's users no longer change" },
        { "user name is empty",            ETCD_ERROR_TOKEN, "set user and passfile in the etcd block" },
        { "authentication is not enabled", ETCD_ERROR_NO_AUTHENTICATION, "" },
        { "authentication failed",         ETCD_ERROR_OTHER, "check user and passfile in the etcd block" },
        { "permission denied",             ETCD_ERROR_REFUSAL, NULL },
        { "database space exceeded",       ETCD_ERROR_REFUSAL,
          "compact and defragment etcd or raise --quota-backend-bytes, then run \"etcdctl alarm disarm\"" },
        { "too large",                     ETCD_ERROR_REFUSAL, "raise etcd's --max-request-bytes to its default" },
        { "CommonName of client",          ETCD_ERROR_OTHER,
          "use a client certificate without a common name, and log in with user and passfile" },
        { "to an HTTPS server",            ETCD_ERROR_OTHER, "write https:// in endpoints" },
        { "404 page not found",            ETCD_ERROR_OTHER,
          "switch etcd's JSON gateway on with \"enable-grpc-gateway: true\", and use its port for HTTP clients" },
        { "",                              ETCD_ERROR_OTHER, "check etcd with \"etcdctl endpoint health\"" },
};
/* clang-format on */

/*
 * The gateway is a client of its own server. If the server refuses its certificate, the message
 * depends on when the connection breaks. The server's own messages have a prefix.
 */
static bool has_lost_tls_to_server(const char *endpoint, long status, const char *message)
{
        return status == HTTP_STATUS_UNAVAILABLE && !strstr(message, "etcdserver:") &&
               strncmp(endpoint, "https:", strlen("https:")) == 0;
}

enum etcd_error etcd_error_read(const struct conf_etcd *conf, const char *endpoint, long status,
                                const char *body, struct etcd_trouble *ret)
{
        json_t *error = json_loads(body, 0, NULL);
        const char *message = json_string_value(json_object_get(error, "message"));
        const char *advice;
        char grant[ETCD_TEXT_SIZE];
        size_t i = 0;

        if (!message)
                message = body;
        while (!strstr(message, errors[i].phrase))
                i++;
        words_print(grant, sizeof(grant),
                    "give the user's role the prefix: etcdctl role grant-permission ROLE --prefix "
                    "readwrite %s",
                    conf->prefix);
        advice = errors[i].advice ? errors[i].advice : grant;
        if (has_lost_tls_to_server(endpoint, status, message))
                advice = "if this persists, give etcd's own certificate the usage clientAuth too: "
                         "its gateway is a client of its server";
        etcd_trouble_set(ret, advice, "%s answers %ld: %.*s", endpoint, status,
                         (int)strcspn(message, "\r\n"), message);
        json_decref(error);
        return errors[i].error;
}
