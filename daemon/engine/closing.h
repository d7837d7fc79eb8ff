/* A cluster that was open closes itself, stage by stage. See docs/design/security.md. */
#pragma once

#include <jansson.h>

#include "conf/conf.h"
#include "daemon/base/worker.h"
#include "daemon/tls/authority.h"

struct engine;

struct engine_closing {
        bool is_newcomer; /* its log was empty at the start */
        struct instant watched_since; /* the clients of this member */
        json_t *clients; /* see engine_closing_set_clients(); or NULL */
        struct closing_member {
                json_t *word; /* its last announcement, ours too; or NULL */
                struct instant connected_at; /* of the connection that has got ours */
        } members[MEMBERS_MAX + 1]; /* by id */
        unsigned n_seconds;
        struct worker *worker; /* NULL until it is needed */
        bool is_working;
        int result; /* of the last job */
        /* For this member's request for a certificate; the keys are NULL until they are made. */
        char *key, *public_key;
        char host_name[HOST_SIZE];
};

/* Work for the disk or the resolver, which may hang. */
struct closing_job {
        struct job job;
        struct conf conf; /* only what says where the files are, and the stage */
        struct tls_bundle bundle;
        char host_name[HOST_SIZE];
        int result;
        char problem[TLS_PROBLEM_SIZE];
};

/* closing.c */

void engine_closing_second(struct engine *e);
/* Gets every message of a member, before the core does. */
void engine_closing_heard(struct engine *e, node_id from, const uint8_t *bytes, size_t n);
void engine_closing_done(struct engine *e);
/* Whether most members have reached @stage, by their last word. */
bool closing_majority_has(const struct engine *e, enum conf_stage stage);

/* Takes @message. */
void closing_send(struct engine *e, node_id to, json_t *message);
struct closing_job *closing_job_new(const struct engine *e, void (*run)(struct job *job),
                                    void (*done)(struct job *job, void *engine));
/* One at a time. Takes @j. */
void closing_job_begin(struct engine *e, struct closing_job *j);
/* Each done() calls this first. Returns whether the job has succeeded. */
bool closing_job_end(struct engine *e, const struct closing_job *j);

/* closing-certificates.c */

/* Whether this member has all that the next stage needs of TLS. */
bool closing_is_certified(const struct engine *e);
void closing_certify(struct engine *e);
void closing_issue(struct engine *e, node_id to, const json_t *request);
void closing_install(struct engine *e, const json_t *answer);
