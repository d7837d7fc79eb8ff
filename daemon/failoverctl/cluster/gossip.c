/* The pool of gossip: who is there, and what is told and asked. Words and columns are those of serf. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "daemon/failoverctl/base/login.h"

#define QUERY_TIMEOUT (15 * USEC_PER_SEC)
#define ANSWER_MARGIN (5 * USEC_PER_SEC) /* beside the time of a query itself */
#define LEAVE_TIMEOUT (20 * USEC_PER_SEC)

static void put_strings(struct buffer *form, const char *name, const struct ctl_strings *s)
{
        for (size_t i = 0; i < s->n; i++)
                ctl_form_put_string(form, name, s->list[i]);
}

/* Sends an order to the member here; prints its answer as JSON if that is wanted. */
static enum ctl_exit send_order(struct ctl *c, const char *path, struct buffer *form,
                                usec_t timeout, struct ctl_answer *ret)
{
        struct ctl_question q = { .method = CTL_POST,
                                  .path = path,
                                  .form = form->n > 0 ? (char *)form->bytes : NULL,
                                  .timeout = timeout };

        ctl_ask_one(c, 0, &q, ret);
        buffer_done(form);
        if (ret->status != 200)
                return ctl_complain(c, ret);
        if (c->options.json)
                ctl_print_json(ret->body);
        return CTL_YES;
}

/* Members. */

static void members_url(const struct ctl *c, char url[static CTL_URL_SIZE])
{
        struct buffer filters = { 0 };

        if (c->options.status)
                ctl_form_put_string(&filters, "status", c->options.status);
        if (c->options.name)
                ctl_form_put_string(&filters, "name", c->options.name);
        for (size_t i = 0; i < c->options.tags.n; i++) {
                const char *tag = c->options.tags.list[i], *equals = strchr(tag, '=');
                char key[CTL_KEY_MAX];

                /* Whoever took it has seen the "="; one that is cut is longer than any tag. */
                (void)snprintf(key, sizeof(key), "tag.%.*s", (int)(equals - tag), tag);
                ctl_form_put_string(&filters, key, equals + 1);
        }
        (void)snprintf(url, CTL_URL_SIZE, "/v1/gossip/members%s%s", filters.n > 0 ? "?" : "",
                       filters.n > 0 ? (char *)filters.bytes : "");
        buffer_done(&filters);
}

static void print_tags(const json_t *tags, char *ret, size_t size)
{
        const char *key;
        json_t *value;
        size_t n = 0;

        ret[0] = '\0';
        json_object_foreach((json_t *)tags, key, value) {
                if (n < size)
                        n += (size_t)snprintf(ret + n, size - n, "%s%s=%s", n > 0 ? "," : "", key,
                                              json_string_value(value));
        }
}

static enum ctl_color color_of(const char *status)
{
        if (strcmp(status, "alive") == 0)
                return CTL_GREEN;
        return strcmp(status, "failed") == 0 ? CTL_RED : CTL_YELLOW;
}

static void print_members(const struct ctl *c, const json_t *members)
{
        struct ctl_table table = { .n_columns = 4 };
        const json_t *m;
        size_t i;

        json_array_foreach(members, i, m) {
                struct ctl_cell *row = ctl_table_row(&table);
                const char *address = text_at(m, "address"), *status = text_at(m, "status");
                char tags[CTL_CELL_SIZE];

                print_tags(json_object_get(m, "tags"), tags, sizeof(tags));
                ctl_cell(&row[0], CTL_BOLD, "%s", text_at(m, "name"));
                ctl_cell(&row[1], CTL_PLAIN, strchr(address, ':') ? "[%s]:%" PRId64 : "%s:%" PRId64,
                         address, integer_at(m, "port"));
                ctl_cell(&row[2], color_of(status), "%s", status);
                ctl_cell(&row[3], CTL_PLAIN, "%s", tags);
        }
        ctl_table_print(c, &table, 0, stdout);
        ctl_table_done(&table);
}

