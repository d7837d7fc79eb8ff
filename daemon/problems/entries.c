/* Times and texts in the entries of the history. */
#include <stdarg.h>
#include <stdlib.h>
#include <time.h>

#include "daemon/problems/internal.h"
#include "election/base/words.h"

enum {
        TEXT_SIZE = 512,
        MINUTE_MSEC = 60 * 1000,
        HOUR_MSEC = 60 * MINUTE_MSEC,
};

json_int_t wall_msec_at(const json_t *entry, const char *path)
{
        struct tm tm = { 0 };
        const char *rest = strptime(text_at(entry, path), "%Y-%m-%dT%H:%M:%S", &tm);

        if (!rest)
                return 0;
        return (json_int_t)timegm(&tm) * 1000 +
               (*rest == '.' ? strtol(rest + 1, NULL, 10) % 1000 : 0);
}

const char *print_length(json_int_t msec, char ret[static LENGTH_SIZE])
{
        if (msec < 1000)
                words_print(ret, LENGTH_SIZE, "%lld ms", msec);
        else if (msec < MINUTE_MSEC && msec % 1000 != 0)
                words_print(ret, LENGTH_SIZE, "%.1f s", (double)msec / 1000);
        else if (msec / MINUTE_MSEC < 2)
                words_print(ret, LENGTH_SIZE, "%lld s", msec / 1000);
        else if (msec / HOUR_MSEC < 2)
                words_print(ret, LENGTH_SIZE, "%lld min", msec / MINUTE_MSEC);
        else
                words_print(ret, LENGTH_SIZE, "%lld h", msec / HOUR_MSEC);
        return ret;
}

void set_text(json_t *entry, const char *key, const char *format, ...)
{
        char text[TEXT_SIZE];
        va_list ap;

        va_start(ap, format);
        words_vprint(text, sizeof(text), format, ap);
        va_end(ap);
        (void)json_object_set_new(entry, key, json_string(text));
}
