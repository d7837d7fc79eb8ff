/* Tells the agent here of a survey in the store, and writes its answer back. */
#include "daemon/engine/survey.h"

#include <inttypes.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/engine/internal.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/json.h"
#include "system/link.h"

#define ANSWER_TTL (600 * USEC_PER_SEC) /* it is written again if the request lasts longer */

static json_t *json_at(const struct engine *e, const char *path)
{
        const struct store_node *node;

        if (store_get(node_store(e->node), path, &node) != STORE_OK || !store_node_view(node).value)
                return NULL;
        return json_loads(store_node_view(node).value, 0, NULL);
}

json_t *survey_request(const struct engine *e, const char *service)
{
        char path[SURVEY_PATH_SIZE];

        words_print(path, sizeof(path), SURVEY_REQUEST_KEY, service);
        return json_at(e, path);
}

static bool answers(const json_t *answer, const json_t *request)
{
        return request && json_equal(value_at(answer, "id"), value_at(request, "id"));
}

json_t *survey_answer(const struct engine *e, const char *service, const json_t *request,
                      const char *node)
{
        json_auto_t *answer = NULL;
        char path[SURVEY_PATH_SIZE];

        words_print(path, sizeof(path), SURVEY_ANSWER_KEY, service, node);
        answer = json_at(e, path);
        return answers(answer, request) ? json_incref(answer) : NULL;
}

static void on_written(void *userdata, const struct node_effect *answer)
{
        (void)answer; /* the next second compares again */
        ((struct engine_survey *)userdata)->is_writing = false;
}

static void publish(struct engine *e, const char *service, const json_t *request,
                    struct engine_survey *s)
{
        json_auto_t *stored = survey_answer(e, service, request, e->conf->node.name);
        _cleanup_(freep) char *text = NULL;
        char path[SURVEY_PATH_SIZE];
        struct store_key_command command = {
                .action = STORE_SET,
                .path = path,
                .system = true,
                .has_ttl = true,
                .ttl = ANSWER_TTL,
        };

        if (s->is_writing || !answers(s->answer, request) || json_equal(stored, s->answer))
                return;
        words_print(path, sizeof(path), SURVEY_ANSWER_KEY, service, e->conf->node.name);
        text = json_dumps(s->answer, JSON_COMPACT);
        command.value = text;
        s->is_writing = true;
        if (engine_write(e, &command, on_written, s) == 0)
                s->is_writing = false;
}

bool survey_is_held(const struct engine *e, size_t service)
{
        struct node_service_view v;

        node_service_view(e->node, service, clock_now(), &v);
        return upgrade_is_under_way(&v.upgrade);
}

/* A member that is catching up would pass old requests on. */
static void look(struct engine *e, size_t service)
{
        const struct conf_service *conf = e->conf->services[service];
        struct engine_survey *s = &e->surveys[service];
        json_auto_t *request = NULL;
        int64_t id;

        if (!conf_service_postgres(conf) || !conf_service_has_member(conf, e->conf->self) ||
            !node_is_current(e->node))
                return;
        request = survey_request(e, conf->name);
        id = integer_at(request, "id");
        if ((!s->has_told || s->told != id) && !survey_is_held(e, service) &&
            link_send(e->link, json_pack("{s:s, s:s, s:O*}", "type", "upgrade", "service",
                                         conf->name, "request", request)) == 0) {
                s->has_told = true;
                s->told = id;
        }
        publish(e, conf->name, request, s);
}

void engine_survey_second(struct engine *e)
{
        for (size_t i = 0; i < e->conf->n_services; i++)
                look(e, i);
}

static void record_warning(struct engine *e, size_t service, const char *text)
{
        const char *name = e->conf->services[service]->name;
        char details[HISTORY_TEXT_SIZE];
        struct node_service_view v;

        node_service_view(e->node, service, clock_now(), &v);
        words_print(details, sizeof(details), "{\"upgrade\":%" PRIu64 "}", v.upgrade.id);
        log_event(&(struct log_fields){ .priority = LOG_WARNING, .service = name }, "%s", text);
        engine_history_add(e, &(struct history_event){ .service = name,
                                                       .kind = "upgrade_warning",
                                                       .text = text,
                                                       .details = details });
}

void engine_survey_heard(struct engine *e, const json_t *message)
{
        for (size_t i = 0; i < e->conf->n_services; i++) {
                if (!is_at(message, "service", e->conf->services[i]->name))
                        continue;
                if (has_text(message, "warning")) {
                        record_warning(e, i, text_at(message, "warning"));
                        continue;
                }
                json_decref(e->surveys[i].answer);
                e->surveys[i].answer = json_incref(value_at(message, "answer"));
                look(e, i);
        }
}

void engine_survey_done(struct engine *e)
{
        for (size_t i = 0; i < SERVICES_MAX; i++)
                json_decref(e->surveys[i].answer);
}
