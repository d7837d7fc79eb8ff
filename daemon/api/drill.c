/*
 * /v1/services/X/drill: the record of a drill, which failoverctl carries out. Beside the event in the
 * history, two keys below STORE_SYSTEM_DIRECTORY never expire. This is a format; to members that do
 * not know it they are keys like any other.
 *
 *      drills/SERVICE/passed   {"time_ms": WALL, "fault": NAME}        the last drill that passed
 *      drills/SERVICE/failed   the same for the last one that failed
 */
#include <stdio.h>
#include <string.h>

#include "daemon/api/handlers.h"
#include "daemon/api/procedures/procedures.h"
#include "daemon/base/journal.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "system/clock.h"

#define KEY_FORMAT STORE_SYSTEM_DIRECTORY "/drills/%s/%s"
#define LOCK_KEY "/_drill" /* which failoverctl holds until its fault is over */

/* NULL if there is none. Its "index" tells which of two is the later one, whatever the clocks say. */
static json_t *last_drill(struct api *a, const char *service, const char *outcome)
{
        const struct store_node *node;
        char path[HISTORY_PATH_SIZE];
        struct store_view key;
        json_t *drill;

        (void)snprintf(path, sizeof(path), KEY_FORMAT, service, outcome);
        if (store_get(api_store(a), path, &node) != STORE_OK)
                return NULL;
        key = store_node_view(node);
        drill = json_loadb(key.value, key.n_value, 0, NULL);
        (void)json_object_set_new(drill, "index", api_json_u64(key.modified)); /* or it is NULL */
        return drill;
}

json_t *api_drills_json(struct api *a, const char *service)
{
        return json_pack("{s:o*, s:o*}", "passed", last_drill(a, service, "passed"), "failed",
                         last_drill(a, service, "failed"));
}

bool api_drill_is_locked(struct api *a)
{
        const struct store_node *lock;

        return store_get(api_store(a), LOCK_KEY, &lock) == STORE_OK;
}

struct report {
        const char *service, *fault, *outcome, *text;
        json_int_t took_msec;
};

static void keep_date(struct api *a, struct http_request *r, const struct report *report)
{
        json_auto_t *drill = json_pack("{s:o, s:s}", "time_ms", api_json_msec(clock_wall()),
                                       "fault", report->fault);
        _cleanup_(freep) char *value = json_dumps(drill, JSON_COMPACT);
        char path[HISTORY_PATH_SIZE];

        (void)snprintf(path, sizeof(path), KEY_FORMAT, report->service, report->outcome);
        call_write_own_key(
                a, r,
                (struct store_key_command){ .action = STORE_SET, .path = path, .value = value });
}

static void add_event(struct api *a, const struct report *report, const json_t *body)
{
        _cleanup_(freep) char *details = json_dumps(body, JSON_COMPACT);
        char text[HISTORY_TEXT_SIZE];

        (void)snprintf(text, sizeof(text), "%s %s: %s", report->fault, report->outcome,
                       report->text);
        charset_make_plain(text);
        log_event(&(struct log_fields){ .priority = LOG_NOTICE, .service = report->service },
                  "drill: %s", text);
        engine_history_add(a->engine, &(struct history_event){ .service = report->service,
                                                               .kind = "drill",
                                                               .took = (usec_t)report->took_msec *
                                                                       USEC_PER_MSEC,
                                                               .text = text,
                                                               .details = details });
}

void api_drill(struct api *a, struct http_request *r, const struct api_target *t)
{
        json_auto_t *body = r->form ? NULL : json_loadb(r->body, r->n_body, 0, NULL);
        struct report report = { .service = t->conf->name };

        if (json_unpack(body, "{s:s, s:s, s:s, s?I}", "fault", &report.fault, "outcome",
                        &report.outcome, "text", &report.text, "took_ms", &report.took_msec) < 0 ||
            !name_is_valid(report.fault) || report.took_msec < 0) {
                api_reply_error(
                        r, HTTP_BADREQUEST,
                        "send application/json with the strings \"fault\", \"outcome\" and \"text\"");
                return;
        }
        if (strcmp(report.outcome, "began") == 0)
                (void)json_object_set_new(body, "by", records_author(a, r));
        add_event(a, &report, body);
        /* A blip does not show that the service recovers from anything. */
        if (strcmp(report.fault, "blip") != 0 &&
            (strcmp(report.outcome, "passed") == 0 || strcmp(report.outcome, "failed") == 0))
                keep_date(a, r, &report);
        else
                api_reply_json(r, 202, json_object());
}
