/*
 * Carries the agents' terms of login (actions/agent/protection.h) between the members. They have a password, so they go only
 * through TLS, only to the service's own members, and into no log or store.
 */
#include <stdlib.h>
#include <string.h>

#include "daemon/engine/internal.h"
#include "system/link.h"

static bool has_own_database(const struct engine *e, const struct conf_service *s)
{
        return s->database && conf_database_is_ours(s->database) && !s->database->observed_by &&
               conf_service_has_member(s, e->conf->self);
}

static const struct conf_service *service_of(const struct engine *e, const json_t *message)
{
        const char *name = message_get_string(message, "service");

        for (size_t i = 0; name && i < e->conf->n_services; i++)
                if (strcmp(e->conf->services[i]->name, name) == 0 &&
                    has_own_database(e, e->conf->services[i]))
                        return e->conf->services[i];
        return NULL;
}

static bool shares_terms(const struct engine *e, const struct conf_service *s,
                         const struct member *m)
{
        return s && m && m->id != e->conf->self && m->kind == MEMBER_FULL &&
               (!s->has_member_list || conf_service_has_member(s, m->id)) &&
               peers_session(e->peers, m->id);
}

void engine_terms_send(struct engine *e, const json_t *message)
{
        const struct members *list = node_members(e->node);
        const struct conf_service *s = service_of(e, message);
        _cleanup_(freep) char *text = json_dumps(message, JSON_COMPACT);
        _cleanup_(buffer_done) struct buffer b = { 0 };

        if (!text)
                return;
        node_message_begin_topic(&b, NODE_TOPIC_TERMS);
        buffer_put_text(&b, text);
        for (const struct member *m = list->list; m < list->list + list->n; m++)
                if (shares_terms(e, s, m))
                        (void)peers_send(e->peers, m->id, b.bytes, b.n); /* agents repeat them */
        peers_flush(e->peers);
}

void engine_terms_heard(struct engine *e, node_id from, const uint8_t *bytes, size_t n)
{
        size_t head = node_message_topic_offset(bytes, n, NODE_TOPIC_TERMS);
        json_auto_t *message = head > 0 ? json_loadb((const char *)bytes + head, n - head, 0, NULL)
                                        : NULL;
        const struct conf_service *s = message ? service_of(e, message) : NULL;
        const struct member *m = s ? members_by_id(node_members(e->node), from) : NULL;

        if (m && shares_terms(e, s, m))
                (void)link_send(e->link,
                                json_pack("{s:s, s:s, s:s, s:b, s:O*}", "type", "terms", "service",
                                          s->name, "member", m->name, "asks",
                                          message_is_true(message, "asks"), "terms",
                                          json_object_get(message, "terms"))); /* likewise */
}

void engine_terms_second(struct engine *e)
{
        if (!engine_is_closed(e))
                return;
        for (size_t i = 0; i < e->conf->n_services; i++) {
                const struct conf_service *s = e->conf->services[i];

                if (!e->is_protected[i] && has_own_database(e, s))
                        e->is_protected[i] = link_send(e->link,
                                                       json_pack("{s:s, s:s}", "type", "protect",
                                                                 "service", s->name)) == 0;
        }
}
