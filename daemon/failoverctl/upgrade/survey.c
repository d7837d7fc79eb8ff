/* Asks all nodes of a service, and waits for their answers. */
#include "daemon/failoverctl/upgrade/survey.h"

#include "election/base/words.h"

#define RENEW_INTERVAL (2 * USEC_PER_SEC)
#define FIRST_WORD_WITHIN (60 * USEC_PER_SEC) /* an agent says at once that it has begun */
#define SURVEY_LIMIT (USEC_PER_SEC * 3600 * 4) /* an agent gives up earlier if it stands still */

enum { HTTP_GONE = 404, HTTP_BUSY = 409 };

void survey_done(struct survey *s)
{
        json_decref(s->question);
        json_decref(s->shown);
}

enum survey_state survey_collect(struct survey *s, struct ctl *c)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        order_url(url, c->options.arguments[0], s->verb);
        ctl_ask_one(c, s->endpoint, &(struct ctl_question){ .path = url }, &a);
        if (!ctl_is_good(&a))
                return SURVEY_WAITS;
        json_decref(s->shown);
        s->shown = json_incref(a.body);
        s->nodes = value_at(s->shown, "nodes");
        return integer_at(s->shown, s->id_path) == s->id ? s->judge(s) : SURVEY_REPLACED;
}

static void ask(struct ctl *c, const char *verb, const json_t *body, struct ctl_answer *ret)
{
        _cleanup_(freep) char *json = json_dumps(body, JSON_COMPACT);
        char url[CTL_URL_SIZE];

        order_url(url, c->options.arguments[0], verb);
        ctl_ask_one(c, 0,
                    &(struct ctl_question){ .method = CTL_POST,
                                            .path = url,
                                            .json = json,
                                            .only_asks = !is_at(body, "action", "prepare") &&
                                                         !is_at(body, "action", "remove") },
                    ret);
}

/* If this fails, the next call or the request's TTL mends it. */
static void renew(struct survey *s, struct ctl *c, bool withdraws)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        json_auto_t *body = json_pack("{s:I, s:b}", "id", (json_int_t)s->id, "withdraw", withdraws);

        ask(c, "survey/renew", body, &a);
        s->renewed = ctl_now();
        if (withdraws || a.status == HTTP_GONE)
                s->id = 0;
}

void survey_withdraw(struct survey *s, struct ctl *c)
{
        if (s->id != 0)
                renew(s, c, true);
}

/* A member that is away, has no quorum or has another survey under way is waited for, but not for long. */
static enum survey_state take_refusal(struct survey *s, const struct ctl_answer *a)
{
        bool may_pass = a->status == 0 || a->status == HTTP_BUSY || a->status >= 500;

        words_print(s->text, sizeof(s->text), "%s",
                    has_text(a->body, "error") ? text_at(a->body, "error") : a->problem);
        return may_pass && ctl_now() - s->renewed < FIRST_WORD_WITHIN ? SURVEY_WAITS
                                                                      : SURVEY_FAILED;
}

static enum survey_state judge(struct survey *s)
{
        const json_t *node;
        size_t i;

        json_array_foreach(s->nodes, i, node) {
                const char *name = text_at(node, "node");

                if (!bool_at(node, "awaited") || bool_at(node, "answer.done"))
                        continue;
                if (!has_value(node, "answer") && ctl_now() - s->asked >= FIRST_WORD_WITHIN) {
                        words_print(
                                s->text, sizeof(s->text),
                                "%s does not answer; check that failoverd there has the same version",
                                name);
                        return SURVEY_FAILED;
                }
                words_print(s->text, sizeof(s->text), "%s: %s", name,
                            has_text(node, "answer.progress") ? text_at(node, "answer.progress")
                                                              : "no answer yet");
                return SURVEY_WAITS;
        }
        return SURVEY_COMPLETE;
}

void survey_init(struct survey *s, const struct ctl *c, const char *action, unsigned version)
{
        *s = (struct survey){ .verb = "survey",
                              .id_path = "request.id",
                              .judge = judge,
                              .question = json_pack("{s:s, s:o*, s:b}", "action", action, "to",
                                                    version ? json_integer(version) : NULL, "force",
                                                    c->options.force) };
}

enum survey_state survey_look(struct survey *s, struct ctl *c)
{
        _cleanup_(ctl_answer_done) struct ctl_answer begun = { 0 };
        enum survey_state state;

        if (s->began == 0)
                s->began = s->renewed = ctl_now();
        if (s->id != 0 && ctl_now() - s->renewed >= RENEW_INTERVAL)
                renew(s, c, false);
        if (s->id == 0) {
                ask(c, "survey", s->question, &begun);
                if (!ctl_is_good(&begun))
                        return take_refusal(s, &begun);
                s->id = integer_at(begun.body, "id");
                s->asked = s->renewed = ctl_now();
        }
        words_print(s->text, sizeof(s->text), "the question has to be asked again");
        state = survey_collect(s, c);
        if (state == SURVEY_COMPLETE || state == SURVEY_FAILED)
                return state;
        return ctl_now() - s->began < SURVEY_LIMIT ? SURVEY_WAITS : SURVEY_FAILED;
}

const json_t *survey_find_absent(const struct survey *s)
{
        const json_t *node;
        size_t i;

        json_array_foreach(s->nodes, i, node)
                if (!bool_at(node, "answer.done"))
                        return node;
        return NULL;
}

static void add_finding(json_t *findings, const json_t *finding, const char *node)
{
        json_t *same = find_by(findings, "text", text_at(finding, "text"));

        if (!same || !is_at(same, "remedy", text_at(finding, "remedy"))) {
                same = json_pack("{s:s, s:s, s:s, s:[]}", "level", text_at(finding, "level"),
                                 "text", text_at(finding, "text"), "remedy",
                                 text_at(finding, "remedy"), "nodes");
                (void)json_array_append_new(findings, same);
        }
        (void)json_array_append_new(value_at(same, "nodes"), json_string(node));
}

json_t *survey_findings(const struct survey *s, const char *level)
{
        json_t *findings = json_array();
        const json_t *node, *finding;
        size_t i, k;

        json_array_foreach(s->nodes, i, node)
                json_array_foreach(value_at(node, "answer.findings"), k, finding)
                        if (!level || is_at(finding, "level", level))
                                add_finding(findings, finding, text_at(node, "node"));
        return findings;
}

size_t survey_print(const struct survey *s, const struct ctl *c, const char *level)
{
        json_auto_t *findings = survey_findings(s, level);
        const json_t *finding, *node;
        size_t i, k;

        json_array_foreach(c->options.json ? NULL : findings, i, finding) {
                ctl_print_colored(c, stdout,
                                  is_at(finding, "level", "refusal")   ? CTL_RED
                                  : is_at(finding, "level", "warning") ? CTL_YELLOW
                                                                       : CTL_PLAIN,
                                  "%-8s", level);
                json_array_foreach(value_at(finding, "nodes"), k, node)
                        printf("%s%s", k > 0 ? ", " : " ", json_string_value(node));
                printf(": %s\n", text_at(finding, "text"));
                if (has_text(finding, "remedy"))
                        printf("%-8s %s\n", "", text_at(finding, "remedy"));
        }
        (void)fflush(stdout); /* for people who watch */
        return json_array_size(findings);
}

bool survey_needs_consent(const struct ctl *c)
{
        return !c->options.yes && !c->options.dry_run && ctl_has_operator(c);
}
