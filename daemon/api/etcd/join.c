/* /v1/members/ID/token: what a machine needs to join as a member that was added. */
#include "daemon/api/internal.h"
#include "daemon/engine/joining.h"

bool api_joining(struct api *a, struct http_request *r, const struct member *m, struct joining *ret)
{
        if (m->incarnation != 0) {
                api_reply_error(r, 409,
                                "\"%s\" has already joined; if its data are lost, remove it and add it again",
                                m->name);
                return false;
        }
        *ret = (struct joining){ .cluster_id = engine_cluster_id(a->engine),
                                 .node = m->id,
                                 .members = *node_members(engine_node(a->engine)) };
        return true;
}

void api_join_token(struct api *a, struct http_request *r, const struct member *m)
{
        char token[JOINING_TOKEN_SIZE];
        struct joining j;

        if (!api_joining(a, r, m, &j))
                return;
        joining_print(&j, token);
        api_reply_json(r, HTTP_OK,
                       json_pack("{s:s, s:s, s:b}", "member", m->name, "token", token,
                                 "needs_certificate", conf_tls_uses_cluster_ca(a->conf)));
}
