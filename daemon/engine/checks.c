/* The checks of all services, and the way of their findings into the core. */
#include "daemon/checks/checks.h"

#include "daemon/engine/internal.h"
#include "system/clock.h"

static void on_changed(size_t service, const struct failover_findings *findings, void *userdata)
{
        engine_feed(userdata, &(struct node_event){ .type = NODE_CHECKED,
                                                    .service = service,
                                                    .findings = findings });
}

static void on_turned(const char *service, const char *text, void *userdata)
{
        const struct history_event event = { .service = service, .kind = "check", .text = text };

        engine_history_add(userdata, &event);
}

static struct instant master_seen(size_t service, void *userdata)
{
        const struct engine *e = userdata;
        const struct failover_report *r;
        struct node_service_view v;

        node_service_view(e->node, service, clock_now(), &v);
        if (v.lease != FAILOVER_LEASE_THEIRS)
                return INSTANT_FOREVER; /* there is none to blame */
        r = &v.reports[v.holder];
        return r->state == FAILOVER_MASTER && (r->healthy || !e->conf->services[service]->database)
                       ? r->heard
                       : INSTANT_NEVER;
}

void engine_checks_configure(struct engine *e)
{
        for (size_t i = 0; i < e->conf->n_services; i++) {
                const struct checks_config config = {
                        e->base, e->link, e->conf, i, on_changed, on_turned, master_seen, e,
                };

                if (e->checks[i])
                        checks_configure(e->checks[i]);
                else
                        e->checks[i] = checks_new(&config);
        }
}

void engine_checks_noted(struct engine *e, const struct node_note *note)
{
        if (note->type == NODE_NOTE_MOVED)
                checks_moved(e->checks[note->service], note->state_to);
}

void engine_checks_answered(struct engine *e, const json_t *message)
{
        for (size_t i = 0; i < e->conf->n_services; i++)
                checks_answered(e->checks[i], message);
}

void engine_checks_retrying(struct engine *e, const json_t *message)
{
        for (size_t i = 0; i < e->conf->n_services; i++)
                checks_retrying(e->checks[i], message);
}

json_t *engine_checks_json(const struct engine *e, size_t service)
{
        return checks_json(e->checks[service]);
}

void engine_checks_done(struct engine *e)
{
        for (size_t i = 0; i < e->conf->n_services; i++)
                checks_free(e->checks[i]);
}
