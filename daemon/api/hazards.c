/* Applies the rules of daemon/hazards/ to this member's status: for orders, and for GET /v1/hazards. */
#include <string.h>

#include "daemon/api/handlers.h"

json_t *api_find_hazards(struct api *a, const struct hazard_order *order)
{
        json_auto_t *status = hazards_know(order->verb) ? api_status_json(a) : NULL;

        return hazards_find(status, a->conf, order);
}

bool api_is_forced(const struct form *form)
{
        const char *force = form_value(form, "force");

        return force && strcmp(force, "true") == 0;
}

bool api_accepts_loss(const struct form *form)
{
        const char *accepts = form_value(form, "accept_loss");

        return accepts && strcmp(accepts, "true") == 0;
}

void api_reply_hazardous(struct http_request *r, json_t *hazards)
{
        const char *refusal = hazards_first(hazards, HAZARD_REFUSED);
        json_auto_t *loss = hazards_to_accept(hazards);
        json_t *error =
                refusal ? json_sprintf("%s" API_HOW_TO_FORCE, refusal)
                        : json_sprintf(
                                  "%s; to accept that, add --yes, or accept_loss=true in the API",
                                  json_string_value(loss));

        api_reply_json(
                r, 409,
                json_pack("{s:o, s:b, s:O}", "error", error, "refused", 1, "hazards", hazards));
}

void api_hazards(struct api *a, struct http_request *r, const struct form *form)
{
        struct hazard_order order = { .verb = form_value(form, "order"),
                                      .service = form_value(form, "service"),
                                      .node = form_value(form, "node"),
                                      .master = form_value(form, "master"),
                                      .method = form_value(form, "method"),
                                      .is_scheduled = form_value(form, "at") != NULL };
        struct api_target t;

        if (!order.verb)
                order.verb = "stop"; /* what depends on this member */
        if (!hazards_know(order.verb))
                api_reply_error(
                        r, HTTP_BADREQUEST,
                        "order takes switchover, failover, bootstrap, pause, resume, promote, remove, clone, restart, "
                        "restart-all, secede, maintenance, drain, stop or member-remove");
        else if (hazards_need_service(order.verb) && !order.service)
                api_reply_error(r, HTTP_BADREQUEST, "name the service: &service=SERVICE");
        else if (order.service && !api_find_service(a, order.service, &t))
                api_reply_error(r, HTTP_NOTFOUND, API_UNKNOWN_SERVICE, order.service);
        else if (order.node && !conf_member_by_name(a->conf, order.node))
                api_reply_error(r, HTTP_NOTFOUND, "node must be the name of a member, not \"%s\"",
                                order.node);
        else
                api_reply_json(r, HTTP_OK,
                               json_pack("{s:o}", "hazards", api_find_hazards(a, &order)));
}
