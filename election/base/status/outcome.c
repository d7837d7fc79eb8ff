/* The names of outcomes. */
#include "election/base/status/outcome.h"

#include <string.h>

const char *outcome_name(enum outcome outcome)
{
        static const char *const names[OUTCOMES] = {
                [OUTCOME_REFUSED] = "refused", [OUTCOME_OVERTAKEN] = "overtaken",
                [OUTCOME_UNDONE] = "undone",   [OUTCOME_FAILED] = "failed",
                [OUTCOME_DONE] = "done",
        };

        return names[outcome];
}

enum outcome outcome_parse(const char *result)
{
        size_t n = strcspn(result, ":");

        for (enum outcome outcome = 0; outcome < OUTCOMES; outcome++)
                if (strlen(outcome_name(outcome)) == n &&
                    strncmp(outcome_name(outcome), result, n) == 0)
                        return outcome;
        return OUTCOME_REFUSED;
}
