/* A cluster that is to close itself, and has not done so yet. */
#include "daemon/problems/internal.h"
#include "election/base/words.h"

static const char *join(const json_t *texts, char ret[static PROBLEM_TEXT_SIZE])
{
        const json_t *text;
        size_t i;

        ret[0] = '\0';
        json_array_foreach(texts, i, text) {
                size_t n = strlen(ret);

                if (json_is_string(text))
                        words_print(ret + n, PROBLEM_TEXT_SIZE - n, "%s%s", n > 0 ? ", " : "",
                                    json_string_value(text));
        }
        return ret;
}

json_t *problems_open_parts(const json_t *status)
{
        const struct {
                bool is_open;
                const char *words;
        } parts[] = {
                { !is_at(status, "tls.peers", "required"), "members can connect without TLS" },
                { !bool_at(status, "access.enabled"), "clients need no credentials" },
                { !is_at(status, "tls.clients", "required"), "clients can connect without TLS" },
                { bool_at(status, "closing.gossip_open"), "gossip has no key" },
        };
        json_t *list = json_array();

        for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
                if (parts[i].is_open)
                        (void)json_array_append_new(list, json_string(parts[i].words));
        return list;
}

/* While members are still being upgraded, this is only something to prepare for. */
static void add_stop(const struct subject *s, const char *clients, bool is_all_that_is_left)
{
        json_t *problem = problem_add(s, PROBLEM_NOT_CLOSED,
                                      "the cluster stays open, because closing it would cut off %s",
                                      clients);

        problem_advise(
                problem,
                "give them credentials (\"failoverctl auth\", or the key for gossip), or write "
                "\"trusted_network = true\" into the cluster block");
        if (is_all_that_is_left)
                (void)json_string_set(json_object_get(problem, "severity"),
                                      problem_severity_name(PROBLEM_WARNING)); /* or it stays */
}

void problems_of_closing(json_t *list, const json_t *status)
{
        const struct subject s = { .list = list };
        const json_t *closing = value_at(status, "closing");
        json_auto_t *open = NULL;
        char clients[PROBLEM_TEXT_SIZE], awaited[PROBLEM_TEXT_SIZE];

        if (!bool_at(closing, "due"))
                return;
        open = problems_open_parts(status);
        (void)join(value_at(closing, "awaited"), awaited);
        if (join(value_at(closing, "anonymous"), clients)[0])
                add_stop(&s, clients, !awaited[0]);
        else if (json_array_size(open) == 0)
                return;
        else if (is_at(closing, "stage", "authenticating") &&
                 join(value_at(closing, "plaintext"), clients)[0])
                problem_advise(
                        problem_add(&s, PROBLEM_NOT_CLOSED,
                                    "TLS stays optional for clients until these use https: %s",
                                    clients),
                        "switch them to https, with tls/ca.crt from a member's data directory");
        else if (awaited[0])
                problem_add(&s, PROBLEM_NOT_CLOSED,
                            "the cluster closes itself once these members are up and run 2.0: %s",
                            awaited);
        else
                problem_add(
                        &s, PROBLEM_NOT_CLOSED,
                        "the cluster closes itself once each member has watched its clients for closing_delay");
}
