/*
 * A survey asks the agents of all nodes of a service about a major upgrade, while the service runs. These keys are a
 * format; to members that do not know it they are keys like any other. The values are JSON; see openapi.json.
 *
 *      SERVICE/request         {"id": N, "action": TEXT, "to": VERSION, "force": BOOLEAN}, with a TTL
 *      SERVICE/node-NAME       that node's answer to the request that it names by "id"
 */
#pragma once

#include "daemon/engine/engine.h"

/* An answer may quote a setting. No version of failoverd serves a key that begins like that of the access policy. */
#define SURVEY_REQUEST_KEY STORE_SYSTEM_DIRECTORY "/_access.survey/%s/request"
#define SURVEY_ANSWER_KEY STORE_SYSTEM_DIRECTORY "/_access.survey/%s/node-%s"

enum { SURVEY_PATH_SIZE = 256 };

/* A new object, or NULL if there is no survey. */
json_t *survey_request(const struct engine *e, const char *service);
/* A new object, or NULL if @node has not answered @request. */
json_t *survey_answer(const struct engine *e, const char *service, const json_t *request,
                      const char *node);
/* During an upgrade, the agents keep what they have prepared, and get no other question. */
bool survey_is_held(const struct engine *e, size_t service);
