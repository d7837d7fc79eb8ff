/* Keeps the status up to date, and uses another member while ours is gone or has no quorum. */
#include <string.h>

#include "daemon/failoverctl/top/top.h"
#include "daemon/problems/problems.h"
#include "system/clock.h"

#define SILENCE_MAX USEC_PER_SEC
#define AGE_MAX (2 * USEC_PER_SEC)
#define LAG_INTERVAL (5 * USEC_PER_SEC)
#define RIGHT_INTERVAL (3 * USEC_PER_SEC)
#define RETURN_INTERVAL (3 * USEC_PER_SEC)
#define REFUSAL_REST (60 * USEC_PER_SEC)

const json_t *top_service(const struct top *t)
{
        return ctl_service_in(t->feed.status, t->service);
}

static const json_t *blinding_of(const json_t *status)
{
        return problems_blinding(json_object_get(status, "problems"), NULL);
}

const json_t *top_feed_blinding(const struct top_feed *f)
{
        return blinding_of(f->status);
}

bool top_feed_is_old(const struct top_feed *f)
{
        return !f->status || f->is_silent || ctl_now() - f->heard > AGE_MAX;
}

void top_feed_close_service(struct top_feed *f)
{
        json_decref(TAKE_PTR(f->history));
        json_decref(TAKE_PTR(f->lag));
}

void top_feed_done(struct top_feed *f)
{
        top_feed_close_service(f);
        json_decref(TAKE_PTR(f->status));
        ctl_answer_done(&f->refusal);
}

static bool is_known(const struct ctl *c, const struct ctl_endpoint *e)
{
        for (size_t i = 0; i < c->n_endpoints; i++)
                if (strcmp(c->endpoints[i].host_port, e->host_port) == 0 ||
                    strcmp(c->endpoints[i].name, e->name) == 0)
                        return true;
        return false;
}

/* --endpoint may name a single member, and members may join while we run. */
static void learn_members(struct ctl *c, const json_t *status, bool has_tls)
{
        const json_t *member;
        size_t i;

        json_array_foreach(json_object_get(status, "members"), i, member) {
                struct endpoint at = { .port = (uint16_t)integer_at(member, "api_port") };
                struct ctl_endpoint e = { .has_tls = has_tls };

                if (address_parse(text_at(member, "address"), &at.address) < 0)
                        continue;
                (void)snprintf(e.name, sizeof(e.name), "%s", text_at(member, "name"));
                endpoint_print(&at, e.host_port, sizeof(e.host_port));
                if (c->n_endpoints < CTL_ENDPOINTS_MAX && !is_known(c, &e))
                        c->endpoints[c->n_endpoints++] = e;
        }
}

static void take_status(struct top_feed *f, struct ctl *c, struct ctl_answer *a)
{
        const char *clients = text_at(a->body, "tls.clients");

        if (a->endpoint != f->member) {
                (void)snprintf(f->left, sizeof(f->left), "%s",
                               a->endpoint == 0 ? "" : text_at(f->status, "node"));
                f->right_heard = 0;
                f->is_read_only = false;
                f->first_tried = ctl_now();
                top_feed_close_service(f);
        }
        json_decref(f->status);
        f->status = TAKE_PTR(a->body);
        (void)json_object_set_new(f->status, "problems", ctl_problems(f->status));
        problems_name_services(json_object_get(f->status, "problems"), f->status);
        f->member = a->endpoint;
        f->heard = ctl_now();
        f->heard_wall = clock_wall();
        f->is_silent = false;
        learn_members(c, f->status,
                      c->endpoints[f->member].has_tls || strcmp(clients, "required") == 0);
}

static void note_silence(struct top_feed *f, const struct ctl_answer *a)
{
        f->is_silent = true;
        if (a->status == 0)
                (void)snprintf(f->problem, sizeof(f->problem), "%s", a->problem);
        else
                (void)snprintf(f->problem, sizeof(f->problem), "HTTP status %d: %s", a->status,
                               text_at(a->body, "error"));
}

