/* /v1/services/X/procedure and /v1/runner, through which failoverctl keeps its record. */
#include <string.h>

#include "daemon/api/procedures/procedures.h"
#include "daemon/problems/problems.h"
#include "election/base/cleanup.h"
#include "system/json.h"

enum { RECORD_BYTES_MAX = 16 * 1024 };

/* Texts of a record reach other operators' terminals. */
static bool is_plain(const json_t *record, const char *path)
{
        for (const char *s = text_at(record, path); *s; s++)
                if ((unsigned char)*s < ' ' || *s == 0x7f)
                        return false;
        return true;
}

static bool is_record(const struct api *a, const json_t *record)
{
        return name_is_valid(text_at(record, "name")) && name_is_valid(text_at(record, "runner")) &&
               conf_member_by_name(a->conf, text_at(record, "node")) &&
               has_text(record, "command") && is_plain(record, "command") &&
               is_plain(record, "text") && is_plain(record, "binds") &&
               is_plain(record, "end.text");
}

static bool refuse_conflict(struct api *a, struct http_request *r, const struct api_target *t,
                            const json_t *record)
{
        const struct problem_claim claim = { .node = text_at(record, "node"),
                                             .covers_service = bool_at(record, "covers_service"),
                                             .procedure = text_at(record, "name"),
                                             .runner = text_at(record, "runner") };
        json_auto_t *status = api_status_json(a);
        char why[PROBLEM_TEXT_SIZE];

        if (!problems_find_conflict(status, problems_service_named(status, t->conf->name), &claim,
                                    why))
                return false;
        api_reply_outcome(r, &(struct node_effect){ .outcome = NODE_REFUSED, .text = why });
        return true;
}

/* What only a member may say stays as it was. */
static void keep_own_fields(json_t *record, const json_t *stored)
{
        static const char *const keys[] = { "ordered_by",     "began_ms", "cancelled_by",
                                            "cancel_refused", "state",    "attended" };

        for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
                if (json_object_set(record, keys[i], json_object_get(stored, keys[i])) < 0)
                        (void)json_object_del(record, keys[i]); /* it is not stored */
}

void api_procedure(struct api *a, struct http_request *r, const struct api_target *t)
{
        json_auto_t *record = r->form || r->n_body > RECORD_BYTES_MAX
                                      ? NULL
                                      : json_loadb(r->body, r->n_body, 0, NULL);
        _cleanup_(records_done) struct records all = records_read(a, t);
        const json_t *stored = json_object_get(all.by_node, text_at(record, "node"));
        bool is_new = !has_value(record, "revision");

        if (!is_record(a, record)) {
                api_reply_error(
                        r, HTTP_BADREQUEST,
                        "send application/json with the strings \"name\", \"command\", \"node\" and \"runner\"");
                return;
        }
        if (!is_new && (integer_at(record, "revision") != integer_at(stored, "revision") ||
                        (has_value(stored, "end") && !has_value(stored, "unseen_ms")))) {
                records_reply_outdated(r);
                return;
        }
        /* Whoever takes an unfinished procedure up must get the lock like a new one. */
        if ((is_new || strcmp(record_state(a, stored), "running") != 0) &&
            !has_value(record, "end") && refuse_conflict(a, r, t, record))
                return;
        keep_own_fields(record, is_new ? NULL : stored);
        if (is_new)
                records_begin(&all, record, r);
        else
                (void)json_object_set(all.by_node, text_at(record, "node"), record);
        if (!record_is_attended(a, record) && !has_value(record, "end"))
                records_set_attended(a, NULL, text_at(record, "runner"), true);
        records_write(&all, record, r);
}

void api_procedure_runner(struct api *a, struct http_request *r, const struct form *form)
{
        const char *runner = form_value(form, "runner");

        if (runner && name_is_valid(runner))
                records_set_attended(a, r, runner, !form_value(form, "gone"));
        else
                api_reply_error(r, HTTP_BADREQUEST, "add ?runner=NAME");
}