enum ctl_exit ctl_members(struct ctl *c)
{
        enum ctl_exit exit_status = CTL_YES;
        char url[CTL_URL_SIZE];
        struct ctl_answer a;

        members_url(c, url);
        ctl_ask(c, &(struct ctl_question){ .path = url }, &a);
        if (a.status != 200)
                exit_status = ctl_complain(c, &a);
        else if (c->options.json)
                ctl_print_json(a.body);
        else
                print_members(c, json_object_get(a.body, "members"));
        ctl_answer_done(&a);
        return exit_status;
}

/* Orders. */

enum ctl_exit ctl_join(struct ctl *c)
{
        struct buffer form = { 0 };
        struct ctl_answer a;
        enum ctl_exit exit_status;

        for (size_t i = 0; i < c->options.n_arguments; i++)
                ctl_form_put_string(&form, "address", c->options.arguments[i]);
        exit_status = send_order(c, "/v1/gossip/join", &form, LEAVE_TIMEOUT, &a);
        if (exit_status == CTL_YES && !c->options.json)
                printf("Successfully joined cluster by contacting %" PRId64 " nodes.\n",
                       integer_at(a.body, "count"));
        ctl_answer_done(&a);
        return exit_status;
}

/* An order without more to say than that it is done. */
static enum ctl_exit order(struct ctl *c, const char *path, struct buffer *form, const char *done)
{
        struct ctl_answer a;
        enum ctl_exit exit_status = send_order(c, path, form, LEAVE_TIMEOUT, &a);

        if (exit_status == CTL_YES && !c->options.json && done)
                puts(done);
        ctl_answer_done(&a);
        return exit_status;
}

enum ctl_exit ctl_leave(struct ctl *c)
{
        return order(c, "/v1/gossip/leave", &(struct buffer){ 0 }, "Graceful leave complete");
}

enum ctl_exit ctl_force_leave(struct ctl *c)
{
        struct buffer form = { 0 };

        ctl_form_put_string(&form, "name", c->options.arguments[0]);
        if (c->options.prune)
                ctl_form_put_string(&form, "prune", "true");
        return order(c, "/v1/gossip/force-leave", &form, NULL);
}

enum ctl_exit ctl_tags(struct ctl *c)
{
        struct buffer form = { 0 };

        if (c->options.tags.n + c->options.deletes.n == 0) {
                fputs("failoverctl: give --set KEY=VALUE or --delete KEY\n",
                      stderr);
                return CTL_USAGE;
        }
        put_strings(&form, "set", &c->options.tags);
        put_strings(&form, "delete", &c->options.deletes);
        return order(c, "/v1/gossip/tags", &form, "Successfully updated agent tags");
}

enum ctl_exit ctl_event(struct ctl *c)
{
        const char *name = c->options.arguments[0];
        struct buffer form = { 0 };
        char done[CTL_KEY_MAX];

        ctl_form_put_string(&form, "name", name);
        if (c->options.n_arguments > 1)
                ctl_form_put_string(&form, "payload", c->options.arguments[1]);
        ctl_form_put_string(&form, "coalesce", c->options.no_coalesce ? "false" : "true");
        (void)snprintf(done, sizeof(done), "Event '%s' dispatched! Coalescing enabled: %s", name,
                       c->options.no_coalesce ? "false" : "true");
        return order(c, "/v1/gossip/event", &form, done);
}

/* Queries. */

struct asking {
        const struct ctl *c;
        int64_t n_acks;
        int64_t n_responses;
        bool is_dispatched;
        bool is_done;
        bool has_failed;
};

static void print_response(const json_t *line)
{
        const char *payload = text_at(line, "payload");
        int n = (int)strlen(payload);

        if (n > 0 && payload[n - 1] == '\n')
                n--;
        printf("Response from '%s': %.*s\n", text_at(line, "response"), n, payload);
}