/* Keeps @kept if there is no answer: the next question for the status will notice that too. */
static void ask_service(const struct top_feed *f, struct ctl *c, const char *path, json_t **kept)
{
        struct ctl_answer a;

        ctl_ask_one(c, f->member,
                    &(struct ctl_question){ .path = path, .silence_max = SILENCE_MAX }, &a);
        if (ctl_is_good(&a)) {
                json_decref(*kept);
                *kept = TAKE_PTR(a.body);
        }
        ctl_answer_done(&a);
}

static void ask_details(struct top_feed *f, struct ctl *c, const char *service)
{
        char url[CTL_URL_SIZE] = "/v1/services/";
        size_t n;

        ctl_url_append(url, service, false);
        n = strlen(url);
        ctl_url_append(url, "/history", true);
        ask_service(f, c, service[0] ? url : "/v1/history", &f->history);
        if (!service[0] || (f->lag && ctl_now() - f->lag_heard < LAG_INTERVAL))
                return;
        url[n] = '\0';
        ctl_url_append(url, "/lag", true);
        ask_service(f, c, url, &f->lag);
        f->lag_heard = ctl_now();
}

static void ask_right(struct top_feed *f, struct ctl *c)
{
        json_t *access = NULL;

        if (f->right_heard != 0 && ctl_now() - f->right_heard < RIGHT_INTERVAL)
                return;
        ask_service(f, c, "/v1/auth", &access);
        if (has_value(access, "right"))
                f->is_read_only = !is_at(access, "right", "operate") &&
                                  !is_at(access, "right", "admin");
        f->right_heard = ctl_now();
        json_decref(access);
}

static size_t next_other(struct top_feed *f, const struct ctl *c)
{
        do
                f->other = (f->other + 1) % c->n_endpoints;
        while (f->other == f->member);
        return f->other;
}

/* Only the first endpoint can tell all about itself, so we return to it unless it knows less. */
static size_t choose(struct top_feed *f, const struct ctl *c)
{
        if (f->tries_other)
                return next_other(f, c);
        if (f->member == 0 || ctl_now() - f->first_tried < RETURN_INTERVAL)
                return f->member;
        return 0;
}

/* Returns whether the status of the endpoint @i is now shown. */
static bool ask_status(struct top_feed *f, struct ctl *c, size_t i)
{
        const struct ctl_question question = { .path = "/v1/status", .silence_max = SILENCE_MAX };
        bool is_other = i != f->member, is_taken, is_refused;
        struct ctl_answer a;

        if (ctl_now() < f->spared_until[i])
                return false;
        ctl_ask_one(c, i, &question, &a);
        ctl_refuse_old_member(&a);
        is_refused = a.status == 401 || a.status == 403 || a.lacks_login;
        if (is_refused && i == 0) {
                f->refusal = a;
                return false;
        }
        if (is_refused)
                f->spared_until[i] = ctl_now() + REFUSAL_REST;
        if (i == 0)
                f->first_tried = ctl_now();
        is_taken = ctl_is_good(&a) && (!is_other || f->is_silent || !blinding_of(a.body) ||
                                       (i == 0 && top_feed_blinding(f)));
        if (is_taken)
                take_status(f, c, &a);
        else if (!is_other && !a.is_woken)
                note_silence(f, &a);
        ctl_answer_done(&a);
        return is_taken;
}

void top_feed_ask(struct top_feed *f, struct ctl *c, const char *service)
{
        size_t i = choose(f, c);
        bool is_other = i != f->member, is_taken = ask_status(f, c, i);

        f->tries_other = !is_other && c->n_endpoints > 1 && (f->is_silent || top_feed_blinding(f));
        if (!is_taken)
                return;
        if (!top_feed_blinding(f)) {
                ask_right(f, c);
                ask_details(f, c, service);
        }
        problems_add_headlines(f->status, value_at(f->status, "problems"));
}
