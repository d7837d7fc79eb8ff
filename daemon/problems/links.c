/* Broken links between members that are both running. */
#include "daemon/problems/internal.h"

enum { LOSS_PERCENT_MIN = 2 };

static const char *end_of(const json_t *link, size_t i)
{
        const char *name = json_string_value(json_array_get(json_object_get(link, "between"), i));

        return name ? name : "";
}

/* Whether the member that answers hears the member @name, and is not that member. */
static bool is_heard(const json_t *status, const char *name)
{
        const json_t *link;
        size_t i;

        json_array_foreach(json_object_get(status, "links"), i, link)
                for (size_t k = 0; k < 2; k++)
                        if (is_at(status, "node", end_of(link, k)) &&
                            strcmp(end_of(link, 1 - k), name) == 0)
                                return !is_at(link, "state", "down");
        return false;
}

/* If the member that answers is an end of a link that is down, it reports the other as unreachable. */
static bool is_broken(const json_t *status, const json_t *link)
{
        return is_at(link, "state", "drops_large_packets") ||
               (is_at(link, "state", "down") && is_heard(status, end_of(link, 0)) &&
                is_heard(status, end_of(link, 1)));
}

bool problems_link_is_broken_without(const json_t *status, const char *name)
{
        const json_t *link;
        size_t i;

        json_array_foreach(json_object_get(status, "links"), i, link)
                if (is_broken(status, link) && strcmp(end_of(link, 0), name) != 0 &&
                    strcmp(end_of(link, 1), name) != 0)
                        return true;
        return false;
}

void problems_of_links(json_t *list, const json_t *status)
{
        const json_t *link;
        size_t i;

        json_array_foreach(json_object_get(status, "links"), i, link) {
                const char *one = end_of(link, 0), *other = end_of(link, 1);
                const struct subject s = { .list = list, .node = other };

                if (is_at(link, "state", "drops_large_packets"))
                        problem_advise(
                                problem_add(&s, PROBLEM_LINK,
                                            "large packets are lost between %s and %s", one, other),
                                "check the MTU of that path, which must carry packets of 1280 bytes");
                else if (is_broken(status, link))
                        problem_add(&s, PROBLEM_LINK, "%s and %s cannot reach each other", one,
                                    other);
                else if (integer_at(link, "loss_percent") >= LOSS_PERCENT_MIN)
                        problem_add(&s, PROBLEM_PACKET_LOSS,
                                    "about %d%% of the packets between %s and %s are lost",
                                    (int)integer_at(link, "loss_percent"), one, other);
        }
}
