/* The tiebreaker's record as a key of etcd. It has no etcd lease, and revisions are not relied on. */
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/etcd/internal.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

enum { PAIR_DIGITS = 16 };

static json_t *base64(const char *text)
{
        size_t n = strlen(text);
        _cleanup_(freep) unsigned char *coded = must_alloc(n / 3 * 4 + 5, 1);

        (void)EVP_EncodeBlock(coded, (const unsigned char *)text, (int)n); /* it adds a NUL */
        return json_string((const char *)coded);
}

json_t *etcd_key(const struct etcd *c, uint64_t pair)
{
        size_t size = strlen(c->directory) + PAIR_DIGITS + 1;
        _cleanup_(freep) char *key = must_alloc(size, 1);

        (void)snprintf(key, size, "%s%016" PRIx64, c->directory, pair);
        return base64(key);
}

/* Returns false if the value is too long, or could not be named in a comparison. */
static bool get_value(const json_t *range, struct tiebreak_value *ret)
{
        const json_t *kv = json_array_get(json_object_get(range, "kvs"), 0);
        const char *coded = json_string_value(json_object_get(kv, "value"));
        size_t n = coded ? strlen(coded) : 0;
        size_t padding = n >= 2 ? (size_t)(coded[n - 1] == '=') + (coded[n - 2] == '=') : 0;

        *ret = (struct tiebreak_value){ .exists = kv != NULL };
        if (n == 0)
                return true;
        return n % 4 == 0 && n / 4 * 3 < sizeof(ret->text) &&
               EVP_DecodeBlock((unsigned char *)ret->text, (const unsigned char *)coded, (int)n) >=
                       0 &&
               strlen(ret->text) == n / 4 * 3 - padding;
}

/* The comparison is by value, because a restore brings revisions back. No value is written twice. */
static json_t *swap_of(json_t *key, const struct tiebreak_request *r)
{
        json_t *compare = r->expected.exists ? json_pack("{s:O, s:s, s:o}", "key", key, "target",
                                                         "VALUE", "value", base64(r->expected.text))
                                             : json_pack("{s:O, s:s, s:s}", "key", key, "target",
                                                         "CREATE", "create_revision", "0");

        return json_pack("{s:[o], s:[{s:{s:O, s:o}}], s:[{s:{s:O}}]}", "compare", compare,
                         "success", "request_put", "key", key, "value", base64(r->next.text),
                         "failure", "request_range", "key", key);
}

static struct tiebreak_answer answer_of(const struct etcd *c, bool is_swap, struct etcd_reply *r)
{
        const json_t *first = json_array_get(json_object_get(r->json, "responses"), 0);
        const json_t *range = is_swap ? json_object_get(first, "response_range") : r->json;
        struct tiebreak_answer answer = { .outcome = TIEBREAK_READ };

        if (is_swap && json_is_true(json_object_get(r->json, "succeeded")))
                return (struct tiebreak_answer){ .outcome = TIEBREAK_WRITTEN };
        if (range && get_value(range, &answer.found))
                return answer;
        etcd_fault_set(&r->fault, "delete that key, or choose another prefix",
                       "a key below %s has a value that failoverd did not write", c->directory);
        return (struct tiebreak_answer){ .outcome = TIEBREAK_FAILED };
}

struct tiebreak_answer etcd_exchange(struct etcd *c, const struct tiebreak_request *request,
                                     struct etcd_fault *ret_fault)
{
        bool is_swap = request->next.exists;
        json_t *key = etcd_key(c, request->pair);
        json_t *body = is_swap ? swap_of(key, request) : json_pack("{s:O}", "key", key);
        const struct etcd_call call = { is_swap ? "/v3/kv/txn" : "/v3/kv/range", body,
                                        request->limit };
        struct tiebreak_answer answer = { .outcome = TIEBREAK_FAILED };
        struct etcd_reply reply;

        if (etcd_call(c, &call, &reply))
                answer = answer_of(c, is_swap, &reply);
        else
                etcd_choose_endpoint(c, c->endpoint + 1);
        *ret_fault = reply.fault;
        etcd_reply_done(&reply);
        json_decref(body);
        json_decref(key);
        return answer;
}
