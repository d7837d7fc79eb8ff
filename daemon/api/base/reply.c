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

void api_reply_outcome(struct http_request *r, const struct node_effect *answer)
{
        switch (answer->outcome) {
        case NODE_REFUSED:
                api_reply_json(r, 409,
                               json_pack("{s:o, s:b}", "error", api_json_string(answer->text),
                                         "refused", 1));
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
