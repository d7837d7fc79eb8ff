/*
 * Gossip over HTTP. Orders are answered when the core has carried them out; what goes on, as the
 * answers to a query, comes as one JSON object a line.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/handlers.h"
#include "daemon/gossip/gossip.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/json.h"

#define LINES "application/x-ndjson"

enum { ADDRESSES_MAX = 16 };

/* A request that waits for the core of gossip. */
struct errand {
        struct gossiper *gossiper;
        struct http_request *request; /* NULL: it is over */
        uint64_t number; /* of the order; 0 until it is known */
        bool is_starting;
        bool is_monitor;
        size_t n_acks;
        size_t n_responses;
        json_t *keys; /* how many members have each one; of an order about keys */
        json_t *messages; /* what members say */
        size_t n_failed;
};

static json_t *text_json(struct raw text)
{
        return string_of_bytes(text.bytes, text.n);
}

static json_t *tags_json(const struct gossip_tag *tags, size_t n)
{
        json_t *o = json_object();

        for (size_t i = 0; i < n; i++)
                (void)json_object_set_new(o, tags[i].key, api_json_string(tags[i].value));
        return o;
}

static json_t *member_json(const struct gossip_member *m)
{
        char address[ADDRESS_SIZE];

        address_print(&m->endpoint.address, address, sizeof(address));
        return json_pack("{s:o, s:s, s:i, s:s, s:o, s:{s:i, s:i, s:i}, s:o}", "name",
                         api_json_string(m->name), "address", address, "port", m->endpoint.port,
                         "status", gossip_status_name(m->status), "tags",
                         tags_json(m->tags, m->n_tags), "protocol", "min", m->versions[3], "max",
                         m->versions[4], "version", m->versions[5], "rtt_us",
                         m->has_rtt ? api_json_u64(m->rtt) : json_null());
}

/* Looking. */

/* What the member has of that name, or NULL if it is no filter. */
static const char *filtered_by(const struct gossip_member *m, const char *name)
{
        if (strcmp(name, "status") == 0)
                return gossip_status_name(m->status);
        if (strcmp(name, "name") == 0)
                return m->name;
        return strncmp(name, "tag.", 4) == 0 ? gossip_tag_value(m->tags, m->n_tags, name + 4)
                                             : NULL;
}

/* Whether the member has what the form names: each is an expression for the whole value. */
static bool is_wanted(const struct gossip_member *m, const struct form *form)
{
        for (size_t i = 0; i < form->n; i++) {
                const char *found = filtered_by(m, form->fields[i].name);

                if (found && !gossip_expression_matches(form->fields[i].value, found))
                        return false;
        }
        return true;
}

/* A filter that is no expression, or NULL: it would fit nobody, and look like an answer. */
static const char *bad_filter(const struct form *form)
{
        const struct gossip_member nobody = { .name = "" };

        for (size_t i = 0; i < form->n; i++) {
                if (filtered_by(&nobody, form->fields[i].name) &&
                    !gossip_expression_is_good(form->fields[i].value))
                        return form->fields[i].value;
        }
        return NULL;
}

void api_gossip_members(struct gossiper *g, struct http_request *r, const struct form *form)
{
        const char *bad = bad_filter(form);
        struct gossip_member m;
        json_t *list;

        if (bad) {
                api_reply_error(r, HTTP_BADREQUEST,
                                "\"%.64s\" is not a valid regular expression, or is too long", bad);
                return;
        }
        list = json_array();
        for (size_t i = 0; gossip_member_at(gossiper_core(g), i, &m); i++) {
                if (is_wanted(&m, form))
                        (void)json_array_append_new(list, member_json(&m));
        }
        api_reply_json(r, HTTP_OK, json_pack("{s:o}", "members", list));
}

/* Where the member is that the form names as @field; this one if it names none. NULL: answered. */
static const struct gossip_coordinate *find_place(struct gossiper *g, struct http_request *r,
                                                  const struct form *form, const char *field,
                                                  struct gossip_member *ret)
{
        const char *name = form_value(form, field);

