/*
 * The PostgreSQL server, as its agent knows it. struct server puts the parts together, and hangs in struct agent.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/agent.h"
#include "actions/agent/report/replay.h"
#include "actions/postgres/formats/pidfile.h"
#include "actions/postgres/jobs/jobs.h"
#include "actions/postgres/own-settings.h"
#include "actions/postgres/probe.h"
#include "actions/postgres/readers.h"
#include "actions/postgres/receivers.h"
#include "actions/postgres/senders.h"
#include "actions/postgres/session.h"
#include "actions/postgres/shutdown.h"
#include "actions/postgres/tasks/access.h"
#include "actions/postgres/tasks/archive.h"
#include "actions/postgres/tasks/crash.h"
#include "actions/postgres/tasks/fitness.h"
#include "actions/postgres/tasks/guard.h"
#include "actions/postgres/tasks/logical.h"
#include "actions/postgres/tasks/pause.h"
#include "actions/postgres/tasks/proofs.h"
#include "actions/postgres/tasks/recovery.h"
#include "actions/postgres/tasks/round.h"
#include "actions/postgres/tasks/service.h"
#include "actions/postgres/tasks/slots.h"
#include "actions/postgres/tasks/unit.h"
#include "actions/postgres/tasks/upstream.h"
#include "actions/postgres/view.h"
#include "election/base/buffer.h"

/* What only PostgreSQL's agent knows. */
struct server {
        struct receivers receivers;
        struct senders senders;
        struct recovery recovery;
        struct readers readers;
        struct crash crash;
        struct fitness fitness;
        struct logical logical;
        struct pause pause;
        struct replay replay;
        struct idle_mark idle;
        struct guard guard;
        struct unit unit;
        struct upstream upstream;
        struct access access;
        struct round round;
        struct service service;
        char slots_warning[TEXT_SIZE]; /* what an operator should know of slots, or empty */
        char archive_warning[TEXT_SIZE]; /* likewise, of WAL that waits for the archive */
        char programs_warning[TEXT_SIZE]; /* likewise, of the programs that a rejoin runs */
        char pending_restart[TEXT_SIZE]; /* the settings that wait for one */
        struct archive archive;
        struct session *watching; /* of the health check */
        struct session *acting; /* of the steps */
        struct session *background; /* of checkpoints, which take their time */
        struct probe *probe;
        struct view view;
        struct pulse pulse;
        struct shutdown shutdown;
        struct findings directory; /* of a server that is closed */
        unsigned n_rewinds; /* in a row, that failed for a reason that may pass */
        bool is_unchecked; /* see WORK_UNCHECKED_MARK */
        bool checkpoint_wanted; /* as soon as there is a connection for it */
};

/* For the table in postgres.c; describe.c, commit-log.c */
enum role server_role(const struct agent *a);
void server_position(const struct agent *a, struct position *ret);
const char *server_trouble(const struct agent *a);
void server_describe(const struct agent *a, struct status *ret);
bool server_find_log(const char *data_dir, struct commit_log *ret);

/* Reads WORK_UNCHECKED_MARK into is_unchecked. The operator has vouched for a copy that is the primary. */
void step_look_at_copy(struct agent *a);
/* The connection for checkpoints is there. */
void step_background_ready(struct agent *a);
/* Closes a standby and starts it again. */
extern const struct step_kind step_renew;
/* Makes it follow the upstream of its standby cluster. */
extern const struct step_kind step_lead;

extern const struct database postgres;
