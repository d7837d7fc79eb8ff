/* A ring with one value for each step of time. */
#include "daemon/api/status/lag-series.h"

void lag_series_add(struct lag_series *s, uint64_t lag, struct instant now)
{
        uint64_t step = now.usec / LAG_STEP, *peak = &s->peaks[step % LAG_STEPS];

        for (uint64_t i = 0; i < LAG_STEPS && s->newest + i < step; i++)
                s->peaks[(step - i) % LAG_STEPS] = 0;
        s->newest = step;
        if (lag >= *peak)
                *peak = (lag < INT64_MAX ? lag : INT64_MAX) + 1;
}

json_t *lag_series_json(const struct lag_series *s, struct instant now)
{
        uint64_t last = now.usec / LAG_STEP;
        json_t *list = json_array();

        for (uint64_t step = last < LAG_STEPS ? 0 : last - LAG_STEPS + 1; step <= last; step++) {
                uint64_t peak = step <= s->newest ? s->peaks[step % LAG_STEPS] : 0;

                if (peak > 0)
                        (void)json_array_append_new(list, json_integer((json_int_t)(peak - 1)));
                else if (json_array_size(list) > 0)
                        (void)json_array_append_new(list, json_null());
        }
        return list;
}
