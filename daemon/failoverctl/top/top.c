/* top: the status page in a terminal. The loop, the keys, and the frame of the screen. */
#include "daemon/failoverctl/top/top.h"

#include <curses.h>
#include <locale.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#define INTERVAL (400 * USEC_PER_MSEC)

enum {
        TABLE_HEAD_ROWS = 2,
        HISTORY_SHORT = 8, /* entries below a service */
        KEY_ESCAPE = 27,
        KEY_DELETE = 127,
};

static size_t count_services(const struct top *t)
{
        return json_array_size(json_object_get(t->feed.status, "services"));
}

static void open_page(struct top *t, enum top_page page)
{
        if (t->page == TOP_SERVICES || page == TOP_SERVICES)
                top_feed_close_service(&t->feed);
        t->page = page;
        t->scroll = 0;
}

/* A single service needs no table, and a service that has gone has no page. */
static void settle(struct top *t)
{
        if (!t->feed.status)
                return;
        if (t->page == TOP_SERVICES && !t->order.run)
                top_select(t, 0);
        if (t->page == TOP_SERVICES && count_services(t) == 1)
                open_page(t, TOP_SERVICE);
        if (t->page == TOP_SERVICE && !top_service(t))
                open_page(t, TOP_SERVICES);
}

static const char *help_of(const struct top *t)
{
        if (t->order.run && !top_order_is_possible(t))
                return t->order.run == ctl_switchover ? "Tab other target   any other key cancels"
                                                      : "any key cancels";
        if (t->order.run == ctl_switchover)
                return "y confirm   Tab other target   any other key cancels";
        if (t->order.run)
                return "y confirm   any other key cancels";
        if (t->page == TOP_SERVICES && t->feed.is_read_only)
                return "Enter open  / filter  h history  m members  q quit  (read-only)";
        if (t->page == TOP_SERVICE && t->feed.is_read_only)
                return "h history  m members  Esc back  q quit  (read-only)";
        if (t->page == TOP_SERVICES)
                return "Enter open  / filter  s switch  p pause  r resume  h history  m members  q quit";
        if (t->page == TOP_SERVICE)
                return "s switch over  p pause  r resume  h history  m members  Esc back  q quit";
        if (t->page == TOP_HISTORY)
                return "Up/Down scroll  a audit lines  Esc back  q quit";
        return "Up/Down scroll  Esc back  q quit";
}

/* Returns the line that must be visible, or -1. */
static int draw_page(const struct top *t, struct sheet *s)
{
        bool is_old = top_feed_is_old(&t->feed);

        s->is_dim = is_old || (top_feed_blinding(&t->feed) && t->page != TOP_MEMBERS);
        switch (t->page) {
        case TOP_SERVICES:
                return top_draw_services(t, s);
        case TOP_SERVICE:
                s->is_dim = is_old;
                top_draw_problems(t, s, t->service);
                s->is_dim = is_old || top_feed_blinding(&t->feed);
                top_draw_service(t, s);
                s->is_dim = is_old;
                sheet_heading(s, "History");
                top_draw_history(t, s, HISTORY_SHORT, false);
                break;
        case TOP_HISTORY:
                sheet_put(s, CTL_BOLD, "History of %s", t->service[0] ? t->service : "the cluster");
                sheet_end_line(s);
                top_draw_history(t, s, SIZE_MAX, true);
                break;
        case TOP_MEMBERS:
                top_draw_members(t, s);
                sheet_end_line(s);
                top_draw_problems(t, s, NULL);
                break;
        }
        return -1;
}

static int body_rows(const struct top *t)
{
        return LINES > t->head_rows + 1 ? LINES - t->head_rows - 1 : 1;
}

/* A first pass without rows measures the page. Returns whether there is more below the screen. */
static bool draw_body(struct top *t)
{
        struct sheet s = { .row = t->head_rows, .has_color = t->has_color }, measured = s;
        int selected = draw_page(t, &measured);

        s.n_rows = body_rows(t);
        if (t->page == TOP_SERVICES && s.n_rows > TABLE_HEAD_ROWS) {
                struct sheet head = s;

                head.is_dim = measured.is_dim;
                top_draw_services_head(t, &head);
                s.row += TABLE_HEAD_ROWS;
                s.n_rows -= TABLE_HEAD_ROWS;
        }
        if (selected >= 0 && t->scroll > selected)
                t->scroll = selected;
        if (selected >= 0 && t->scroll <= selected - s.n_rows)
                t->scroll = selected - s.n_rows + 1;
        if (t->scroll > measured.line - s.n_rows)
                t->scroll = measured.line - s.n_rows;
        if (t->scroll < 0)
                t->scroll = 0;
        s.first = t->scroll;
        draw_page(t, &s);
        return measured.line > s.first + s.n_rows;
}

static void draw(struct top *t)
{
        struct sheet head = { .n_rows = LINES, .has_color = t->has_color };
        struct sheet foot = { .row = LINES - 1, .n_rows = 1 };

        (void)erase();
        top_draw_verdict(t, &head);
        sheet_end_line(&head);
        t->head_rows = head.line + 1;
        if (t->page == TOP_SERVICES && (t->is_filtering || t->filter[0]))
                sheet_put(&head, CTL_BOLD, "Filter: %s%s", t->filter, t->is_filtering ? "_" : "");
        if (t->order.run) {
                top_draw_order(t, &(struct sheet){ .row = t->head_rows,
                                                   .n_rows = body_rows(t),
                                                   .has_color = t->has_color });
        } else if (t->feed.status && draw_body(t)) {
                head.column = COLS - (int)strlen("more below");
                sheet_put(&head, CTL_DIM, "more below");
        }
        foot.is_selected = true;
        sheet_put(&foot, CTL_PLAIN, "%-*s", COLS,
                  t->is_filtering ? "Enter done  Esc clear" : help_of(t));
        (void)refresh(); /* a terminal that has gone is noticed by poll() */
}

