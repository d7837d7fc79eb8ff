/* Reads a value from the status, and writes it as a series. */
#include <math.h>
#include <string.h>

#include "daemon/api/monitoring/metrics.h"
#include "system/json.h"

double series_read(const json_t *object, const char *key)
{
        size_t n = strcspn(key, ".=?");
        const json_t *value = value_of_key(object, key, n);

        if (!value)
                return NAN;
        if (key[n] == '.')
                return series_read(value, key + n + 1);
        if (key[n] == '=')
                return json_is_string(value) && strcmp(json_string_value(value), key + n + 1) == 0;
        if (key[n] == '?')
                return !json_is_null(value);
        if (json_is_boolean(value))
                return json_is_true(value);
        if (!json_is_number(value))
                return NAN;
        return json_number_value(value) / (n > 3 && strcmp(key + n - 3, "_ms") == 0 ? 1000 : 1);
}

void series_put(const struct series *s, double value)
{
        exposition_put(s->out, s->labels, value);
}

void series_put_for(const struct series *s, const char *label, const char *word, double value)
{
        exposition_put(s->out, &(struct label){ s->labels, label, word }, value);
}
