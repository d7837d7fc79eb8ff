/* Requests that wait for an answer of the core. */
#include <stdlib.h>

#include "daemon/api/internal.h"

bool api_may_wait(const struct http_request *r, size_t n, size_t max)
{
        return http_may_keep(r) && n + (r->is_local ? 0 : API_OWN_ROOM) < max;
}

static void call_free(struct call *c)
{
        c->api->n_calls--;
        if (c->done)
                c->done(c->data);
        free(c);
}

void call_end(struct call *c)
{
        c->is_over = true;
        if (!c->is_starting)
                call_free(c);
}

static void call_gone(struct http_request *r)
{
        struct call *c = r->userdata;
        uint64_t number = c->number;
        struct engine *e = c->api->engine;

        call_end(c);
        engine_forget(e, number);
}

struct call *call_new(struct api *a, struct http_request *r,
                      void (*answered)(struct call *c, const struct node_effect *answer),
                      void *data, void (*done)(void *data))
{
        struct call *c = calloc(1, sizeof(*c));

        if (!c) {
                if (done)
                        done(data);
                api_reply_json(r, HTTP_SERVUNAVAIL, NULL);
                return NULL;
        }
        *c = (struct call){ .api = a,
                            .request = r,
                            .answered = answered,
                            .data = data,
                            .done = done,
                            .is_starting = true };
        if (!api_may_wait(r, a->n_calls++, NODE_REQUESTS_MAX)) {
                answered(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
                call_free(c);
                return NULL;
        }
        http_on_gone(r, call_gone, c, false);
        return c;
}

void call_answered(void *call, const struct node_effect *answer)
{
        struct call *c = call;

        c->answered(c, answer);
}

bool call_started(struct call *c, uint64_t number)
{
        c->is_starting = false;
        c->number = number;
        if (c->is_over) /* the answer came at once */
                call_free(c);
        else if (number == 0)
                return false;
        return true;
}

void call_free_json(void *data)
{
        json_decref(data);
}

static void on_written(struct call *c, const struct node_effect *answer)
{
        if (answer->outcome != NODE_OK || !answer->result)
                api_reply_outcome(c->request, answer);
        else if (answer->result->error == STORE_OK || answer->result->error == STORE_KEY_NOT_FOUND)
                api_reply_json(c->request, HTTP_OK,
                               json_pack("{s:o*, s:O*}", "changed",
                                         answer->result->error == STORE_OK ? NULL : json_false(),
                                         "hazards", c->data));
        else
                api_reply_error(c->request, HTTP_INTERNAL, "%s",
                                store_error_message(answer->result->error));
        call_end(c);
}

void call_write_own_key(struct api *a, struct http_request *r, struct store_key_command command)
{
        call_write_judged_key(a, r, command, NULL);
}

void call_write_judged_key(struct api *a, struct http_request *r, struct store_key_command command,
                           json_t *hazards)
{
        struct call *c = call_new(a, r, on_written, hazards, call_free_json);

        command.system = true;
        if (c && !call_started(c, engine_write(a->engine, &command, call_answered, c)))
                on_written(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}