static void edit_filter(struct top *t, int key)
{
        size_t n = strlen(t->filter);

        if (key == KEY_ESCAPE)
                t->filter[0] = '\0';
        else if ((key == KEY_BACKSPACE || key == KEY_DELETE || key == '\b') && n > 0)
                t->filter[n - 1] = '\0';
        else if (key >= ' ' && key < KEY_DELETE && n + 1 < sizeof(t->filter))
                memcpy(t->filter + n, (char[]){ (char)key, '\0' }, 2);
        t->is_filtering = key != KEY_ESCAPE && key != '\n';
}

static void answer_question(struct top *t, int key)
{
        if (key == 'y' && top_order_is_possible(t))
                top_order_run(t);
        else if (key == '\t')
                top_order_next_target(t);
        else
                t->order.run = NULL;
}

static void go_by(struct top *t, int lines)
{
        if (t->page == TOP_SERVICES)
                top_select(t, lines);
        else
                t->scroll += lines;
}

static void obey(struct top *t, int key)
{
        switch (key) {
        case KEY_UP:
        case 'k':
                go_by(t, -1);
                break;
        case KEY_DOWN:
        case 'j':
                go_by(t, 1);
                break;
        case KEY_PPAGE:
                go_by(t, -body_rows(t));
                break;
        case KEY_NPAGE:
        case ' ':
                go_by(t, body_rows(t));
                break;
        case '\n':
                open_page(t, TOP_SERVICE);
                break;
        case KEY_ESCAPE:
                open_page(t, TOP_SERVICES);
                break;
        case 'a':
                t->shows_audit = !t->shows_audit;
                break;
        case 'h':
                open_page(t, TOP_HISTORY);
                break;
        case 'm':
                open_page(t, TOP_MEMBERS);
                break;
        case '/':
                t->is_filtering = t->page == TOP_SERVICES;
                break;
        case 's':
                top_order_begin(t, ctl_switchover);
                break;
        case 'p':
                top_order_begin(t, ctl_pause_service);
                break;
        case 'r':
                top_order_begin(t, ctl_resume_service);
                break;
        default:
                break;
        }
}

/* Waits until @until for keys, and obeys them. Returns false to quit. */
static bool take_keys(struct top *t, usec_t until)
{
        struct pollfd terminal = { .fd = STDIN_FILENO, .events = POLLIN };
        usec_t now = ctl_now();

        if (poll(&terminal, 1, until > now ? (int)((until - now) / USEC_PER_MSEC) + 1 : 0) > 0 &&
            (terminal.revents & (POLLHUP | POLLERR | POLLNVAL)))
                return false;
        for (int key; (key = getch()) != ERR; settle(t)) {
                if (key == KEY_RESIZE)
                        continue;
                if (t->order.run)
                        answer_question(t, key);
                else if (t->is_filtering)
                        edit_filter(t, key);
                else if (key == 'q')
                        return false;
                else
                        obey(t, key);
        }
        return true;
}

/* Returns CTL_YES when the user quits. */
static enum ctl_exit run(struct top *t)
{
        usec_t ask_at = 0;

        do {
                if (ctl_now() >= ask_at) {
                        bool is_first = !t->feed.status;

                        top_feed_ask(&t->feed, t->ctl, t->page == TOP_SERVICES ? "" : t->service);
                        if (t->feed.refusal.status != 0)
                                return CTL_REFUSED;
                        if (is_first && t->feed.status && t->page == TOP_SERVICE && !top_service(t))
                                return CTL_USAGE;
                        ask_at = ctl_now() + (t->feed.tries_other ? 0 : INTERVAL);
                        settle(t);
                }
                draw(t);
        } while (take_keys(t, ask_at));
        return CTL_YES;
}

enum ctl_exit ctl_top(struct ctl *c)
{
        struct top t = { .ctl = c };
        enum ctl_exit exit_status;
        SCREEN *screen;

        if (c->options.json || !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)) {
                fputs("failoverctl: top needs a terminal and prints no JSON; in a script, run \"failoverctl status\"\n",
                      stderr);
                return CTL_USAGE;
        }
        (void)setlocale(LC_CTYPE, ""); /* if that fails, the screen has only ASCII */
        screen = newterm(NULL, stdout, stdin);
        if (!screen) {
                fputs("failoverctl: this terminal is unknown; set TERM, for example to xterm\n",
                      stderr);
                return CTL_USAGE;
        }
        /* A terminal that lacks one of these features is still usable. */
        (void)cbreak();
        (void)noecho();
        (void)nodelay(stdscr, true);
        (void)keypad(stdscr, true);
        (void)set_escdelay(50);
        (void)curs_set(0);
        t.has_color = c->color && sheet_start_colors();
        c->wakes[c->n_wakes++] = STDIN_FILENO;
        c->login.was_missed = true; /* its message would garble the screen */
        if (c->options.n_arguments > 0) {
                (void)snprintf(t.service, sizeof(t.service), "%s", c->options.arguments[0]);
                t.page = TOP_SERVICE;
        }
        exit_status = run(&t);
        (void)endwin();
        delscreen(screen);
        if (exit_status == CTL_REFUSED)
                exit_status = ctl_complain(c, &t.feed.refusal);
        else if (exit_status == CTL_USAGE)
                fprintf(stderr, "failoverctl: unknown service \"%s\"\n", t.service);
        top_feed_done(&t.feed);
        return exit_status;
}