static void on_query_line(void *userdata, const json_t *line)
{
        struct asking *q = userdata;

        if (!q->is_dispatched && !q->c->options.json && !has_value(line, "error"))
                printf("Query '%s' dispatched\n", q->c->options.arguments[0]);
        q->is_dispatched = true;
        if (q->c->options.json)
                ctl_print_json(line);
        else if (has_value(line, "ack"))
                printf("Ack from '%s'\n", text_at(line, "ack"));
        else if (has_value(line, "response"))
                print_response(line);
        else if (has_value(line, "error"))
                fprintf(stderr, "failoverctl: %s\n", text_at(line, "error"));
        (void)fflush(stdout); /* for people who watch; the end is checked by the exit status */
        q->has_failed |= has_value(line, "error");
        if (has_value(line, "acks")) {
                q->n_acks = integer_at(line, "acks");
                q->n_responses = integer_at(line, "responses");
                q->is_done = true;
        }
}

/* Asks the pool and follows the answers until its time is over. */
static enum ctl_exit ask_pool(struct ctl *c, struct buffer *form, usec_t timeout, ctl_line *on_line,
                              struct asking *asking)
{
        struct ctl_question q = { .method = CTL_POST,
                                  .path = "/v1/gossip/query",
                                  .on_line = on_line,
                                  .userdata = asking,
                                  .timeout = timeout + ANSWER_MARGIN };
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer a;

        ctl_form_put_number(form, "timeout_ms", timeout / USEC_PER_MSEC);
        q.form = (char *)form->bytes;
        ctl_ask_one(c, 0, &q, &a);
        buffer_done(form);
        if (a.status != 200)
                exit_status = ctl_complain(c, &a);
        else if (asking->has_failed)
                exit_status = CTL_USAGE;
        else if (!asking->is_done)
                exit_status = CTL_UNKNOWN;
        ctl_answer_done(&a);
        return exit_status;
}

enum ctl_exit ctl_query(struct ctl *c)
{
        struct asking asking = { .c = c };
        struct buffer form = { 0 };
        enum ctl_exit exit_status;

        ctl_form_put_string(&form, "name", c->options.arguments[0]);
        if (c->options.n_arguments > 1)
                ctl_form_put_string(&form, "payload", c->options.arguments[1]);
        if (!c->options.no_ack)
                ctl_form_put_string(&form, "acks", "true");
        ctl_form_put_number(&form, "relays", c->options.relays);
        put_strings(&form, "node", &c->options.nodes);
        put_strings(&form, "tag", &c->options.tags);
        exit_status = ask_pool(c, &form, c->options.timeout ? c->options.timeout : QUERY_TIMEOUT,
                               on_query_line, &asking);
        if (exit_status != CTL_YES || c->options.json)
                return exit_status;
        if (!c->options.no_ack)
                printf("Total Acks: %" PRId64 "\n", asking.n_acks);
        printf("Total Responses: %" PRId64 "\n", asking.n_responses);
        return exit_status;
}

/* Reachability: who is said to be alive, and who answers. */

struct reaching {
        struct asking asking;
        json_t *missing; /* names as keys */
};

static void on_reached(void *userdata, const json_t *line)
{
        struct reaching *r = userdata;

        if (has_value(line, "ack"))
                (void)json_object_del(r->missing,
                                      text_at(line, "ack")); /* it may not be there */
        r->asking.is_done |= has_value(line, "acks");
        if (has_value(line, "error"))
                fprintf(stderr, "failoverctl: %s\n", text_at(line, "error"));
        r->asking.has_failed |= has_value(line, "error");
}

