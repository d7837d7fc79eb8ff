/* What the files of "failoverctl top" share. They show what a member has judged, and judge nothing. */
#pragma once

#include "daemon/failoverctl/ctl.h"

/* sheet.c: text that is written line by line, of which a part of the terminal shows some lines. */

struct sheet {
        int row, n_rows; /* the part of the terminal */
        int first; /* the line in its first row */
        int line, column; /* where the next text goes */
        bool has_color;
        bool is_dim; /* what is written may be outdated */
        bool is_selected;
};

/* Defines the colors, after initscr(). Returns whether the terminal has any. */
bool sheet_start_colors(void);

/* Text is cut at the end of the line, and its control characters become blanks. */
void sheet_put(struct sheet *s, enum ctl_color color, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Cuts or pads @text to @width columns, the last of which is blank. */
void sheet_cell(struct sheet *s, enum ctl_color color, int width, const char *text);
/* Continues below the present column if @text is too long, and ends the line. */
void sheet_wrap(struct sheet *s, enum ctl_color color, const char *text);
/* The same on a bar of that color. */
void sheet_banner(struct sheet *s, enum ctl_color color, const char *text);
void sheet_end_line(struct sheet *s);
/* An empty line and a title. */
void sheet_heading(struct sheet *s, const char *title);
/* A bar for each of the @n levels from 0 to 1, and a blank for a negative one. */
void sheet_bars(struct sheet *s, const double *levels, size_t n);

/* The view itself. */

/* What the members have said last. */
struct top_feed {
        json_t *status; /* NULL until a member has answered */
        json_t *history, *lag; /* of the service that is open; or NULL */
        size_t member; /* the endpoint that they come from */
        size_t other; /* the endpoint that was last tried in its place */
        usec_t heard, lag_heard, right_heard, first_tried; /* by ctl_now() */
        usec_t spared_until[CTL_ENDPOINTS_MAX]; /* it has refused us, and logs each refusal */
        struct ctl_answer refusal; /* by the first endpoint, which ends top; or all zero */
        bool is_read_only; /* @member would refuse our commands */
        uint64_t heard_wall;
        bool is_silent; /* the last question to @member has failed */
        bool tries_other; /* the next question goes to another member */
        char problem[512]; /* why it has failed */
        char left[NAME_SIZE]; /* the member that was used before, or "" on the first endpoint */
};

enum top_page {
        TOP_SERVICES,
        TOP_SERVICE,
        TOP_HISTORY,
        TOP_MEMBERS,
};

/* A command that waits for the user's confirmation. */
struct top_order {
        enum ctl_exit (*run)(struct ctl *c); /* NULL: there is none */
        char service[NAME_SIZE], target[NAME_SIZE];
        char master[NAME_SIZE]; /* when the question was asked */
};

struct top {
        struct ctl *ctl;
        struct top_feed feed;
        enum top_page page;
        char service[NAME_SIZE]; /* that is selected or open; "": none */
        char filter[NAME_SIZE];
        bool is_filtering; /* keys go into the filter */
        bool shows_audit;
        int head_rows; /* above the page, as last drawn */
        int scroll;
        struct top_order order;
        bool has_color;
};

/* feed.c */

/* Asks one member, for a second at most. A key ends that at once. @service may be "". */
void top_feed_ask(struct top_feed *f, struct ctl *c, const char *service);
/* Forgets what belongs to one service. */
void top_feed_close_service(struct top_feed *f);
void top_feed_done(struct top_feed *f);
bool top_feed_is_old(const struct top_feed *f);
/* The problem that keeps the member from judging the cluster, or NULL. */
const json_t *top_feed_blinding(const struct top_feed *f);
/* The service that is selected or open, or NULL. */
const json_t *top_service(const struct top *t);

/* cluster.c */

/* Local time, with the date unless it is less than a day ago. */
const char *top_print_time(uint64_t wall, char ret[static 32]);
void top_draw_verdict(const struct top *t, struct sheet *s);
/* Those of @service and of the whole cluster; all of them if @service is NULL. */
void top_draw_problems(const struct top *t, struct sheet *s, const char *service);
void top_draw_quorum(const struct top *t, struct sheet *s);
void top_draw_members(const struct top *t, struct sheet *s);

/* services.c */

/* Selects the service that is @by rows further in the filtered table. */
void top_select(struct top *t, int by);
/* The lines above the table, which do not scroll. */
void top_draw_services_head(const struct top *t, struct sheet *s);
/* Returns the line of the selected service. */
int top_draw_services(const struct top *t, struct sheet *s);
/* An amount of lag on @node, in bytes or transactions. */
const char *top_print_lag(const json_t *node, int64_t lag, char ret[static 32]);

/* service.c */

/* What the lag of @node leaves out, with a comma before it; or "". */
const char *top_replay_note(const json_t *node);
void top_draw_service(const struct top *t, struct sheet *s);

/* timeline.c */

/*
 * The newest @n_max entries. With @is_detailed, they have the loss and the steps of each
 * change. Without it, the last change of master comes first, whatever has happened since.
 */
void top_draw_history(const struct top *t, struct sheet *s, size_t n_max, bool is_detailed);

/* confirm.c */

/* Asks for the confirmation of ctl_switchover(), ctl_pause_service() or ctl_resume_service(). */
void top_order_begin(struct top *t, enum ctl_exit (*run)(struct ctl *c));
void top_order_next_target(struct top *t);
/* Whether nothing is known to be in its way. */
bool top_order_is_possible(const struct top *t);
void top_draw_order(const struct top *t, struct sheet *s);
/* Sends the command to the member that is shown, with its output on the terminal's normal screen. */
void top_order_run(struct top *t);
