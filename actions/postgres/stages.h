/* What the steps of PostgreSQL's agent have in common. */
#pragma once

#include "actions/postgres/server.h"

/* Why a promotion cannot complete on the server as it runs. */
enum obstacle {
        OBSTACLE_NONE,
        OBSTACLE_EXITED,
        OBSTACLE_ARCHIVE, /* restore_command hangs */
        OBSTACLE_PAUSED, /* replay has paused again */
};

/* What a round of a rejoin does to the server. Each remedy includes those above it. */
enum remedy {
        REMEDY_UNKNOWN, /* look at the server first */
        REMEDY_FOLLOW, /* wait until it streams */
        REMEDY_START,
        REMEDY_REPLACE, /* shut it down, and rewind or clone its files */
        REMEDY_REPAIR, /* first count the transactions that this loses */
};

/* What stages remember. */
struct notes {
        struct details details; /* for the jobs of this step */
        bool before_restart; /* the server is to be closed and started next */
        enum obstacle obstacle;
        enum remedy remedy;
        bool retries; /* the round has failed, and has chosen the remedy for another one */
        bool needs_restart; /* for a setting to take effect */
        bool is_check_due; /* the server does not stream yet: compare the histories again */

        /* A query of this step. */
        bool asking;
        bool answered;
        int query_error;
        struct process *command; /* pg_ctl promote */
        struct instant looked; /* a view that was asked for before this is stale */
        unsigned quiet; /* answers in a row that say the same */
        unsigned attempts; /* of rejoining */
        unsigned n_recoveries; /* of a server that was killed before its rewind */
        uint64_t replayed; /* where the rejoining server was when it last moved */
        struct instant moved;
        struct instant
                awaited_until; /* end of the wait for somebody else's pg_ctl, or for a replay */
        struct instant checked; /* when the ancestry was compared */
        bool leaves_upstream; /* the server that is promoted has led a standby cluster */
        bool is_checking_wal; /* whether the primary has what the recovery waits for */
        bool was_running; /* before the server was closed for an operator's clone */
        bool cloned;
        bool from_backup; /* by clone_command */
        bool started_again; /* a server that ended was started once more */
        bool was_latched; /* others have started the server, and it was let in as the primary */
        unsigned crossed; /* others started a server while files were to be replaced */
        bool has_followed_paths; /* after the phase "conclude" of an upgrade */
        bool explaining; /* the server has ended, and its log is being read */
};

/* As step_work(), with what is known of the server. */
enum progress stage_work(struct agent *a, struct step *s, work_job *job);
/* Brings the copies of the users' physical slots up to date, if that is quick. */
enum progress stage_user_slots(struct agent *a, struct step *s);

/* Asks @sql on the acting session; STEP_NEXT when it has succeeded. Its columns are not looked at. */
enum progress stage_ask(struct agent *a, struct step *s, struct session *session, const char *sql);

/*
 * Asks the server for its status. Returns STEP_NEXT once an answer has come that was requested after
 * this stage began, or after this function last returned STEP_NEXT.
 */
enum progress stage_look(struct agent *a, struct step *s);

/* Stages that several steps share. */
step_stage stage_start; /* starts a stopped server as a standby */
step_stage stage_explain; /* the server is gone; its log may say why */
step_stage stage_known; /* waits until a running server has said what it is */
step_stage stage_refuse_primary; /* fails if the running server may be one */
step_stage stage_close; /* closes a running standby; refuses a primary */
step_stage stage_streaming; /* waits until it streams from the primary */
step_stage stage_open; /* asks a standby to become the primary */
step_stage stage_opened; /* waits until it is */
step_stage stage_guarded; /* waits for the guard of the primary that runs now */
step_stage stage_inspect; /* looks at the data directory */
step_stage stage_revive_slots; /* after a major upgrade; never fails */
step_stage stage_starters; /* keeps service managers from starting it */
step_stage stage_leave_target; /* closes a server that recovers to a target; refuses any other */

/* The steps, by file. */
extern const struct step_kind step_start, step_restart, step_demote; /* step-server.c */
extern const struct step_kind step_promote; /* step-promote.c */
extern const struct step_kind step_checkpoint; /* step-checkpoint.c */
extern const struct step_kind step_follow, step_freeze, step_unfreeze, step_position,
        step_slots; /* step-standby.c */
extern const struct step_kind step_rejoin, step_clone, step_bootstrap,
        step_adopt_recovered; /* step-rejoin.c */
extern const struct step_kind step_fetch_tail; /* step-tail.c */
extern const struct step_kind step_recover; /* step-recover.c */
extern const struct step_kind step_adopt_backup; /* step-lead.c */
extern const struct step_kind step_upgrade; /* step-upgrade.c */

/* Its phases before the commit; step-convert.c */
step_stage phase_ready, phase_stop, phase_settle, phase_convert, phase_link;
step_stage phase_conclude; /* step-conclude.c */

/* Returns what is wrong with them, or NULL. */
const char *step_upgrade_take_args(struct step *s, const json_t *args);

/* Begins a checkpoint that nobody waits for. */
void step_checkpoint_in_background(struct agent *a);

/* For the table in postgres.c. */
const char *stages_take_args(const struct agent *a, struct step *s, const json_t *args);
void stages_end_step(struct agent *a, struct step *s);
