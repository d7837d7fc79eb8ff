/* The parts of the screen that concern the whole cluster: the verdict, problems and members. */
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "daemon/failoverctl/services/services.h"
#include "daemon/failoverctl/top/top.h"
#include "daemon/problems/problems.h"
#include "system/clock.h"

#define DAY (86400 * USEC_PER_SEC)

enum { ACTIVITY_LINES = 8 }; /* of the screen, after which no other activity begins */

const char *top_print_time(uint64_t wall, char ret[static 32])
{
        time_t seconds = (time_t)(wall / USEC_PER_SEC);
        bool is_near = wall + DAY > clock_wall() && wall < clock_wall() + DAY;
        struct tm tm;

        if (!localtime_r(&seconds, &tm) ||
            strftime(ret, 32, is_near ? "%H:%M:%S" : "%Y-%m-%d %H:%M", &tm) == 0)
                ret[0] = '\0';
        return ret;
}

static const char *print_zone(char ret[static 32])
{
        time_t seconds = (time_t)(clock_wall() / USEC_PER_SEC);
        struct tm tm;

        if (!localtime_r(&seconds, &tm) || strftime(ret, 32, "%Z", &tm) == 0)
                ret[0] = '\0';
        return ret;
}

static void draw_headline(const json_t *headline, struct sheet *s)
{
        sheet_banner(s, ctl_headline_color(headline), text_at(headline, "title"));
        if (has_text(headline, "loss"))
                sheet_wrap(s, CTL_RED, text_at(headline, "loss"));
        if (has_text(headline, "text"))
                sheet_wrap(s, CTL_PLAIN, text_at(headline, "text"));
}

static void draw_blindness(const struct top_feed *f, struct sheet *s)
{
        int64_t since = integer_at(f->status, "raft.leaderless_since_ms");
        char at[32];

        if (problem_is(top_feed_blinding(f), PROBLEM_NO_QUORUM) && since > 0)
                sheet_put(s, CTL_RED,
                          "NO QUORUM since %s. The services may have changed since then.",
                          top_print_time((uint64_t)since * USEC_PER_MSEC, at));
        else
                sheet_put(s, CTL_RED, "NOT CURRENT: %s", text_at(top_feed_blinding(f), "text"));
}

static void draw_detail(const char *label, const char *text, struct sheet *s)
{
        if (!text[0])
                return;
        sheet_cell(s, CTL_DIM, 10, label);
        sheet_wrap(s, CTL_PLAIN, text);
}

/* Those of @chosen, or of all @services. The rest of the screen must keep some room. */
static void draw_activities(const json_t *services, const json_t *chosen, struct sheet *s)
{
        const json_t *service, *activity;
        size_t n_hidden = 0, i, k;

        json_array_foreach(services, i, service) {
                if (chosen && service != chosen)
                        continue;
                json_array_foreach(json_object_get(service, "activities"), k, activity) {
                        if (!chosen && s->line >= ACTIVITY_LINES) {
                                n_hidden++;
                                continue;
                        }
                        sheet_wrap(s, CTL_YELLOW, text_at(activity, "text"));
                        draw_detail("Progress", text_at(activity, "progress"), s);
                        draw_detail("Waiting", text_at(activity, "waits_for"), s);
                }
        }
        if (n_hidden == 0)
                return;
        sheet_put(s, CTL_DIM, "and %zu more; each service shows its own", n_hidden);
        sheet_end_line(s);
}

void top_draw_verdict(const struct top *t, struct sheet *s)
{
        const struct top_feed *f = &t->feed;
        const json_t *service = t->page == TOP_SERVICE ? top_service(t) : NULL;
        const json_t *headline = value_at(service ? service : f->status, "headline");
        char at[32], zone[32];

        if (!f->status) {
                sheet_put(s, CTL_RED, "%s", f->is_silent ? "NO ANSWER from any member yet" : "");
                sheet_end_line(s);
                sheet_put(s, CTL_PLAIN, "%s", f->problem);
                return;
        }
        (void)top_print_time(f->heard_wall, at);
        if (top_feed_is_old(f)) {
                sheet_banner(s, CTL_YELLOW, "It is not known whether clients are served.");
                sheet_put(s, CTL_RED, "NO ANSWER since %s. %s", at, f->is_silent ? f->problem : "");
        } else {
                draw_headline(headline, s);
                draw_activities(value_at(f->status, "services"), service, s);
                draw_activities(value_at(f->status, "removed_services"), service, s);
                if (top_feed_blinding(f))
                        draw_blindness(f, s);
                else
                        sheet_put(s, CTL_BOLD, "%s", text_at(headline, "verdict"));
        }
        sheet_end_line(s);
        sheet_put(s, CTL_DIM, "%s, as %s saw it at %s %s", text_at(f->status, "cluster"),
                  text_at(f->status, "node"), at, print_zone(zone));
        if (f->left[0])
                sheet_put(s, CTL_DIM, " (moved from %s)", f->left);
}

