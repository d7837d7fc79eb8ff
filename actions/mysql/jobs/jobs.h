/* The jobs that only this agent has: what they are told, and what they find out. */
#pragma once

#include <stdbool.h>

#include "actions/agent/jobs/transfer.h"
#include "actions/agent/work.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/base/session.h"
#include "election/base/gtid.h"

#define SERVER_LOG "server.log" /* in the state directory */

struct details {
        bool has_server_id; /* the server's option files give it one */
        bool runs_events, waits_for_standbys; /* by the option files; we start it with both off */
        bool adopt; /* bootstrap takes what is there */
        bool may_restart; /* and may restart the server for it */
        bool copy; /* a copy is asked for, needed or not */
        bool may_clone; /* a server that has diverged may be replaced by one */
        bool is_for_promotion;
        bool is_held; /* see struct view */
        usec_t delay; /* of the standby when it was last seen */
        bool is_settled; /* work_settle() has succeeded on this master */
        unsigned long watching_id; /* the connection of the health check, or 0 */
        unsigned long max_connections; /* see blocked-commits.c */
        bool is_blocked, is_overdue; /* see blocked-commits.c */
        bool is_source_silent; /* see silence.c */
        uint32_t good_files; /* see struct findings */
        bool before_restart; /* the server is to be closed and started next */
        bool is_hurried; /* the last look before a shutdown, when a hook may have paused the clients */
        const char *log_index; /* if this agent has seen the server run; or NULL */
        bool has_target;
        struct member target; /* of a switchover: who must have all before the server is closed */
};

/* The gravest comes first. */
enum { HAZARD_DIFFERENCE = 1 << 0, HAZARD_TABLES = 1 << 1, HAZARD_ACCOUNTS = 1 << 2 };

/* Each is empty if there is no such hazard. */
struct hazard_texts {
        char difference[TEXT_SIZE], tables[TEXT_SIZE], accounts[TEXT_SIZE];
};

/* Of a delayed standby; see tasks/delayed.c. */
struct delayed {
        usec_t delay;
        bool is_held; /* see struct view */
};

struct findings {
        bool has_killed_commit; /* see tasks/kills.c */
        bool is_not_the_data; /* the start has failed for a cause that a clone would not cure */
        bool is_mended; /* the job has removed that cause */
        bool has_server_id; /* its option files give it one */
        bool runs_events, waits_for_standbys; /* its option files turn these on */
        bool absent; /* there is no data directory */
        bool is_clean; /* the last server has closed its binary log */
        bool needs_restart; /* the running server lacks settings that count from a start on */
        bool is_interrupted; /* the server has ended before a flashback changed anything */
        bool has_copied; /* a copy was made, or has begun */
        bool has_fetched; /* transactions of another standby may wait to be applied */
        /* the server was told to accept no more writes, and has not confirmed it */
        bool stays_open;
        bool had_dirty_pages; /* so many that they were waited for */
        bool is_flushed; /* it writes no more, and loses nothing if it is killed */
        struct gtid_set gtids; /* of a clean or flushed one: all transactions of its binary log */
        struct gtid_set tail; /* the transactions that were fetched */
        uint64_t n_transactions; /* see errant.c and veto.c */
        unsigned long max_connections; /* see blocked-commits.c */
        uint32_t good_files; /* the checksum of option files that were found to load, or 0 */
        struct acks_sample acks;
        struct delayed delayed;
        struct admin_login admin;
        char log_filter[NAME_SIZE]; /* see log-filter.c */
        char package_warning[TEXT_SIZE]; /* what is wrong with the installed packages; or empty */
        bool knows_difference, differs; /* this standby from its master; see differences.c */
        bool knows_drift; /* the next is valid */
        /* Which settings differ from the upstream's, or why that is unknown; or empty. */
        char drift[TEXT_SIZE];
        bool is_unreachable; /* the job could not log in */
        bool has_new_settings; /* the server has just got a version of the service's settings */
        bool knows_pending_restart; /* the next is valid */
        char pending_restart[TEXT_SIZE];
        bool knows_hazards; /* the next two are valid, even if the job has failed */
        unsigned hazards; /* HAZARD_ flags */
        struct hazard_texts hazard_texts;
        char hazard[TEXT_SIZE]; /* the gravest of them in words; or empty */
        char log_index[PATH_SIZE];
};

work_job work_inspect; /* what is in the data directory */
work_job work_start; /* starts the server closed, and following nobody */
work_job work_explain; /* fails with the reason why the server ended */
work_job work_apply; /* waits until all that was received is applied */
/* For a frozen standby: starts the applier, and waits for the GTIDs @goal, or with NULL for all that was received. */
int work_await_applier(struct work *w, MYSQL *m, const char *goal);
int work_send_tail(struct work *w, const struct transfer *t); /* see struct database */
work_job work_fetch_tail; /* saves what order.primary has written and this node has not received */
work_job work_apply_with_tail; /* work_apply(), and then the saved tail */
work_job work_fetch; /* fetches transactions that only another standby has */
work_job work_open; /* makes the running server the primary */
work_job work_flush; /* writes the dirty pages of a running master */
work_job work_catch_up; /* waits for long work, and until the target has little left to apply */
work_job work_quiet; /* ends all writing, and waits until the standbys have everything */
work_job work_await_sent; /* only waits, and leaves the clients alone */
work_job work_disconnect_standbys;
work_job work_end_late_readers; /* of the binary log, before a shutdown */
work_job work_freeze; /* receives nothing more */
work_job work_follow; /* replicates from order.primary, if that has all that is here */
work_job work_unfreeze; /* receives again, from the same one */
work_job work_synchronize; /* keeps it to the order of synchronous replication */
int work_find_unflushed(struct work *w, char ret[static TEXT_SIZE]); /* see struct database */
work_job work_probe_server; /* PROOF_SETTINGS, and on a standby PROOF_PROMOTION */
work_job work_stamp_server; /* see struct database */
work_job work_try_login; /* at order.primary, as its standby */
int work_find_streaming(struct work *w, bool *ret); /* see struct database */
work_job work_settle; /* sets up accounts and events, after a new master has opened */
work_job work_keep_settled; /* the same later, but respects the administrator's changes */
work_job work_evidence; /* saves the transactions that order.primary does not have */
work_job work_flashback; /* undoes them */
work_job work_copy; /* makes a copy of order.primary, beside what is here */
work_job work_abandon; /* removes what a killed work_copy has left, here and on the primary */
work_job work_take; /* lets the copy take the place of the data directory */
work_job work_tidy; /* puts the replaced data away, once the clone replicates */
work_job work_send; /* gives a copy to the member that has asked for one first */
work_job work_create; /* makes a new, empty database */
work_job work_grants; /* prints the statements that make our accounts */
work_job work_preflight; /* tells what the server lacks, and changes nothing */
work_job work_find_admin_port; /* and tries to log in there */
work_job work_verify; /* compares the tables of the standbys with those of order.primary */
work_job work_service_trial; /* whether a server would work with order.on_trial */
work_job work_service_apply; /* puts w->service_settings in force in the running server */
work_job work_bootstrap; /* our own tables and accounts in the running server */

extern const struct password_ways mysql_passwords;
extern const struct protection_ways mysql_protection;

/* The distribution's unit for the server, or NULL. */
const char *jobs_find_unit(struct work *w);

work_job work_reopen_logs;