        name = name ? name : gossiper_name(g);
        if (gossip_member_by_name(gossiper_core(g), name, ret) && ret->coordinate)
                return ret->coordinate;
        api_reply_error(r, HTTP_NOTFOUND, "there is no estimate for \"%s\" yet", name);
        return NULL;
}

void api_gossip_rtt(struct gossiper *g, struct http_request *r, const struct form *form)
{
        struct gossip_member from, to;

        if (!find_place(g, r, form, "from", &from) || !find_place(g, r, form, "to", &to))
                return;
        api_reply_json(r, HTTP_OK,
                       json_pack("{s:o, s:o, s:o}", "from", api_json_string(from.name), "to",
                                 api_json_string(to.name), "rtt_us",
                                 api_json_u64(gossip_distance(from.coordinate, to.coordinate))));
}

void api_gossip_state(struct gossiper *g, struct http_request *r, const struct form *form)
{
        struct gossip_clocks clocks = gossip_clocks(gossiper_core(g));
        struct gossip_stats s;
        json_t *dropped = json_object();

        (void)form;
        gossip_stats(gossiper_core(g), &s);
        for (unsigned i = 0; i < GOSSIP_DROPS; i++)
                (void)json_object_set_new(dropped, gossip_drop_name((enum gossip_drop)i),
                                          api_json_u64(s.n_dropped[i]));
        (void)json_object_set_new(dropped, "foreign", api_json_u64(gossiper_n_foreign(g)));
        api_reply_json(
                r, HTTP_OK,
                json_pack(
                        "{s:s, s:b, s:i, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, "
                        "s:o}",
                        "name", gossiper_name(g), "encrypted", gossiper_is_sealed(g),
                        "health_score", (int)s.health_score, "members",
                        api_json_u64(gossip_n_members(gossiper_core(g))), "failed",
                        api_json_u64(s.n_failed), "left", api_json_u64(s.n_left), "member_time",
                        api_json_u64(clocks.members + 1), "event_time",
                        api_json_u64(clocks.events + 1), "query_time",
                        api_json_u64(clocks.queries + 1), "member_queue",
                        api_json_u64(s.n_queued_members), "intent_queue",
                        api_json_u64(s.n_queued_intents), "event_queue",
                        api_json_u64(s.n_queued_events), "query_queue",
                        api_json_u64(s.n_queued_queries), "packets_sent",
                        api_json_u64(s.n_packets_sent), "packets_received",
                        api_json_u64(s.n_packets_received), "dropped", dropped));
}

/* Errands. */

static void errand_free(struct errand *e)
{
        json_decref(e->keys);
        json_decref(e->messages);
        free(e);
}

/* It is answered, or its client has gone. */
static void errand_end(struct errand *e)
{
        e->request = NULL;
        if (!e->is_starting)
                errand_free(e);
}

static void errand_gone(struct http_request *r)
{
        struct errand *e = r->userdata;

        if (e->is_monitor)
                gossiper_unlisten(e->gossiper, e);
        else
                gossiper_forget(e->gossiper, e->number);
        errand_end(e);
}

static struct errand *errand_new(struct gossiper *g, struct http_request *r)
{
        struct errand *e = must_alloc(1, sizeof(*e));

        *e = (struct errand){ .gossiper = g, .request = r, .is_starting = true };
        http_on_gone(r, errand_gone, e, false);
        return e;
}

static void errand_started(struct errand *e, uint64_t number)
{
        e->is_starting = false;
        e->number = number;
        if (!e->request)
                errand_free(e);
}

static void on_answered(void *userdata, const struct gossip_effect *answer)
{
        struct errand *e = userdata;

        if (answer->ok)
                api_reply_json(
                        e->request, HTTP_OK,
                        json_pack("{s:b, s:o}", "ok", 1, "count", api_json_u64(answer->count)));
        else
                api_reply_json(e->request, 409,
                               json_pack("{s:o, s:b}", "error", api_json_string(answer->text),
                                         "refused", 1));
        errand_end(e);
}

static void order(struct gossiper *g, struct http_request *r, struct gossip_event *event)
{
        struct errand *e = errand_new(g, r);

        errand_started(e, gossiper_order(g, event, on_answered, e));
}