enum { PROBLEM_LINES = 4 }; /* after which no other problem begins */

static void draw_effect(const json_t *effect, struct sheet *s)
{
        const char *advice = problem_special_advice(effect);
        char text[2 * CTL_CELL_SIZE];

        (void)snprintf(text, sizeof(text), "%s%s%s", text_at(effect, "text"), advice ? "; " : "",
                       advice ? advice : "");
        s->column = 10;
        sheet_put(s, ctl_severity_color(effect), "- ");
        sheet_wrap(s, CTL_PLAIN, text);
}

static void draw_problem(const json_t *problem, struct sheet *s)
{
        char advice[CTL_CELL_SIZE];
        const json_t *effect;
        size_t i;

        sheet_cell(s, ctl_severity_color(problem), 10, text_at(problem, "severity"));
        sheet_wrap(s, CTL_PLAIN, text_at(problem, "text"));
        (void)snprintf(advice, sizeof(advice), "[%s] %s", text_at(problem, "code"),
                       text_at(problem, "advice"));
        s->column = 10;
        sheet_wrap(s, CTL_DIM, advice);
        json_array_foreach(json_object_get(problem, "effects"), i, effect)
                draw_effect(effect, s);
}

void top_draw_problems(const struct top *t, struct sheet *s, const char *service)
{
        json_auto_t *groups = problems_by_cause(value_at(t->feed.status, "problems"), service);
        int first_line = s->line;
        size_t n_hidden = 0;

        for (size_t severity = PROBLEM_SEVERITIES; severity-- > 0;) {
                const json_t *problem;
                size_t i;

                json_array_foreach(groups, i, problem) {
                        if (problem_severity(problem) != severity)
                                continue;
                        /* The page of a service must keep room for its nodes and its history. */
                        if (service && s->line - first_line >= PROBLEM_LINES)
                                n_hidden++;
                        else
                                draw_problem(problem, s);
                }
        }
        if (n_hidden > 0)
                sheet_put(s, CTL_DIM, "and %zu more; m shows all", n_hidden);
        if (s->line > first_line)
                sheet_end_line(s);
}

static const char *member_trouble(const json_t *member)
{
        if (!bool_at(member, "connected"))
                return "unreachable";
        return json_is_false(json_object_get(member, "up")) ? "not responding" : NULL;
}

void top_draw_quorum(const struct top *t, struct sheet *s)
{
        const json_t *raft = json_object_get(t->feed.status, "raft"), *member;
        const json_t *members = json_object_get(t->feed.status, "members");
        size_t i, n_up = 0;

        json_array_foreach(members, i, member)
                n_up += !member_trouble(member);
        sheet_cell(s, CTL_DIM, 10, "Members");
        sheet_put(s, CTL_PLAIN, "%zu of %zu up; ", n_up, json_array_size(members));
        if (has_value(raft, "leader") && has_value(t->feed.status, "etcd"))
                sheet_put(s, CTL_PLAIN, "etcd answers");
        else if (has_value(raft, "leader"))
                sheet_put(s, CTL_PLAIN, "Raft leader %s; can lose %" PRId64 " more",
                          text_at(raft, "leader"), integer_at(raft, "quorum_margin"));
        else
                sheet_put(s, CTL_RED, "no quorum");
        sheet_end_line(s);
}

static void draw_certificate(const json_t *tls, struct sheet *s)
{
        char at[32];

        if (has_value(tls, "expires"))
                sheet_put(s, CTL_PLAIN, "until %s",
                          top_print_time((uint64_t)integer_at(tls, "expires") * USEC_PER_SEC, at));
        else
                sheet_put(s, CTL_DIM, "%s", is_at(tls, "connection", "none") ? "unknown" : "none");
}

void top_draw_members(const struct top *t, struct sheet *s)
{
        const json_t *tls = value_at(t->feed.status, "tls.members"), *member;
        size_t i;

        top_draw_quorum(t, s);
        sheet_end_line(s);
        sheet_put(s, CTL_DIM, "%-15s%-18s%-9s%-15s%s", "MEMBER", "ADDRESS", "ROLE", "STATE",
                  "CERTIFICATE");
        sheet_end_line(s);
        json_array_foreach(json_object_get(t->feed.status, "members"), i, member) {
                const char *trouble = member_trouble(member);

                sheet_cell(s, CTL_BOLD, 15, text_at(member, "name"));
                sheet_cell(s, CTL_PLAIN, 18, text_at(member, "address"));
                sheet_cell(s, CTL_PLAIN, 9, text_at(member, "role"));
                sheet_cell(s, trouble ? CTL_RED : CTL_GREEN, 15, trouble ? trouble : "up");
                draw_certificate(find_by(tls, "name", text_at(member, "name")), s);
                sheet_end_line(s);
        }
}
