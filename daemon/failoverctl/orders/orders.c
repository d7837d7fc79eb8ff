/* Sends an order to the member here, and shows how it goes on. */
#include "daemon/failoverctl/orders/orders.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "daemon/problems/problems.h"

/* Until a member that was just started knows what the cluster has decided. */
#define START_MAX (10 * USEC_PER_SEC)
#define FIGURE_INTERVAL (10 * USEC_PER_SEC)

void order_url(char url[static CTL_URL_SIZE], const char *service, const char *verb)
{
        (void)snprintf(url, CTL_URL_SIZE, "/v1/services/"); /* fits */
        ctl_url_append(url, service, false);
        ctl_url_append(url, "/", true);
        ctl_url_append(url, verb, false);
}

void order_ask(struct ctl *c, enum ctl_method method, const char *url, struct ctl_answer *ret)
{
        ctl_ask_one(c, 0, &(struct ctl_question){ .method = method, .path = url }, ret);
}

bool order_was_accepted(const struct ctl_answer *a)
{
        return a->status == 202 || a->status == 200;
}

enum ctl_exit order_post(struct ctl *c, const char *url)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        order_ask(c, CTL_POST, url, &a);
        return order_was_accepted(&a) ? CTL_YES : ctl_complain(c, &a);
}

void order_url_by_options(char url[static CTL_URL_SIZE], const struct ctl *c, const char *verb)
{
        order_url(url, c->options.arguments[0], verb);
        if (c->options.to)
                ctl_url_add(url, "to", c->options.to);
        if (c->options.at != 0) {
                char seconds[24];

                (void)snprintf(seconds, sizeof(seconds), "%" PRIu64, c->options.at);
                ctl_url_add(url, "at", seconds);
        }
        if (c->options.master_is_off)
                ctl_url_add(url, "master", "off");
        if (c->options.force)
                ctl_url_add(url, "force", "true");
        if (c->options.yes && strcmp(verb, "switchover") == 0)
                ctl_url_add(url, "accept_loss", "true");
}

void order_print_done(const struct ctl *c, const struct ctl_answer *a, const char *done)
{
        if (c->options.json)
                ctl_print_json(a->body);
        else
                printf("%s %s%s%s\n", c->options.arguments[0], done,
                       has_value(a->body, "text") ? ": " : "", text_at(a->body, "text"));
}

enum ctl_exit order_send(struct ctl *c, const char *verb, const char *done)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        order_url_by_options(url, c, verb);
        order_ask(c, CTL_POST, url, &a);
        if (!order_was_accepted(&a))
                return ctl_complain(c, &a);
        if (done)
                order_print_done(c, &a, done);
        return CTL_YES;
}

/* Following. */

struct waiting waiting_begin(struct ctl *c, usec_t timeout)
{
        return (struct waiting){ .c = c,
                                 .service = c->options.arguments[0],
                                 .began = ctl_now(),
                                 .timeout = c->options.timeout ? c->options.timeout : timeout };
}

const json_t *waiting_fetch(struct waiting *w)
{
        const json_t *status = ctl_fetch_status_here(w->c);

        return w->service ? ctl_service_in(status, w->service) : NULL;
}

usec_t waiting_elapsed(const struct waiting *w)
{
        return ctl_now() - w->began;
}

bool waiting_is_late(const struct waiting *w)
{
        return waiting_elapsed(w) >= w->timeout;
}

struct waiting waiting_at_most(const struct waiting *w, usec_t limit)
{
        struct waiting shorter = *w;

        shorter.timeout = MIN(w->timeout, waiting_elapsed(w) + limit);
        return shorter;
}

bool waiting_until(struct waiting *w, waiting_look *look, void *userdata)
{
        for (;; ctl_pause(w->interval ? w->interval : POLL_INTERVAL)) {
                if (look(w, w->skips_status ? NULL : waiting_fetch(w), userdata))
                        return true;
                if (waiting_is_late(w))
                        return false;
        }
}

void waiting_begin_line(struct waiting *w)
{
        if (w->is_open)
                fputs("\r\033[K", stdout);
        w->is_open = false;
        printf("%8.3f s  ", (double)waiting_elapsed(w) / USEC_PER_SEC);
}