void api_gossip_join(struct gossiper *g, struct http_request *r, const struct form *form)
{
        struct contact contacts[ADDRESSES_MAX];
        struct errand *e;
        size_t n = 0;

        for (size_t i = 0; i < form->n; i++) {
                const char *value = form->fields[i].value;

                if (strcmp(form->fields[i].name, "address") != 0)
                        continue;
                if (n == ADDRESSES_MAX || contact_parse(value, GOSSIP_PORT, &contacts[n]) < 0) {
                        api_reply_error(r, HTTP_BADREQUEST,
                                        "\"%s\" is neither an address such as 10.0.0.1:7946 nor a host name, or "
                                        "there are too many",
                                        value);
                        return;
                }
                n++;
        }
        e = errand_new(g, r);
        errand_started(e, gossiper_join(g, &(struct gossip_contacts){ contacts, n, false }, on_answered, e));
}

void api_gossip_leave(struct gossiper *g, struct http_request *r, const struct form *form)
{
        (void)form;
        order(g, r, &(struct gossip_event){ .type = GOSSIP_LEAVE });
}

static const char *value_or_empty(const struct form *form, const char *name)
{
        const char *value = form_value(form, name);

        return value ? value : "";
}

static bool is_true(const struct form *form, const char *name)
{
        return strcmp(value_or_empty(form, name), "true") == 0;
}

void api_gossip_force_leave(struct gossiper *g, struct http_request *r, const struct form *form)
{
        order(g, r,
              &(struct gossip_event){ .type = GOSSIP_FORCE_LEAVE,
                                      .name = value_or_empty(form, "name"),
                                      .prune = is_true(form, "prune") });
}

static struct raw payload_of(const struct form *form)
{
        const struct form_field *f = form_find(form, "payload");

        return f ? (struct raw){ (const uint8_t *)f->value, f->n_value } : (struct raw){ 0 };
}

void api_gossip_event(struct gossiper *g, struct http_request *r, const struct form *form)
{
        const char *name = value_or_empty(form, "name");

        if (!name[0]) {
                api_reply_error(r, HTTP_BADREQUEST, "an event needs a name");
                return;
        }
        order(g, r,
              &(struct gossip_event){ .type = GOSSIP_SEND_EVENT,
                                      .name = name,
                                      .payload = payload_of(form),
                                      .coalesce = is_true(form, "coalesce") });
}

/* Splits "KEY=VALUE" in place. */
static bool split_tag(char *text, struct gossip_tag *ret)
{
        char *equals = strchr(text, '=');

        if (!equals || equals == text)
                return false;
        *equals = '\0';
        *ret = (struct gossip_tag){ text, equals + 1 };
        return true;
}

/* Puts @tag in the place of one with its key, or behind all; without a value that one is removed. */
static void change_tag(struct gossip_tag *tags, size_t *n, const struct gossip_tag *tag)
{
        size_t i = 0;

        while (i < *n && strcmp(tags[i].key, tag->key) != 0)
                i++;
        if (tag->value) {
                tags[i] = *tag;
                *n += i == *n;
        } else if (i < *n) {
                tags[i] = tags[--*n];
        }
}

void api_gossip_tags(struct gossiper *g, struct http_request *r, const struct form *form)
{
        struct gossip_tag tags[GOSSIP_TAGS_BYTES_MAX + FORM_FIELDS_MAX];
        struct gossip_event event = { .type = GOSSIP_TAGS, .tags = tags };
        struct gossip_member self;

        if (!gossip_member_by_name(gossiper_core(g), gossiper_name(g), &self))
                return; /* we always know ourselves */
        memcpy(tags, self.tags, self.n_tags * sizeof(*tags));
        event.n_tags = self.n_tags;
        for (size_t i = 0; i < form->n; i++) {
                char *value = (char *)form->fields[i].value; /* ours until the answer */
                struct gossip_tag tag = { value, NULL };

                if (strcmp(form->fields[i].name, "set") == 0 && !split_tag(value, &tag)) {
                        api_reply_error(r, HTTP_BADREQUEST, "\"%s\" is not a tag of the form KEY=VALUE", value);
                        return;
                }
                change_tag(tags, &event.n_tags, &tag);
        }
        order(g, r, &event);
}

