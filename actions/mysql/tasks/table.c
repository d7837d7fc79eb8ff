/*
 * When each background task of MariaDB and MySQL may run. actions/agent/task.h defines the columns, and lists
 * the work that runs outside of this table.
 *
 * START: it may start. FINISH: a run goes on, but none starts. CANCEL: a run is killed, and none starts.
 * "elsewhere" applies while the server is not in the state under "on". The strictest column that applies counts.
 * "promotion" includes the step restart, and "demotion" every shutdown, even one within another step.
 */
#include "actions/agent/jobs/environment.h"
#include "actions/agent/passwords.h"
#include "actions/agent/protection.h"
#include "actions/mysql/server.h"

/* clang-format off */
const struct task_rule mysql_tasks[] = {
        /* task                 on           elsewhere promotion demotion  checkpoint other step exclusive */

        /* A shutdown would wait for the connections of these two. */
        { &login_task,          ON_ANY_ROLE, CANCEL,   START,    CANCEL,   START,     START,     false },
        { &test_write_task,     ON_MASTER,   CANCEL,   START,    CANCEL,   START,     START,     false },

        { &changes_probe,       ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   START,     FINISH,    false },
        { &admin_port_task,     ON_RUNNING,  FINISH,   START,    START,    START,     START,     false },
        { &kills_task,          ON_PRIMARY,  FINISH,   START,    FINISH,   START,     START,     false },
        { &blocked_commits_task,            ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   FINISH,    FINISH,    false },

        /* A master that hands over must write nothing more. settle_task would also undo a checkpoint's settings. */
        { &copies_task,         ON_PRIMARY,  CANCEL,   START,    CANCEL,   START,     START,     false },
        { &settle_task,         ON_MASTER,   CANCEL,   FINISH,   CANCEL,   CANCEL,    FINISH,    false },

        { &veto_task,           ON_PRIMARY,  FINISH,   START,    START,    START,     START,     false },
        { &log_filter_task,     ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   START,     FINISH,    false },

        /* Not on a stopped server: that is when a clone removes the mark which this task writes. */
        { &filtered_task,       ON_ANY_ROLE, FINISH,   START,    START,    START,     START,     false },

        /* It writes nothing to the binary log. */
        { &privileged_task,     ON_ANY_ROLE, CANCEL,   FINISH,   CANCEL,   START,     START,     false },

        { &silence_task,        ON_ANY_ROLE, FINISH,   START,    START,    START,     START,     false },

        /* A checkpoint can take minutes, and clients are served meanwhile, so the probes go on. */
        { &server_probe,        ON_ANY_ROLE, FINISH,   FINISH,   FINISH,   START,     FINISH,    false },
        { &credentials_probe,   ON_STANDBY,  CANCEL,   FINISH,   FINISH,   START,     FINISH,    false },
        { &standbys_probe,      ON_ANY_ROLE, FINISH,   CANCEL,   FINISH,   START,     FINISH,    false },
        { &links_task,          ON_PRIMARY,  FINISH,   FINISH,   FINISH,   START,     FINISH,    false },

        { &errant_task,         ON_STANDBY,  FINISH,   START,    START,    START,     START,     false },
        { &log_task,            ON_RUNNING,  FINISH,   START,    START,    START,     START,     false },
        { &log_reopen_task,     ON_RUNNING,  FINISH,   START,    START,    START,     START,     false },
        { &delayed_task,        ON_ANYTHING, FINISH,   START,    START,    START,     START,     false },

        /* Steps and settle_task change the accounts too, so a lock in the server keeps them apart (accounts.c). */
        { &passwords_task,      ON_ANYTHING, FINISH,   START,    CANCEL,   START,     START,     false },

        /* The second writes settings and accounts, as steps do, and a master that hands over must write nothing more. */
        { &protection_store_task, ON_ANYTHING, FINISH, START,    START,    START,     START,     false },
        { &protection_apply_task, ON_ANY_ROLE, CANCEL, CANCEL,   CANCEL,   CANCEL,    CANCEL,    false },

        /* A trial goes on beside a clone, whose first start needs its result. */
        { &service_trial_task,  ON_OURS,     FINISH,   FINISH,   FINISH,   FINISH,    START,     false },
        /* It could undo a checkpoint's settings. A step such as follow may wait for the very change that it brings. */
        { &service_apply_task,  ON_ANY_ROLE, CANCEL,   FINISH,   CANCEL,   CANCEL,    START,     false },

        { &environment_task,    ON_RUNNING,  FINISH,   START,    START,    START,     START,     false },

        /* During a step, the rejoin may still find that the server has diverged. */
        { &comparison_task,     ON_STANDBY,  CANCEL,   CANCEL,   FINISH,   FINISH,    FINISH,    false },

        { &unflushed_task,      ON_MASTER,   CANCEL,   FINISH,   CANCEL,   START,     FINISH,    false },
        { &mastership_task,     ON_MASTER,   FINISH,   FINISH,   FINISH,   START,     FINISH,    false },
        { 0 },
};
/* clang-format on */