void waiting_show_figure(struct waiting *w, const char *text)
{
        bool is_terminal = isatty(STDOUT_FILENO);

        if (!is_terminal && w->figure_at != 0 && ctl_now() - w->figure_at < FIGURE_INTERVAL)
                return;
        w->figure_at = ctl_now();
        waiting_begin_line(w);
        fputs(text, stdout);
        if (!is_terminal)
                putchar('\n');
        w->is_open = is_terminal;
}

void waiting_tell(struct waiting *w, const char *obstacle)
{
        if (w->c->options.json)
                return;
        waiting_begin_line(w);
        printf("waiting: %s\n", obstacle);
        (void)fflush(stdout); /* for people who watch */
}

/* What the next master waits for, or keeps a database from running, if that is known. */
static const char *trouble_of(const json_t *node)
{
        const char *database = text_at(node, "database");

        return is_at(node, "state", "promoting") || strcmp(database, "down") == 0 ||
                               strcmp(database, "crashed") == 0
                       ? text_at(node, "reason")
                       : "";
}

static const char *state_of(const json_t *service, const json_t *node)
{
        if (!bool_at(node, "known"))
                return "unknown";
        return problems_node_is_silent(service, node)
                       ? "silent"
                       : problems_state_words(text_at(node, "state"));
}

void waiting_show_progress(struct waiting *w, const json_t *service)
{
        char states[sizeof(w->seen)] = "";
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                size_t n = strlen(states);

                (void)snprintf(states + n, sizeof(states) - n, "%s%s %s%s%s", n > 0 ? ", " : "",
                               text_at(node, "node"), state_of(service, node),
                               *trouble_of(node) ? ": " : "", trouble_of(node));
        }
        if (!states[0] || strcmp(states, w->seen) == 0)
                return; /* nothing new, or nobody answered */
        memcpy(w->seen, states, sizeof(states));
        if (!w->c->options.json) {
                waiting_begin_line(w);
                puts(states);
        }
        (void)fflush(stdout); /* for people who watch; the end is checked by the exit status */
}

/* Whether an agent has yet to look at its database for the first time. */
static bool awaits_position(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const char *state = text_at(node, "database");

                if ((strcmp(state, "unknown") == 0 || strcmp(state, "starting") == 0) &&
                    text_at(node, "reason")[0] == '\0')
                        return true;
        }
        return false;
}

static bool is_informed(struct waiting *w, const json_t *service, void *needs_positions)
{
        return w->c->status.status != 200 ||
               (bool_at(w->c->status.body, "raft.current") &&
                !(*(bool *)needs_positions && awaits_position(service)));
}

void waiting_for_cluster(struct waiting *w, bool needs_positions)
{
        struct waiting start = waiting_at_most(w, START_MAX);

        (void)waiting_until(&start, is_informed, &needs_positions);
}

enum ctl_exit waiting_end(struct waiting *w, enum ctl_exit exit_status, const char *text)
{
        if (w->c->options.json) {
                json_t *o = json_pack("{s:s?, s:b, s:s, s:I, s:i, s:O*}", "service", w->service,
                                      "ok", exit_status == CTL_YES, "text", text, "took_ms",
                                      (json_int_t)(waiting_elapsed(w) / USEC_PER_MSEC), "exit",
                                      (int)exit_status, "changed", w->changed);

                (void)json_object_update(o, w->details); /* if there are any */
                ctl_print_json(o);
                json_decref(o);
        } else if (exit_status == CTL_YES) {
                waiting_begin_line(w);
                ctl_print_colored(w->c, stdout, CTL_GREEN, "%s", text);
                putchar('\n');
        } else {
                if (w->is_open)
                        putchar('\n');
                (void)fflush(stdout); /* before the reason, where both go to one place */
                fprintf(stderr, "failoverctl: %s (after %.3f s)\n", text,
                        (double)waiting_elapsed(w) / USEC_PER_SEC);
        }
        return exit_status;
}

enum ctl_exit waiting_end_late(struct waiting *w)
{
        return waiting_end(
                w, CTL_TIMED_OUT,
                "timed out; the operation may still complete: see \"failoverctl status\"");
}