/* Streams. */

static void send_line(struct errand *e, json_t *o, bool is_last)
{
        char *text = json_dumps(o, JSON_COMPACT);
        size_t n = text ? strlen(text) : 0;

        json_decref(o);
        if (text)
                text[n] = '\n'; /* in place of the NUL */
        if (is_last)
                http_stream_end(e->request, LINES, text, text ? n + 1 : 0);
        else if (text)
                http_stream_send(e->request, text, n + 1);
        free(text);
}

static void on_query_answered(void *userdata, const struct gossip_effect *answer)
{
        struct errand *e = userdata;

        if (answer->type == GOSSIP_ACKED) {
                e->n_acks++;
                send_line(e, json_pack("{s:o}", "ack", api_json_string(answer->name)), false);
        } else if (answer->type == GOSSIP_RESPONDED) {
                e->n_responses++;
                send_line(e,
                          json_pack("{s:o, s:o}", "response", api_json_string(answer->name),
                                    "payload", text_json(answer->payload)),
                          false);
        } else if (answer->ok) {
                send_line(e,
                          json_pack("{s:o, s:o}", "acks", api_json_u64(e->n_acks), "responses",
                                    api_json_u64(e->n_responses)),
                          true);
                errand_end(e);
        } else {
                send_line(e, json_pack("{s:o}", "error", api_json_string(answer->text)), true);
                errand_end(e);
        }
}

void api_gossip_query(struct gossiper *g, struct http_request *r, const struct form *form)
{
        const char *name = value_or_empty(form, "name");
        const char *nodes[FORM_FIELDS_MAX];
        struct gossip_tag tags[FORM_FIELDS_MAX];
        struct gossip_query q = { .name = { (const uint8_t *)name, strlen(name) },
                                  .payload = payload_of(form),
                                  .nodes = nodes,
                                  .tags = tags,
                                  .wants_acks = is_true(form, "acks") };
        struct gossip_event event = { .type = GOSSIP_ASK, .query = &q };
        struct errand *e;

        for (size_t i = 0; i < form->n; i++) {
                char *value = (char *)form->fields[i].value; /* ours until the answer */

                if (strcmp(form->fields[i].name, "node") == 0)
                        nodes[q.n_nodes++] = value;
                if (strcmp(form->fields[i].name, "tag") == 0 &&
                    !split_tag(value, &tags[q.n_tags++])) {
                        api_reply_error(r, HTTP_BADREQUEST, "\"%s\" is not a filter of the form KEY=EXPRESSION",
                                        value);
                        return;
                }
        }
        q.timeout = strtoull(value_or_empty(form, "timeout_ms"), NULL, 10) * USEC_PER_MSEC;
        q.relays = (uint8_t)strtoul(value_or_empty(form, "relays"), NULL, 10);
        e = errand_new(g, r);
        http_stream_begin(r, LINES);
        errand_started(e, gossiper_order(g, &event, on_query_answered, e));
}

/* Keys. */

static void count_key(json_t *keys, struct raw key)
{
        char text[128] = "";

        if (key.n < sizeof(text))
                memcpy(text, key.bytes, key.n);
        (void)json_object_set_new(
                keys, text, json_integer(json_integer_value(json_object_get(keys, text)) + 1));
}

static void take_key_answer(struct errand *e, const struct gossip_effect *answer)
{
        struct gossip_key_answer a;
        bool is_good = gossip_key_answer_decode(answer->payload, &a);

        e->n_responses++;
        e->n_failed += !is_good || !a.ok;
        if (!is_good || a.text.n > 0)
                (void)json_object_set_new(e->messages, answer->name,
                                          is_good ? text_json(a.text)
                                                  : json_string("the answer is malformed"));
        for (size_t i = 0; is_good && i < a.n_keys; i++)
                count_key(e->keys, a.keys[i]);
}

