/* What the commands share that send an order and wait for its end. */
#pragma once

#include "daemon/failoverctl/orders/plan.h"

#define SETUP_TIMEOUT (USEC_PER_SEC * 3600 * 24)
#define POLL_INTERVAL (50 * USEC_PER_MSEC)

/* An order that is being carried out, as this program follows it. */
struct waiting {
        struct ctl *c;
        const char *service;
        usec_t began;
        usec_t timeout;
        usec_t interval; /* between two looks; 0: POLL_INTERVAL */
        int64_t epoch; /* of the mastership when it was ordered */
        int64_t before; /* index of the last result before the order */
        json_t *changed; /* true or false for the result, or NULL */
        json_t *details; /* borrowed: more keys for the result in JSON; or NULL */
        bool skips_status; /* the look asks for what it needs, so no status is fetched */
        char seen[512]; /* states as they were last shown */
        bool is_open; /* the cursor stands behind a figure that will be replaced */
        bool has_told_of_cancel;
        usec_t figure_at; /* when one was last shown */
};

/* orders.c */

void order_url(char url[static CTL_URL_SIZE], const char *service, const char *verb);
/* The same for the service of the command line, with the parameters that its options ask for. */
void order_url_by_options(char url[static CTL_URL_SIZE], const struct ctl *c, const char *verb);
/* Orders go to the member here (or to the one that --endpoint names): others refuse them. */
void order_ask(struct ctl *c, enum ctl_method method, const char *url, struct ctl_answer *ret);
bool order_was_accepted(const struct ctl_answer *a);
/* Complains if the order is not accepted. */
enum ctl_exit order_post(struct ctl *c, const char *url);
void order_print_done(const struct ctl *c, const struct ctl_answer *a, const char *done);
/* Sends an order that is done at once. Without @done, only a failure is printed. */
enum ctl_exit order_send(struct ctl *c, const char *verb, const char *done);
/* Starts the clock for the service that the command line names. --timeout overrides @timeout. */
struct waiting waiting_begin(struct ctl *c, usec_t timeout);
/* Fetches the status here. Returns the service in it, or NULL; see ctl_fetch_status_here(). */
const json_t *waiting_fetch(struct waiting *w);
/* A copy of @w whose time is up after @limit from now, if not before. */
struct waiting waiting_at_most(const struct waiting *w, usec_t limit);
/* @service is that of a fresh status; NULL if the member here does not answer. Returns whether the wait is over. */
typedef bool waiting_look(struct waiting *w, const json_t *service, void *userdata);
/* The loop of every wait for the member here. It looks at least once. Returns false if the time is up. */
bool waiting_until(struct waiting *w, waiting_look *look, void *userdata);
usec_t waiting_elapsed(const struct waiting *w);
bool waiting_is_late(const struct waiting *w);
/* Begins a line of progress, with the time. */
void waiting_begin_line(struct waiting *w);
void waiting_tell(struct waiting *w, const char *obstacle);
/* A figure stays on its line on a terminal, and comes seldom elsewhere. */
void waiting_show_figure(struct waiting *w, const char *text);
/* A line whenever the states of the nodes have changed. */
void waiting_show_progress(struct waiting *w, const json_t *service);
/* The member here may have been started by the command before this one. If it takes longer, its answer says why. */
void waiting_for_cluster(struct waiting *w, bool needs_positions);
/* Prints the last line, and returns @exit_status. */
enum ctl_exit waiting_end(struct waiting *w, enum ctl_exit exit_status, const char *text);
enum ctl_exit waiting_end_late(struct waiting *w);

/* restart.c, restart-all.c */

#define RESTART_TEXT "check the configuration of the database on {node}, and restart it"

/* moves.c */

#define RESULT_GRACE (2 * USEC_PER_SEC) /* from the end of an order to its result */

/* By its last report, if that is recent. */
bool master_is(const json_t *service, const char *state);
/* Whether it still serves, while it gets ready for a planned change. */
bool master_prepares(const json_t *service);
/* The result of the order that @w follows, or NULL. It lives as long as @a. */
const json_t *move_find_result(struct waiting *w, struct ctl_answer *a);
/* The index of the last result of a move. */
int64_t move_result_number(struct waiting *w);
/* Whether the history rules out a loss in all changes from the mastership @epoch to the present master. Waits for its entry. */
bool move_has_lost_nothing(struct ctl *c, const char *service, int64_t epoch);
/* Returns whether the order has ended, with the exit status. */
bool move_has_ended(struct waiting *w, enum ctl_exit *ret);

/* pause.c */

#define PAUSE_NOT_KEPT                                                                             \
        "paused, but --keep-master is not confirmed yet, so the master may stop if it loses the quorum; check that all members are up"

/* Sends the order, or complains. With @is_alone, even strict replication is suspended. */
enum ctl_exit pause_keep_master(struct ctl *c, bool is_alone);
bool pause_is_kept(const json_t *service);

/* bootstrap.c */

/* Whether this node serves as the master; @text says so in either case. */
bool bootstrap_is_master_here(const json_t *status, const json_t *service,
                              char text[static PROBLEM_TEXT_SIZE]);
