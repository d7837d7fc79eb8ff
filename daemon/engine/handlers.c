/* Filters, environment and input of handlers, and the answers of those that have run. */
#include "daemon/engine/handlers.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/message-bytes.h"
#include "daemon/engine/handlers-coalesce.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/json.h"
#include "system/loop.h"

enum {
        VARIABLE_SIZE = 64 + GOSSIP_TAGS_BYTES_MAX, /* bytes for the name of a variable */
        SHOWN_MAX = 200, /* bytes of a handler's output in the journal */
};

/* A query that handlers were run for; goes when the last one has ended. */
struct question {
        unsigned n_open;
        bool is_answered;
        uint64_t time;
        uint32_t id;
        struct instant deadline;
        handlers_respond *respond;
        void *userdata;
};

/* A run that has not ended. */
struct sent {
        uint64_t id;
        size_t n_bytes;
        char handler[NAME_SIZE]; /* which may be gone when it ends */
        struct question *question; /* NULL: nobody waits for its output */
};

struct handlers {
        struct event_base *base;
        const struct conf *conf;
        struct link *link;
        json_t *self; /* the variables about us */
        struct coalesce *coalesce;
        struct loop_timer timer; /* for what it gathers */
        uint64_t n_ids;
        struct sent *sent;
        size_t n_sent;
        size_t n_sent_max;
        size_t n_sent_bytes;
        uint64_t n_dropped; /* runs for which there was no room, since there was some */
};

/* Something that handlers may be run for. */
struct happening {
        const char *kind; /* "member-join", "user", "promoted", ... */
        struct raw name; /* of a user event or a query */
        bool is_ours; /* of failover: serf does not know it */
        json_t *environment;
        struct raw input;
        struct question *question;
};

static struct raw raw_of(const char *text)
{
        return (struct raw){ (const uint8_t *)text, strlen(text) };
}

/* Environment. */

static json_t *value_of(struct raw text)
{
        return string_of_bytes(text.bytes, text.n);
}

static void set(json_t *environment, const char *name, struct raw value)
{
        if (json_object_set_new(environment, name, value_of(value)) < 0)
                (void)log_warning(-ENOMEM, "cannot set %s for a handler", name);
}

static void set_number(json_t *environment, const char *name, uint64_t value)
{
        char text[24];

        (void)snprintf(text, sizeof(text), "%" PRIu64, value); /* fits */
        set(environment, name, raw_of(text));
}

/* @prefix and @name in capitals; every character that is no letter or digit becomes "_", once. */
static const char *variable(const char *prefix, const char *name, char ret[static VARIABLE_SIZE])
{
        size_t n = strlen(prefix);

        memcpy(ret, prefix, n);
        for (; *name && n + 1 < VARIABLE_SIZE; name++) {
                unsigned char c = (unsigned char)*name;

                if (c < 0x80)
                        ret[n++] = isalnum(c) ? (char)toupper(c) : '_';
                else if (c >= 0xc0) /* others continue a character */
                        ret[n++] = '_';
        }
        ret[n] = '\0';
        return ret;
}

void handlers_set_tags(struct handlers *h, const struct gossip_tag *tags, size_t n)
{
        json_t *self = json_object();
        char name[VARIABLE_SIZE];

        set(self, "SERF_SELF_NAME", raw_of(h->conf->node.name));
        set(self, "SERF_SELF_ROLE", raw_of(""));
        for (size_t i = 0; i < n; i++) {
                set(self, variable("SERF_TAG_", tags[i].key, name), raw_of(tags[i].value));
                if (strcmp(tags[i].key, "role") == 0)
                        set(self, "SERF_SELF_ROLE", raw_of(tags[i].value));
        }
        json_decref(h->self);
        h->self = self;
}

static json_t *serf_environment(const struct handlers *h, const char *event)
{
        json_t *environment = json_copy(h->self);

        set(environment, "SERF_EVENT", raw_of(event));
        return environment;
}

/* Filters. */

static bool filter_matches(const char *filter, const struct happening *x)
{
        size_t n = strlen(x->kind);

        if (strcmp(filter, "*") == 0)
                return !x->is_ours;
        if (strncmp(filter, x->kind, n) != 0)
                return false;
        if (filter[n] == '\0')
                return true;
        filter += n + 1;
        return x->name.n > 0 && filter[-1] == ':' && strlen(filter) == x->name.n &&
               memcmp(filter, x->name.bytes, x->name.n) == 0;
}

