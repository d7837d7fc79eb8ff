/* Who has asked for what, from where, and what came of it. */
#include "daemon/api/auth/audit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "election/base/charset.h"
#include "election/base/memory.h"
#include "election/service/history-keys.h"
#include "system/clock.h"

#define MESSAGE_ORDER "5b0c1f6e8d2a4c7fa3e94d17b6082c51"
#define MESSAGE_REFUSED "c47e2a90f15b4d38b8d6037a9e5f41d2"
#define KIND_TLS "refused-tls"
#define MINUTE (60 * USEC_PER_SEC)

enum { BODY_MAX = 16 * 1024 }; /* bytes of a request or an answer that are looked into */

/* Parameters that are recorded. All others may be secrets: passwords, keys, payloads. */
static bool is_public(const char *name)
{
        static const char *const names[] = {
                "to",        "method", "stop",   "name",        "order",    "address",
                "set",       "delete", "prune",  "role",        "peerURLs", "clientURLs",
                "roles",     "grant",  "revoke", "permissions", "ttl",      "enabled",
                "anonymous", "member", "serial", "services",    "master",   "at",
                "confirmed", "force",  "node",   "shutdown",    "action",
        };

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                if (strcmp(name, names[i]) == 0)
                        return true;
        }
        return false;
}

static void add_parameter(struct audit_entry *e, const char *name, const char *value)
{
        size_t n = strlen(e->what);

        (void)snprintf(e->what + n, sizeof(e->what) - n, " %s=%s", name, value);
}

static void note_node(struct audit_entry *e, const char *name, const char *value)
{
        if ((strcmp(name, "to") == 0 || strcmp(name, "node") == 0 || strcmp(name, "name") == 0) &&
            value && name_is_valid(value))
                (void)snprintf(e->node, sizeof(e->node), "%s", value);
}

static void add_form(struct audit_entry *e, const char *body, size_t n, const char *query)
{
        char *body_copy = body ? must_copy(body, n) : NULL;
        char *query_copy = must_copy(query, strlen(query));
        char cause[FORM_CAUSE_SIZE];
        struct form form;

        if (form_parse(body_copy, n, query_copy, &form, cause) < 0)
                form.n = 0;
        for (size_t i = 0; i < form.n; i++) {
                note_node(e, form.fields[i].name, form.fields[i].value);
                if (is_public(form.fields[i].name))
                        add_parameter(e, form.fields[i].name, form.fields[i].value);
        }
        free(body_copy);
        free(query_copy);
}

static void add_object(struct audit_entry *e, json_t *object)
{
        const char *name;
        json_t *value;

        json_object_foreach(object, name, value) {
                note_node(e, name, json_string_value(value));
                if (is_public(name) && !json_is_null(value)) {
                        char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

                        add_parameter(e, name, text);
                        free(text);
                }
        }
        if (json_string_length(json_object_get(object, "password")) > 0)
                add_parameter(e, "password", "(hidden)");
}

static void add_parameters(struct audit_entry *e, const struct http_request *r)
{
        bool is_short = r->n_body <= BODY_MAX;
        json_auto_t *object = is_short ? json_loadb(r->body, r->n_body, 0, NULL) : NULL;

        add_form(e, is_short && !object ? r->form : NULL, r->n_form, r->query);
        add_object(e, object);
        if (!is_short)
                add_parameter(e, "body", "(too long)");
}

void audit_describe(const struct api *a, const struct http_request *r, bool is_order,
                    struct audit_entry *e)
{
        struct api_target t;

        (void)snprintf(e->what, sizeof(e->what), "%s %s", http_method_name(r->method), r->path);
        if (is_order)
                add_parameters(e, r);
        if (sscanf(r->path, "/v1/services/%63[^/]", e->service) != 1 ||
            !api_find_service(a, e->service, &t))
                e->service[0] = '\0';
        e->is_gossip = strcmp(r->path, "/v1/gossip/event") == 0 ||
                       strcmp(r->path, "/v1/gossip/query") == 0 ||
                       strcmp(r->path, "/v1/gossip/tags") == 0;
}

static const char *failure_name(int status)
{
        if (status == 409)
                return "refused";
        return status < HTTP_INTERNAL ? "not done" : "unknown";
}

bool audit_took_effect(int status, const void *body, size_t n)
{
        json_auto_t *answer = n <= BODY_MAX ? json_loadb(body, n, 0, NULL) : NULL;

        return status / 100 == 2 && !json_is_false(json_object_get(answer, "changed"));
}

const char *audit_result(int status, const void *body, size_t n, char ret[static AUDIT_TEXT_SIZE])
{
        json_auto_t *answer = NULL;
        const char *why = "";

        if (status == 0)
                return "unknown, the client did not wait for the answer";
        if (status < HTTP_BADREQUEST)
                return status == 202 ? "accepted" : "done";
        answer = json_loadb(body, n, 0, NULL);
        (void)json_unpack(answer, "{s?s, s?s}", "message", &why, "error",
                          &why); /* or it gives no reason */
        (void)snprintf(ret, AUDIT_TEXT_SIZE, "%s (%d) %s", failure_name(status), status, why);
        return ret;
}

