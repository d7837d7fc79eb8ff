/*
 * When each background task of PostgreSQL may run. actions/agent/task.h defines the columns, and lists
 * the work that runs outside of this table.
 *
 * START: it may start. FINISH: a run goes on, but none starts. CANCEL: a run is killed, and none starts.
 * "elsewhere" applies while the server is not in the state under "on". The strictest column that applies counts.
 * "promotion" includes the step restart, and "demotion" every shutdown, even one within another step.
 */
#include "actions/agent/jobs/environment.h"
#include "actions/agent/passwords.h"
#include "actions/agent/protection.h"
#include "actions/postgres/server.h"

/* clang-format off */
const struct task_rule postgres_tasks[] = {
        /* task                 on           elsewhere promotion demotion  checkpoint other step exclusive */
        { &round_task,          ON_RUNNING,  FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },
        { &changes_probe,       ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   START,     FINISH,    false },

        /* A step may be waiting for the login that this repairs. It writes pg_hba.conf, like service_apply_task. */
        { &access_task,         ON_RUNNING,  FINISH,   START,    FINISH,   START,     START,     true },

        { &fitness_task,        ON_STANDBY,  CANCEL,   FINISH,   FINISH,   FINISH,    FINISH,    false },
        { &logical_task,        ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },

        /* It takes WAL files out of the server's care, but a primary must archive its own. */
        { &archive_keep_task,   ON_STANDBY,  FINISH,   CANCEL,   FINISH,   FINISH,    FINISH,    false },

        { &archive_task,        ON_ANYTHING, FINISH,   START,    FINISH,   START,     START,     false },
        { &crash_task,          ON_RUNNING,  FINISH,   START,    FINISH,   START,     START,     false },
        { &unit_task,           ON_ANYTHING, FINISH,   START,    START,    START,     START,     false },
        { &cancels_task,        ON_OURS,     FINISH,   START,    START,    START,     START,     false },
        { &log_task,            ON_RUNNING,  FINISH,   START,    START,    START,     START,     false },
        { &spare_wal_task,      ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   START,     FINISH,    false },
        { &starters_task,       ON_ANYTHING, FINISH,   START,    START,    START,     START,     false },

        /* A checkpoint can take minutes, and clients are served meanwhile, so the probes go on. */
        { &commit_probe,        ON_MASTER,   FINISH,   FINISH,   FINISH,   START,     FINISH,    false },
        { &server_probe,        ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   START,     FINISH,    false },
        { &credentials_probe,   ON_STANDBY,  CANCEL,   FINISH,   FINISH,   START,     FINISH,    false },
        { &standbys_probe,      ON_ANY_ROLE, FINISH,   CANCEL,   FINISH,   START,     FINISH,    false },

        { &service_trial_task,  ON_OURS,     FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },
        { &service_apply_task,  ON_RUNNING,  FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    true },
        { &preview_task,        ON_ANYTHING, FINISH,   CANCEL,   CANCEL,   FINISH,    FINISH,    false },
        { &upstream_task,       ON_STANDBY,  FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },
        { &pause_task,          ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   START,     START,     false },
        { &depose_task,         ON_MASTER,   FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },

        /* It may change the replication account, and a master that hands over must write nothing more. */
        { &passwords_task,      ON_ANYTHING, FINISH,   START,    CANCEL,   START,     START,     false },

        /* The second writes settings and accounts, as steps do, and a master that hands over must write nothing more. */
        { &protection_store_task, ON_ANYTHING, FINISH, START,    START,    START,     START,     false },
        { &protection_apply_task, ON_ANY_ROLE, CANCEL, CANCEL,   CANCEL,   CANCEL,    CANCEL,    true },

        { &environment_task,    ON_RUNNING,  FINISH,   START,    START,    START,     START,     false },
        { &user_slots_task,     ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },
        { &unlogged_task,       ON_OURS,     FINISH,   FINISH,   FINISH,   START,     FINISH,    false },

        /* It writes failoverd.conf, like service_apply_task. A checkpoint can take minutes, in which WAL piles up. */
        { &slot_limit_task,     ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   START,     FINISH,    true },

        /* During a step, the rejoin may still find that the server has diverged. */
        { &comparison_task,     ON_STANDBY,  CANCEL,   CANCEL,   FINISH,   FINISH,    FINISH,    false },

        { &unflushed_task,      ON_MASTER,   CANCEL,   FINISH,   CANCEL,   START,     FINISH,    false },
        { &mastership_task,     ON_MASTER,   FINISH,   FINISH,   FINISH,   START,     FINISH,    false },

        /* After a major upgrade. ANALYZE writes, so it does not go on beside the preparation of a handover. */
        { &statistics_task,     ON_MASTER,   CANCEL,   FINISH,   CANCEL,   CANCEL,    FINISH,    false },
        { &stanza_task,         ON_MASTER,   FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },
        { &remains_task,        ON_OURS,     FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },
        { 0 },
};
/* clang-format on */
