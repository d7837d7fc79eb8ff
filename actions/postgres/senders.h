/*
 * Who acknowledges the commits of this primary. PostgreSQL goes by a name that any client can give
 * itself, but only a member's running standby is a copy that can take over.
 */
#pragma once

#include "actions/agent/agent.h"

/*
 * The WAL senders whose replies count, newest first: a line for each, with tabs, which no name can
 * contain. It is part of each health check, so it calls functions: the views would lock catalogs.
 */
#define SENDERS_SQL                                                                                \
        "SELECT string_agg(concat_ws(chr(9), s.pid, a.application_name,"                           \
        " coalesce(host(a.client_addr), ''), coalesce(r.slot_name, ''),"                           \
        " s.replay_lsn IS NOT NULL AND a.datid IS NULL, coalesce(s.reply_time::text, '')),"        \
        " chr(10) ORDER BY a.backend_start DESC) FROM pg_stat_get_wal_senders() s"                 \
        " JOIN pg_stat_get_activity(NULL) a ON a.pid = s.pid"                                      \
        " LEFT JOIN pg_get_replication_slots() r ON r.active_pid = s.pid WHERE s.sync_priority > 0"

/* What earlier looks have shown of the senders with one member's name. */
struct senders_of_member {
        char name[NAME_SIZE];
        char address
                [ADDRESS_SIZE]; /* of the last holder of its slot; behind NAT not the member's */
        char stale_pid[16]; /* a sender that a newer one has replaced, or empty */
        char stale_reply[48]; /* the time of the last reply to that */
};

struct senders {
        struct senders_of_member members[MEMBERS_MAX];
};

/* Judges @text, the answer to SENDERS_SQL or empty, and tells the result to sync_see_stranger(). */
void senders_look(struct agent *a, const char *text);
