/*
 * A procedure is a command of several steps, which failoverctl runs. The members keep its record, which is also its
 * lock. These keys below STORE_SYSTEM_DIRECTORY are a format; openapi.json has the fields of a record.
 *
 *      procedures/SERVICE      {NODE: RECORD}  the last procedure of each node; one key, so that one swap decides a race
 *      attended/RUNNER         1               with a TTL: the process that runs a procedure is alive
 */
#pragma once

#include "daemon/api/handlers.h"

/* The records of one service, as this member's store has them. */
struct records {
        struct api *api;
        struct api_target target;
        json_t *by_node;
        uint64_t index; /* of the key; 0: there is none */
};

/* records.c */

struct records records_read(struct api *a, const struct api_target *t);
void records_done(struct records *all);
/* Who has sent @r, as the history would name them. */
json_t *records_author(const struct api *a, const struct http_request *r);
/* Puts a new @record in the place of its node's last one, and of the unfinished ones that it makes obsolete. */
void records_begin(struct records *all, json_t *record, const struct http_request *r);
void record_end(json_t *record, bool ok, const char *text);
/* As in the status. "silent": its member will end the record when it is back. */
const char *record_state(struct api *a, const json_t *record);
/* Without @r, nobody is answered. */
void records_set_attended(struct api *a, struct http_request *r, const char *runner, bool is_there);
/* The client reads the records again, and decides anew. */
void records_reply_outdated(struct http_request *r);
bool record_is_attended(struct api *a, const json_t *record);
/*
 * Stores @all with the next revision of @record, which is one of them, unless somebody else was faster. Answers @r
 * with the record, if @r is not NULL.
 */
void records_write(const struct records *all, json_t *record, struct http_request *r);
/* Adds "procedures" and what failoverctl needs to follow them to a service of the status. */
void api_put_procedures(struct api *a, const struct api_target *t, json_t *service);

/* orders.c */

/* Returns whether it has answered @r: the order conflicts with a procedure, repeats one, or cancels one. */
bool api_procedure_intercepts(struct api *a, struct http_request *r, const struct node_order *order,
                              const struct form *form);
/* Gives work that was ordered without a procedure, as by plain HTTP, a record too. */
void api_procedure_note_order(struct api *a, const struct http_request *r,
                              const struct node_order *order);
/* Once a second: carries out a cancellation, and ends the record of work that no command waits for. */
void api_procedure_look(struct api *a, size_t service);