static bool is_for(const struct conf_handler *handler, const struct happening *x)
{
        for (char **filter = handler->events; *filter; filter++) {
                if (filter_matches(*filter, x))
                        return true;
        }
        return false;
}

/* Runs. */

static json_t *message_for(uint64_t id, size_t handler, const struct happening *x)
{
        json_t *message = json_pack("{s:s, s:I, s:I, s:O}", "type", "handler", "id", (json_int_t)id,
                                    "handler", (json_int_t)handler, "environment", x->environment);

        if (!message || message_set_bytes(message, "input", x->input.bytes, x->input.n) == 0)
                return message;
        json_decref(message);
        return NULL;
}

static int ask_for(struct handlers *h, size_t i, const struct happening *x)
{
        json_t *message = message_for(++h->n_ids, i, x);
        struct sent sent = { .id = h->n_ids,
                             .n_bytes = json_dumpb(message, NULL, 0, JSON_COMPACT),
                             .question = x->question };
        int r;

        (void)snprintf(sent.handler, sizeof(sent.handler), "%s",
                       h->conf->gossip.handlers[i]->name); /* fits */
        /* Holds go the same way: there must always be room for them. */
        if (h->n_sent_bytes + sent.n_bytes > HANDLERS_UNANSWERED_MAX) {
                json_decref(message);
                return -ENOBUFS;
        }
        r = link_send(h->link, message);
        if (r < 0)
                return r;
        MUST_GROW(h->sent, h->n_sent, h->n_sent_max);
        h->sent[h->n_sent++] = sent;
        h->n_sent_bytes += sent.n_bytes;
        if (sent.question)
                sent.question->n_open++;
        return 0;
}

/* A flood of events is not to become one of the log. */
static void note_result(struct handlers *h, const struct conf_handler *handler, const char *kind,
                        int r)
{
        if (r == -ENOBUFS && h->n_dropped++ > 0)
                return;
        if (r < 0)
                (void)log_warning(r, "handler %s was not run for %s", handler->name, kind);
        else if (h->n_dropped > 0)
                (void)log_warning(
                        0, "handlers have caught up; %" PRIu64 " runs were skipped",
                        h->n_dropped);
        if (r == 0)
                h->n_dropped = 0;
}

/* Runs all handlers that @x is for; takes over its environment. */
static void happen(struct handlers *h, const struct happening *x)
{
        const struct conf_gossip *c = &h->conf->gossip;

        for (size_t i = 0; i < c->n_handlers; i++) {
                if (is_for(c->handlers[i], x))
                        note_result(h, c->handlers[i], x->kind, ask_for(h, i, x));
        }
        json_decref(x->environment);
}

/* Members. */

/* Tabs and newlines would look like the end of a field. */
static void put_clean(struct buffer *b, const char *text)
{
        for (; *text; text++) {
                if (*text == '\t' || *text == '\n')
                        buffer_put(b, *text == '\t' ? "\\t" : "\\n", 2);
                else
                        buffer_put(b, text, 1);
        }
}

/* Name, address, role, and all tags. */
static void put_member(struct buffer *b, const struct gossip_member *m)
{
        char address[ADDRESS_SIZE];

        put_clean(b, m->name);
        address_print(&m->endpoint.address, address, sizeof(address));
        buffer_put(b, "\t", 1);
        buffer_put(b, address, strlen(address));
        buffer_put(b, "\t", 1);
        for (size_t i = 0; i < m->n_tags; i++) {
                if (strcmp(m->tags[i].key, "role") == 0)
                        put_clean(b, m->tags[i].value);
        }
        buffer_put(b, "\t", 1);
        for (size_t i = 0; i < m->n_tags; i++) {
                buffer_put(b, ",", i > 0);
                put_clean(b, m->tags[i].key);
                buffer_put(b, "=", 1);
                put_clean(b, m->tags[i].value);
        }
        buffer_put(b, "\n", 1);
}

