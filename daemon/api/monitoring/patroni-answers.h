/* The bodies of Patroni's answers, in the words of the version that patroni_api names. */
#pragma once

#include "daemon/api/handlers.h"

/* Each returns a new object. The first is that of /patroni and of the health checks, the second that of /cluster. */
json_t *patroni_answer_state(struct api *a, const struct api_target *t,
                             const struct health_question *q);
json_t *patroni_answer_cluster(struct api *a, const struct api_target *t,
                               const struct node_service_view *v);
/* Takes @body, which may be NULL. */
void patroni_answer_send(struct http_request *r, int status, json_t *body);