static int64_t print_reached(const struct ctl *c, const json_t *missing, size_t n_live)
{
        size_t n_missing = json_object_size(missing);
        const char *name;
        json_t *value;

        if (c->options.json) {
                json_t *o = json_pack("{s:I, s:O}", "live", (json_int_t)n_live, "missing", missing);

                ctl_print_json(o);
                json_decref(o);
                return (int64_t)n_missing;
        }
        if (n_missing == 0)
                puts("Successfully contacted all live nodes");
        json_object_foreach((json_t *)missing, name, value)
                printf("No answer from '%s': check its network and firewalls for UDP; it may also have just died\n",
                       name);
        return (int64_t)n_missing;
}

enum ctl_exit ctl_reachability(struct ctl *c)
{
        struct reaching r = { .asking = { .c = c }, .missing = json_object() };
        enum ctl_exit exit_status;
        struct buffer form = { 0 };
        struct ctl_answer a;
        const json_t *members, *m;
        size_t i, n_live;

        ctl_ask_one(c, 0, &(struct ctl_question){ .path = "/v1/gossip/members" }, &a);
        if (a.status != 200) {
                exit_status = ctl_complain(c, &a);
                ctl_answer_done(&a);
                json_decref(r.missing);
                return exit_status;
        }
        members = json_object_get(a.body, "members");
        json_array_foreach(members, i, m) {
                if (strcmp(text_at(m, "status"), "alive") == 0)
                        (void)json_object_set_new(r.missing, text_at(m, "name"), json_true());
        }
        n_live = json_object_size(r.missing);
        if (!c->options.json)
                printf("Total members: %zu, live members: %zu\nStarting reachability test...\n",
                       json_array_size(members), n_live);
        ctl_answer_done(&a);
        ctl_form_put_string(&form, "name", "_serf_ping");
        ctl_form_put_string(&form, "acks", "true");
        exit_status = ask_pool(c, &form, c->options.timeout ? c->options.timeout : 3 * USEC_PER_SEC,
                               on_reached, &r.asking);
        if (exit_status == CTL_YES && print_reached(c, r.missing, n_live) > 0)
                exit_status = CTL_NO;
        json_decref(r.missing);
        return exit_status;
}

enum ctl_exit ctl_rtt(struct ctl *c)
{
        enum ctl_exit exit_status = CTL_YES;
        struct buffer ends = { 0 };
        char url[CTL_URL_SIZE];
        struct ctl_answer a;

        ctl_form_put_string(&ends, "from", c->options.arguments[0]);
        if (c->options.n_arguments > 1)
                ctl_form_put_string(&ends, "to", c->options.arguments[1]);
        (void)snprintf(url, sizeof(url), "/v1/gossip/rtt?%s", (char *)ends.bytes);
        buffer_done(&ends);
        ctl_ask_one(c, 0, &(struct ctl_question){ .path = url }, &a);
        if (a.status != 200)
                exit_status = ctl_complain(c, &a);
        else if (c->options.json)
                ctl_print_json(a.body);
        else
                printf("Estimated %s <-> %s rtt: %.3f ms\n", text_at(a.body, "from"),
                       text_at(a.body, "to"), (double)integer_at(a.body, "rtt_us") / 1000);
        if (a.status == 404)
                exit_status = CTL_NO;
        ctl_answer_done(&a);
        return exit_status;
}

/* What goes on. */

static void print_heard(const json_t *line)
{
        const char *event = text_at(line, "event");
        const json_t *member = json_object_get(line, "member");

        if (has_value(line, "log"))
                printf("%s\n", text_at(line, "log"));
        else if (member)
                printf("%s: %s\n", event, text_at(member, "name"));
        else if (has_value(line, "is"))
                printf("%s: %s is %s\n", event, text_at(line, "name"), text_at(line, "is"));
        else
                printf("%s: %s %s\n", event, text_at(line, "name"), text_at(line, "payload"));
}

static void on_monitor_line(void *userdata, const json_t *line)
{
        const struct ctl *c = userdata;

        if (c->options.json)
                ctl_print_json(line);
        else
                print_heard(line);
        (void)fflush(stdout); /* for people who watch */
}

