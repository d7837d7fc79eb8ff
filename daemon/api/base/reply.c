/* Answers and headers that several handlers send. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/internal.h"

void api_reply_json(struct http_request *r, int status, json_t *body)
{
        char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;

        json_decref(body);
        if (text)
                http_reply(r, status, "application/json", text, strlen(text));
        else
                http_reply(r, HTTP_SERVUNAVAIL, "application/json", "{\"error\":\"out of memory\"}",
                           25);
        free(text);
}

void api_reply_error(struct http_request *r, int status, const char *format, ...)
{
        char text[512];
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(text, sizeof(text), format, ap);
        va_end(ap);
        api_reply_json(r, status, json_pack("{s:o}", "error", api_json_string(text)));
}

void api_reply_text(struct http_request *r, int status, const char *text)
{
        http_reply(r, status, "text/plain; charset=utf-8", text, strlen(text));
}

void api_reply_not_allowed(struct http_request *r, const char *allowed)
{
        http_header(r, "Allow", allowed);
        api_reply_text(r, HTTP_BADMETHOD, "Method Not Allowed\n");
}

void api_reply_unknown_path(struct http_request *r)
{
        if (strncmp(r->path, "/v1/", 4) == 0)
                api_reply_error(r, HTTP_NOTFOUND, "unknown path");
        else
                api_reply_text(r, HTTP_NOTFOUND, "404 page not found\n");
}

void api_reply_refusal(struct http_request *r, json_t *why)
{
        api_reply_json(r, 409, json_pack("{s:o, s:b}", "error", why, "refused", 1));
}

bool api_reply_if_unwritten(struct http_request *r, const struct node_effect *answer,
                            const char *what)
{
        const struct store_result *result = answer->result;

        if (answer->outcome != NODE_OK || !result)
                api_reply_outcome(r, answer);
        else if (result->error == STORE_OK)
                return false;
        else if (result->error == STORE_TEST_FAILED || result->error == STORE_NODE_EXIST ||
                 result->error == STORE_KEY_NOT_FOUND)
                api_reply_refusal(r, json_sprintf("somebody else has changed %s meanwhile", what));
        else
                api_reply_error(r, HTTP_INTERNAL, "%s", store_error_message(result->error));
        return true;
}

void api_reply_outcome(struct http_request *r, const struct node_effect *answer)
{
        switch (answer->outcome) {
        case NODE_REFUSED:
                api_reply_refusal(r, api_json_string(answer->text));
                return;
        case NODE_NO_QUORUM:
                api_reply_json(
                        r, HTTP_SERVUNAVAIL,
                        json_pack("{s:s, s:b}", "error", "unknown: no quorum", "no_quorum", 1));
                return;
        case NODE_OVERLOADED:
                api_reply_error(r, HTTP_SERVUNAVAIL, API_NO_ROOM);
                return;
        case NODE_FULL:
                api_reply_error(r, HTTP_SERVUNAVAIL, "%s", answer->text);
                return;
        case NODE_OK:
                break;
        }
        api_reply_error(r, HTTP_INTERNAL, "no answer");
}

void api_put_cluster_id(const struct api *a, struct http_request *r)
{
        char id[24];

        (void)snprintf(id, sizeof(id), "%" PRIx64, engine_cluster_id(a->engine));
        http_header(r, "X-Etcd-Cluster-Id", id);
}

void api_keys_headers(struct api *a, struct http_request *r, uint64_t index)
{
        const struct raft *raft = node_raft(engine_node(a->engine));

        api_put_cluster_id(a, r);
        http_header_u64(r, "X-Etcd-Index", index);
        http_header_u64(r, "X-Raft-Index", raft_index_committed(raft));
        http_header_u64(r, "X-Raft-Term", raft_term(raft));
}
