/* Reads what plugins and servers say. */
#include "daemon/checks/internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "election/base/charset.h"

struct result result_of(enum result_status status, const char *format, ...)
{
        struct result r = { .status = status };
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(r.text, sizeof(r.text), format, ap); /* may be cut */
        va_end(ap);
        charset_make_printable(r.text);
        return r;
}

/* The first line, without the performance data behind a bar. */
static int summary_length(const struct plugin_end *end)
{
        size_t n = 0;

        while (n < end->n_output && n < RESULT_TEXT_SIZE && !strchr("|\r\n", end->output[n]))
                n++;
        while (n > 0 && end->output[n - 1] == ' ')
                n--;
        return (int)n;
}

/*
 * Interpreters exit with 1 or 2 when a script is missing, has a syntax error or throws. They say so
 * on standard error, whereas a plugin gives its verdict on standard output.
 */
static bool is_broken(const struct plugin_end *end)
{
        return end->status < 0 || end->status > RESULT_UNKNOWN ||
               (end->status != RESULT_OK && end->has_only_errors);
}

struct result result_of_plugin(const struct plugin_end *end)
{
        enum result_status status = is_broken(end) ? RESULT_UNKNOWN
                                                   : (enum result_status)end->status;
        int n = summary_length(end);

        if (n == 0)
                return result_of(status, "%s", end->reason);
        if (is_broken(end))
                return result_of(status, "%s: %.*s", end->reason, n, end->output);
        return result_of(status, "%.*s", n, end->output);
}

struct result result_of_http(const char *answer)
{
        int n = (int)strcspn(answer, "\r\n");
        char code[5] = "";

        if (sscanf(answer, "HTTP/1.%*1[01]%*[ ]%4[0-9]", code) != 1 || strlen(code) != 3)
                return result_of(RESULT_CRITICAL, "the answer is not HTTP: \"%.*s\"", n, answer);
        return result_of(code[0] == '2' || code[0] == '3' ? RESULT_OK : RESULT_CRITICAL, "%.*s", n,
                         answer);
}

const char *result_status_name(enum result_status status)
{
        static const char *const names[] = { "OK", "WARNING", "CRITICAL", "UNKNOWN" };

        return names[status];
}