enum ctl_exit ctl_monitor(struct ctl *c)
{
        struct ctl_question q = { .path = "/v1/gossip/monitor",
                                  .on_line = on_monitor_line,
                                  .userdata = c,
                                  .timeout = c->options.timeout ? c->options.timeout : CTL_FOREVER };
        enum ctl_exit exit_status;
        struct ctl_answer a;

        ctl_ask_one(c, 0, &q, &a);
        exit_status = a.is_late ? CTL_YES : ctl_complain(c, &a);
        ctl_answer_done(&a);
        return exit_status;
}

/* Keys. */

static void print_keys(const json_t *answer)
{
        const char *key;
        json_t *value;

        json_object_foreach(json_object_get(answer, "keys"), key, value)
                printf("%s  [%" PRIi64 "/%" PRIi64 "]\n", key, (int64_t)json_integer_value(value),
                       integer_at(answer, "members"));
        json_object_foreach(json_object_get(answer, "messages"), key, value)
                fprintf(stderr, "failed:  %s  %s\n", key, json_string_value(value));
}

enum ctl_exit ctl_keys(struct ctl *c)
{
        const char *order = c->options.arguments[0];
        bool is_list = strcmp(order, "list") == 0;
        const char *file = c->options.secret_file;
        char secret[CTL_SECRET_SIZE];
        enum ctl_exit exit_status;
        struct buffer form = { 0 };
        struct ctl_answer a;

        if (c->options.n_arguments + (file != NULL) != (is_list ? 1 : 2)) {
                fputs("usage: failoverctl gossip keys list | install KEY | use KEY | remove KEY\n",
                      stderr);
                return CTL_USAGE;
        }
        if (file && !ctl_read_secret(file, secret))
                return CTL_USAGE;
        ctl_form_put_string(&form, "order", order);
        if (!is_list)
                ctl_form_put_string(&form, "key", file ? secret : c->options.arguments[1]);
        exit_status = send_order(c, "/v1/gossip/keys", &form, QUERY_TIMEOUT, &a);
        if (exit_status == CTL_YES && !c->options.json)
                print_keys(a.body);
        if (exit_status == CTL_YES && integer_at(a.body, "responses") < integer_at(a.body, "members"))
                fprintf(stderr, "failoverctl: %" PRId64 " of %" PRId64 " members have answered: repeat the command\n",
                        integer_at(a.body, "responses"), integer_at(a.body, "members"));
        if (exit_status == CTL_YES &&
            (integer_at(a.body, "failed") > 0 ||
             integer_at(a.body, "responses") < integer_at(a.body, "members")))
                exit_status = CTL_NO;
        if (exit_status == CTL_YES && !c->options.json && !is_list)
                printf("All %" PRId64 " members have made the change\n", integer_at(a.body, "members"));
        if (a.status == 200 && !is_list && integer_at(a.body, "away") > 0)
                fprintf(stderr,
                        "failoverctl: %" PRId64
                        " failed members have missed this change; members of the cluster get it when they return, other hosts do not\n",
                        integer_at(a.body, "away"));
        ctl_answer_done(&a);
        return exit_status;
}

enum ctl_exit ctl_keygen(struct ctl *c)
{
        static const char digits[] =
                "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        unsigned char bytes[33] = { 0 }; /* the last one pads */

        (void)c;
        if (getrandom(bytes, 32, 0) != 32)
                return CTL_UNKNOWN;
        for (size_t i = 0; i < 33; i += 3) {
                unsigned group = (unsigned)bytes[i] << 16 | (unsigned)bytes[i + 1] << 8 |
                                 bytes[i + 2];

                for (unsigned k = 0; k < 4; k++)
                        putchar(i == 30 && k == 3 ? '=' : digits[group >> (18 - 6 * k) & 63]);
        }
        putchar('\n');
        return CTL_YES;
}
