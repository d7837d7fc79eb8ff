/* Jobs' connections to the primary: who it is, its history, our slot on it. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/formats/history.h"
#include "actions/postgres/jobs/jobs.h"

/* What a primary says of itself. */
struct source {
        PGconn *replication;
        char system_id[24];
        bool is_other; /* than the database of w->result.control, if that is known */
        unsigned version; /* major */
        uint32_t timeline;
        uint64_t flushed; /* the end of its WAL */
        struct history history;
};

/* Connects to order.primary for replication and asks for all of it. Release with source_done(). */
int source_open_any(struct work *w, struct source *ret);

/* Fails if @s is another database than the one here. */
int source_check_identity(struct work *w, const struct source *s);

/* Both. */
int source_open(struct work *w, struct source *ret);

/* Only logs in to order.primary for replication. Returns 0, or fails the job. */
int source_try_replication(struct work *w);
/* Asks the primary, in the database w->primary_dbname, for rows of @n_fields. Returns 0, or fails the job. */
int source_ask(struct work *w, const char *sql, int n_fields, PGresult **ret);

void source_done(struct source *s);

/*
 * Whether the primary still has the WAL that a server at @timeline and @lsn asks for; a doubt counts as yes. The
 * connection is of no use for anything else afterwards.
 */
bool source_has_wal(struct work *w, struct source *s, uint32_t timeline, uint64_t lsn);

/* Creates this node's slot on the primary if it is not there, or has lost its WAL. */
int source_make_slot(struct work *w, struct source *s);

/* The same, but one that is there keeps nothing from before any more. */
int source_renew_slot(struct work *w, struct source *s);

/*
 * Waits until the primary has completed a checkpoint on its timeline: pg_rewind before 16 reads
 * the timeline from the control file, and would find the old one.
 */
int source_wait_for_checkpoint(struct work *w, const struct source *s);

/*
 * Makes the primary write something. A rewound server is consistent only from the primary's insert
 * position on, and when that stands behind a page header nothing reaches it before the next record,
 * which an idle primary writes every 15 s. Without success it only takes longer.
 */
void source_nudge(struct work *w);

/*
 * Whether @s has less of its own timeline than a server that stood at @lsn. No primary has less than what it sent, but
 * one that was restored from a backup.
 */
bool source_is_behind(const struct source *s, uint32_t timeline, uint64_t lsn);

/* Whether @s leads a standby cluster, and has yet to get from its upstream what a server at @lsn has got already. */
bool source_may_catch_up(const struct work *w, const struct source *s, uint32_t timeline,
                         uint64_t lsn);

/* How a server in @dir at @timeline and @lsn relates to the primary; its own history counts. */
enum ancestry source_compare(const struct source *s, const char *dir, uint32_t timeline,
                             uint64_t lsn);