static void tell_journal(const struct history_event *event)
{
        bool is_refusal = strcmp(event->kind, "refused") == 0;

        log_event(
                &(struct log_fields){ .priority = is_refusal ? LOG_WARNING : LOG_NOTICE,
                                      .service = event->service,
                                      .message_id = is_refusal ? MESSAGE_REFUSED : MESSAGE_ORDER },
                "%s: %s", is_refusal ? "refused" : "order", event->text);
}

static void publish(struct audit *a, const struct history_event *event)
{
        if (strcmp(event->kind, KIND_TLS) != 0)
                tell_journal(event);
        engine_history_add(a->engine, event);
}

/* Names and paths come from strangers: they must not begin a line, or speak to a terminal. */
static void record(struct audit *a, const char *kind, struct audit_entry e, const char *result)
{
        char who[CALLER_TEXT_SIZE], from[ADDRESS_SIZE] = "nowhere", text[LOG_LINE_MAX];
        json_auto_t *fields = NULL;
        char *details;

        charset_make_plain(e.who.name);
        charset_make_plain(e.what);
        if (e.from.family)
                address_print(&e.from, from, sizeof(from));
        (void)snprintf(text, sizeof(text), "%s from %s: %s: %s", caller_print(&e.who, who), from,
                       e.what, result);
        charset_make_plain(text);
        fields = json_pack("{s:s, s:s, s:s, s:o}", "who", who, "from", from, "what", e.what,
                           "result", api_json_string(result));
        if (e.command && strcmp(kind, "order") == 0) {
                json_auto_t *more = json_pack("{s:s, s:s, s:s, s:o}", "command", e.command, "node",
                                              e.node, "words", e.words, "index",
                                              api_json_u64(e.index));

                (void)json_object_update(fields, more);
        }
        details = json_dumps(fields, JSON_COMPACT);
        publish(a, &(struct history_event){ .service = e.service[0] ? e.service : NULL,
                                            .kind = kind,
                                            .text = text,
                                            .details = details });
        free(details);
}

void audit_order(struct audit *a, const struct audit_entry *e, const char *result)
{
        a->n_orders++;
        record(a, e->is_gossip ? "gossip" : "order", *e, result);
}

/* Counts a refusal; whether there is room for its record. */
static bool count_refusal(struct audit_minute *m, const struct address *from)
{
        char key[ADDRESS_SIZE] = "nowhere";
        json_int_t n;

        if (!m->by_address) {
                m->by_address = json_object();
                m->end = instant_after(clock_now(), MINUTE);
        }
        if (from->family)
                address_print(from, key, sizeof(key));
        n = json_integer_value(json_object_get(m->by_address, key));
        if (n > 0 || m->n_recorded < AUDIT_REFUSALS_MAX)
                (void)json_object_set_new(m->by_address, key, json_integer(n + 1));
        if (n >= AUDIT_REFUSALS_EACH_MAX || m->n_recorded >= AUDIT_REFUSALS_MAX) {
                m->n_left_out++;
                return false;
        }
        m->n_recorded++;
        return true;
}

void audit_refusal(struct audit *a, const struct audit_entry *e, const char *why)
{
        a->n_refused++;
        if (count_refusal(&a->access, &e->from))
                record(a, "refused", *e, why);
}

void audit_tls_request(struct audit *a, const struct audit_entry *e, const char *why)
{
        if (count_refusal(&a->tls, &e->from))
                record(a, KIND_TLS, *e, why);
}

void audit_tls_connection(void *audit, const struct tls_party *who, const char *why)
{
        static const char *const whats[] = {
                [TLS_TO_MEMBER] = "answer to this member's connection",
                [TLS_FROM_MEMBER] = "connection to the members' port",
                [TLS_FROM_CLIENT] = "connection to the API",
        };
        struct audit_entry e = { .from = who->address };

        if (who->name) {
                e.who.kind = CALLER_CERTIFICATE;
                (void)snprintf(e.who.name, sizeof(e.who.name), "%s", who->name); /* may cut */
        }
        (void)snprintf(e.what, sizeof(e.what), "%s", whats[who->side]); /* fits */
        audit_tls_request(audit, &e, why);
}

static void sum_up(struct audit *a, const struct audit_minute *m, const char *kind)
{
        const char *address, *worst = "";
        char text[AUDIT_TEXT_SIZE];
        json_int_t most = 0;
        json_t *n;

        json_object_foreach(m->by_address, address, n) {
                if (json_integer_value(n) > most) {
                        most = json_integer_value(n);
                        worst = address;
                }
        }
        (void)snprintf(text, sizeof(text),
                       "%" PRIu64 " more requests in the last minute; most came from %s",
                       m->n_left_out, worst);
        publish(a, &(struct history_event){ .kind = kind, .text = text });
}

static void end_minute_if_over(struct audit *a, struct audit_minute *m, const char *kind)
{
        if (!m->by_address || !instant_reached(m->end, clock_now()))
                return;
        if (m->n_left_out > 0)
                sum_up(a, m, kind);
        json_decref(m->by_address);
        *m = (struct audit_minute){ 0 };
}

void audit_second(struct audit *a)
{
        end_minute_if_over(a, &a->access, "refused");
        end_minute_if_over(a, &a->tls, KIND_TLS);
}

void audit_done(struct audit *a)
{
        json_decref(a->access.by_address);
        json_decref(a->tls.by_address);
}