static void on_keys_answered(void *userdata, const struct gossip_effect *answer)
{
        struct errand *e = userdata;
        size_t n_alive = 0, n_away = 0;
        struct gossip_member m;

        if (answer->type == GOSSIP_RESPONDED) {
                take_key_answer(e, answer);
                return;
        }
        if (answer->type != GOSSIP_ANSWERED)
                return;
        for (size_t i = 0; gossip_member_at(gossiper_core(e->gossiper), i, &m); i++) {
                n_alive += m.status == GOSSIP_ALIVE;
                n_away += m.status == GOSSIP_FAILED;
        }
        api_reply_json(e->request, HTTP_OK,
                       json_pack("{s:O, s:O, s:o, s:o, s:o, s:o}", "keys", e->keys, "messages",
                                 e->messages, "members", api_json_u64(n_alive), "away",
                                 api_json_u64(n_away), "responses", api_json_u64(e->n_responses),
                                 "failed", api_json_u64(e->n_failed)));
        errand_end(e);
}

void api_gossip_keys(struct gossiper *g, struct http_request *r, const struct form *form)
{
        static const char *const names[GOSSIP_KEY_ORDERS] = { "install", "use", "remove", "list" };
        const char *name = value_or_empty(form, "order"), *problem;
        unsigned o = 0;
        struct errand *e;
        uint64_t number;

        while (o < GOSSIP_KEY_ORDERS && strcmp(name, names[o]) != 0)
                o++;
        if (o == GOSSIP_KEY_ORDERS) {
                api_reply_error(r, HTTP_BADREQUEST, "order must be install, use, remove or list");
                return;
        }
        e = errand_new(g, r);
        e->keys = json_object();
        e->messages = json_object();
        number = gossiper_order_keys(g, (enum gossip_key_order)o,
                                     o == GOSSIP_KEY_LIST ? NULL : value_or_empty(form, "key"),
                                     on_keys_answered, e, &problem);
        if (problem) {
                api_reply_error(r, HTTP_BADREQUEST, "%s", problem);
                errand_end(e);
        }
        errand_started(e, number);
}

/* All that is heard. */

static json_t *heard_json(struct gossiper *g, const struct gossip_effect *h)
{
        struct gossip_member m;

        switch (h->type) {
        case GOSSIP_CHANGED:
                m = gossiper_changed(g, h);
                return json_pack("{s:s, s:o}", "event", gossip_change_name(h->change), "member",
                                 member_json(&m));
        case GOSSIP_EVIDENCE:
                return json_pack("{s:s, s:o, s:s}", "event", "evidence", "name",
                                 api_json_string(h->name), "is", gossip_evidence_name(h->evidence));
        case GOSSIP_HEARD_EVENT:
        case GOSSIP_HEARD_QUERY:
                return json_pack("{s:s, s:o, s:o, s:o}", "event",
                                 h->type == GOSSIP_HEARD_EVENT ? "user" : "query", "name",
                                 api_json_string(h->name), "payload", text_json(h->payload), "time",
                                 api_json_u64(h->time));
        case GOSSIP_NOTE:
                return json_pack("{s:o}", "log", api_json_string(h->text));
        default:
                return NULL;
        }
}

static void on_heard(void *userdata, const struct gossip_effect *heard)
{
        struct errand *e = userdata;
        json_t *o = heard_json(e->gossiper, heard);

        if (o)
                send_line(e, o, false);
}

void api_gossip_monitor(struct gossiper *g, struct http_request *r, const struct form *form)
{
        struct errand *e;

        (void)form;
        if (!http_may_keep(r)) {
                api_reply_error(r, HTTP_SERVUNAVAIL, API_NO_ROOM);
                return;
        }
        e = errand_new(g, r);
        e->is_monitor = true;
        http_stream_begin(r, LINES);
        gossiper_listen(g, on_heard, e);
        errand_started(e, 0);
}

void api_gossip(struct api *a, struct http_request *r, gossip_handler *handler)
{
        struct gossiper *g = engine_gossiper(a->engine);
        char cause[FORM_CAUSE_SIZE];
        struct form form;

        if (!g)
                api_reply_error(
                        r, HTTP_SERVUNAVAIL,
                        "gossip is off on this node; check the option enabled in its gossip block, and its log");
        else if (form_parse(r->form, r->n_form, r->query, &form, cause) < 0)
                api_reply_error(r, HTTP_BADREQUEST, "%s", cause);
        else
                handler(g, r, &form);
}