/* As many whole lines as one run may get. */
static size_t first_part(struct raw lines)
{
        size_t n = lines.n < HANDLERS_INPUT_MAX ? lines.n : HANDLERS_INPUT_MAX;

        while (n > 1 && lines.bytes[n - 1] != '\n')
                n--;
        return n;
}

static void on_members(void *userdata, enum gossip_change change, struct raw lines)
{
        struct handlers *h = userdata;
        const char *kind = gossip_change_name(change);

        while (lines.n > 0) {
                size_t n = first_part(lines);

                happen(h, &(struct happening){ .kind = kind,
                                               .environment = serf_environment(h, kind),
                                               .input = { lines.bytes, n } });
                lines.bytes += n;
                lines.n -= n;
        }
}

/* Events and queries. */

/* The payload as it is read: a line, if it is anything. */
static struct raw line_of(struct raw payload, struct buffer *ret)
{
        buffer_put(ret, payload.bytes, payload.n);
        if (ret->n > 0 && ret->bytes[ret->n - 1] != '\n')
                buffer_put(ret, "\n", 1);
        return (struct raw){ ret->bytes, ret->n };
}

static void on_event(void *userdata, struct raw name, struct raw payload, uint64_t time)
{
        struct handlers *h = userdata;
        struct happening x = { .kind = "user",
                               .name = name,
                               .environment = serf_environment(h, "user") };
        struct buffer input = { 0 };

        set(x.environment, "SERF_USER_EVENT", name);
        set_number(x.environment, "SERF_USER_LTIME", time);
        x.input = line_of(payload, &input);
        happen(h, &x);
        buffer_done(&input);
}

void handlers_query(struct handlers *h, const char *name, struct raw payload, uint64_t time,
                    struct instant deadline, handlers_respond *respond, void *userdata, uint32_t id)
{
        struct question *q = must_alloc(1, sizeof(*q));
        struct happening x = { .kind = "query",
                               .name = raw_of(name),
                               .environment = serf_environment(h, "query"),
                               .question = q };
        struct buffer input = { 0 };

        *q = (struct question){ .time = time,
                                .id = id,
                                .deadline = deadline,
                                .respond = respond,
                                .userdata = userdata };
        set(x.environment, "SERF_QUERY_NAME", x.name);
        set_number(x.environment, "SERF_QUERY_LTIME", time);
        x.input = line_of(payload, &input);
        happen(h, &x);
        buffer_done(&input);
        if (q->n_open == 0)
                free(q);
}

/* Failover. */

static void set_member(json_t *environment, const char *key, const json_t *value)
{
        char name[VARIABLE_SIZE];

        (void)variable("FAILOVER_", key, name);
        if (json_is_string(value))
                set(environment, name, raw_of(json_string_value(value)));
        else if (json_is_integer(value))
                set_number(environment, name, (uint64_t)json_integer_value(value));
        else if (json_is_boolean(value))
                set(environment, name, raw_of(json_is_true(value) ? "true" : "false"));
}

void handlers_failover(struct handlers *h, const char *event, json_t *object)
{
        struct happening x = { .kind = event, .is_ours = true, .environment = json_object() };
        struct buffer input = { 0 };
        const char *key;
        json_t *value;
        char *line;

        if (json_object_set_new(object, "event", json_string(event)) < 0)
                (void)log_warning(-ENOMEM, "the handlers of %s get no input", event);
        json_object_foreach(object, key, value)
                set_member(x.environment, key, value);
        line = json_dumps(object, JSON_COMPACT);
        x.input = line_of(raw_of(line ? line : ""), &input);
        happen(h, &x);
        buffer_done(&input);
        free(line);
        json_decref(object);
}

/* Answers. */

static void log_end(const char *handler, int status, const char *reason,
                    const struct buffer *output)
{
        int n = (int)(output->n < SHOWN_MAX ? output->n : SHOWN_MAX);
        char text[SHOWN_MAX + 1];

        for (int i = 0; i < n; i++)
                text[i] = output->bytes[i] < ' ' ? ' ' : (char)output->bytes[i];
        text[n] = '\0';
        if (status == 126 || status == 127) /* of a shell that could not run something, or did not find it */
                (void)log_warning(0, "handler %s failed (%s; see \"failoverctl config check\"): %s",
                                  handler, reason, text);
        else if (status != 0)
                (void)log_warning(0, "handler %s failed (%s): %s", handler, reason, text);
        else
                log_debug("handler %s has ended: %s", handler, text);
}

