/* The engine's part in hooks: how long the core waits for them, and their ends for journal and history. */
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/message-bytes.h"
#include "daemon/checks/checks.h"
#include "daemon/engine/internal.h"
#include "election/base/charset.h"
#include "system/clock.h"
#include "system/link.h"

#define ENDING (2 * USEC_PER_SEC) /* of a hook whose time is over */

static const enum failover_step steps[] = {
        [CONF_BEFORE_PROMOTE] = FAILOVER_STEP_BEFORE_PROMOTE,
        [CONF_AFTER_PROMOTE] = FAILOVER_STEP_AFTER_PROMOTE,
        [CONF_BEFORE_DEMOTE] = FAILOVER_STEP_BEFORE_DEMOTE,
        [CONF_AFTER_DEMOTE] = FAILOVER_STEP_AFTER_DEMOTE,
        [CONF_BEFORE_RESTART] = FAILOVER_STEP_BEFORE_RESTART,
};

void engine_hooks_configure(const struct conf_service *s, struct failover_config *ret)
{
        for (size_t i = 0; i < s->n_hooks; i++)
                ret->options.hook_limits[steps[s->hooks[i]->on]] += s->hooks[i]->timeout + ENDING;
}

void engine_hooks_forget_failures(struct engine *e)
{
        for (size_t i = 0; i < e->conf->n_services; i++)
                checks_forget_hooks(e->checks[i]);
}

uint64_t engine_hook_failures(const struct engine *e, size_t service, enum failover_step step)
{
        return e->vitals.n_hooks_failed[service][step];
}

/* As a string of UTF-8 lines without control characters. */
static const char *read_output(const json_t *message, struct buffer *ret)
{
        struct buffer raw = { 0 };

        (void)message_get_bytes(message, "output", &raw); /* or it is empty */
        while (raw.n > 0 && raw.bytes[raw.n - 1] <= ' ')
                raw.n--;
        charset_put_text(ret, raw.bytes, raw.n, CHARSET_KEEP_NEWLINES);
        buffer_put_u8(ret, 0);
        buffer_done(&raw);
        return (const char *)ret->bytes;
}

static void describe(const json_t *message, const char *output, char ret[static HISTORY_TEXT_SIZE])
{
        const char *hook = message_get_string(message, "hook"),
                   *on = message_get_string(message, "on");
        const char *reason = message_get_string(message, "reason"), *last = strrchr(output, '\n');
        bool is_named = strcmp(hook, on) != 0;

        (void)snprintf(ret, HISTORY_TEXT_SIZE, "%s%s%s %s%s%s%s", on, is_named ? " " : "",
                       is_named ? hook : "", reason[0] ? "failed, " : "succeeded", reason,
                       output[0] ? ": " : "", last ? last + 1 : output); /* may be cut */
}

/* The step succeeds even if a hook without must_succeed fails, so the core never hears of that. */
static void note_final_end(struct engine *e, const json_t *message, const char *failure)
{
        for (size_t i = 0; i < e->conf->n_services; i++) {
                const struct conf_service *s = e->conf->services[i];

                if (strcmp(s->name, message_get_string(message, "service")) != 0)
                        continue;
                for (size_t k = 0; k < s->n_hooks; k++) {
                        if (strcmp(s->hooks[k]->name, message_get_string(message, "hook")) != 0)
                                continue;
                        checks_hook_ended(e->checks[i], k, failure);
                        e->vitals.n_hooks_failed[i][steps[s->hooks[k]->on]] += failure != NULL;
                }
        }
}

void engine_hook_ended(struct engine *e, const json_t *message)
{
        char text[HISTORY_TEXT_SIZE];
        struct buffer bytes = { 0 };
        const char *output = read_output(message, &bytes);
        json_t *status = json_object_get(message, "status");
        json_t *facts = json_pack("{s:O, s:O, s:O, s:s}", "hook", json_object_get(message, "hook"),
                                  "on", json_object_get(message, "on"), "status", status, "output",
                                  output);
        char *details = json_dumps(facts, JSON_COMPACT);
        struct history_event event = { .service = message_get_string(message, "service"),
                                       .kind = "hook",
                                       .text = text,
                                       .details = details };

        (void)message_get_u64(message, "took_usec", &event.took); /* or it has no length */
        event.wall = clock_wall() - event.took;
        describe(message, output, text);
        log_event(&(struct log_fields){ .priority = json_integer_value(status) == 0 ? LOG_INFO
                                                                                    : LOG_WARNING,
                                        .service = event.service,
                                        .took = event.took },
                  "hook %s", text);
        engine_history_add(e, &event);
        if (message_is_true(message, "final"))
                note_final_end(e, message, json_integer_value(status) != 0 ? text : NULL);
        free(details);
        json_decref(facts);
        buffer_done(&bytes);
}