/* The first answer counts; one that cannot be sent is none. */
static void answer(const struct handlers *h, const struct sent *sent, const struct buffer *output)
{
        size_t n_max = GOSSIP_QUERY_MAX - GOSSIP_ANSWER_FRAME - strlen(h->conf->node.name);
        struct question *q = sent->question;

        if (q->is_answered || output->n == 0 || instant_reached(q->deadline, clock_now()))
                return;
        if (output->n > n_max) {
                (void)log_warning(0,
                                  "the answer of handler %s was not sent: it has %zu bytes, the limit is %zu",
                                  sent->handler, output->n, n_max);
                return;
        }
        q->is_answered = true;
        q->respond(q->userdata, q->time, q->id, (struct raw){ output->bytes, output->n });
}

static bool take_sent(struct handlers *h, uint64_t id, struct sent *ret)
{
        for (size_t i = 0; i < h->n_sent; i++) {
                if (h->sent[i].id != id)
                        continue;
                *ret = h->sent[i];
                h->sent[i] = h->sent[--h->n_sent];
                h->n_sent_bytes -= ret->n_bytes;
                return true;
        }
        return false;
}

static void close_question(struct question *q)
{
        if (q && --q->n_open == 0)
                free(q);
}

void handlers_done(struct handlers *h, const json_t *message)
{
        const json_t *status = json_object_get(message, "status");
        int code = json_is_integer(status) ? (int)json_integer_value(status) : -1;
        const char *reason = message_get_string(message, "reason");
        struct buffer output = { 0 };
        struct sent sent;
        uint64_t id;

        if (!message_get_u64(message, "id", &id) || !take_sent(h, id, &sent))
                return;
        (void)message_get_bytes(message, "output", &output); /* without any it is empty */
        log_end(sent.handler, code, reason ? reason : "", &output);
        if (sent.question && code == 0)
                answer(h, &sent, &output);
        close_question(sent.question);
        buffer_done(&output);
}

/* Gathering. */

static void arm_timer(struct handlers *h)
{
        struct instant deadline = coalesce_deadline(h->coalesce);
        usec_t wait = instant_until(deadline, clock_now());

        if (deadline.usec != INSTANT_FOREVER.usec)
                loop_timer_start(&h->timer, wait);
}

static void on_timer(void *userdata)
{
        struct handlers *h = userdata;

        coalesce_flush(h->coalesce, clock_now());
        arm_timer(h);
}

void handlers_member(struct handlers *h, enum gossip_change change,
                     const struct gossip_member *member)
{
        struct buffer line = { 0 };

        if (change != GOSSIP_MEMBER_REAPED || member->endpoint.address.family != 0)
                put_member(&line, member);
        coalesce_member(h->coalesce, clock_now(), change, member->name,
                        (struct raw){ line.bytes, line.n });
        buffer_done(&line);
        arm_timer(h);
}

void handlers_event(struct handlers *h, const char *name, struct raw payload, uint64_t time,
                    bool coalesce)
{
        if (!coalesce) {
                on_event(h, raw_of(name), payload, time);
                return;
        }
        coalesce_event(h->coalesce, clock_now(), raw_of(name), payload, time);
        arm_timer(h);
}

struct handlers *handlers_new(struct event_base *base, const struct conf *conf, struct link *link)
{
        static const struct coalesce_events events = { on_members, on_event };
        struct handlers *h = must_alloc(1, sizeof(*h));

        h->base = base;
        h->conf = conf;
        h->link = link;
        h->coalesce = coalesce_new(&events, h);
        loop_timer_init(&h->timer, base, on_timer, h);
        handlers_set_tags(h, NULL, 0);
        return h;
}

void handlers_free(struct handlers *h)
{
        if (!h)
                return;
        for (size_t i = 0; i < h->n_sent; i++)
                close_question(h->sent[i].question);
        loop_timer_done(&h->timer);
        coalesce_free(h->coalesce);
        json_decref(h->self);
        free(h->sent);
        free(h);
}
