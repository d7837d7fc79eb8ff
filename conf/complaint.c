/* Complaints and warnings: file, line and a sentence. */
#include "conf/internal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "election/base/charset.h"
#include "election/base/memory.h"

/* Cutting is meant: both texts are for people. */
static void fill(struct conf_complaint *c, const char *file, unsigned line, const char *format,
                 va_list ap)
{
        (void)snprintf(c->file, sizeof(c->file), "%s", file);
        c->line = line;
        (void)vsnprintf(c->text, sizeof(c->text), format, ap);
}

int complain(struct conf_complaint *ret, const char *file, unsigned line, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        fill(ret, file, line, format, ap);
        va_end(ap);
        return -EINVAL;
}

void conf_warn(struct conf *conf, const char *file, unsigned line, const char *format, ...)
{
        va_list ap;

        if (conf->n_warnings == CONF_WARNINGS_MAX)
                return;
        conf->warnings = must_resize(conf->warnings, conf->n_warnings + 1, sizeof(*conf->warnings));
        va_start(ap, format);
        fill(&conf->warnings[conf->n_warnings++], file, line, format, ap);
        va_end(ap);
}

/* What cannot be seen is written as its number. */
static bool is_hidden(uint32_t code)
{
        return code < ' ' || code == 0x7f || character_is_invisible(code);
}

const char *quoted(const char *value, char ret[static QUOTED_SIZE])
{
        const char *s = value;
        size_t n = strlen(value);
        char *to = ret;

        *to++ = '"';
        while (*s) {
                struct character c = character_read(s, n - (size_t)(s - value));

                if ((size_t)(s - value) + c.n > QUOTED_MAX)
                        break;
                if (is_hidden(c.code) && c.code < 0x80)
                        to += sprintf(to, "\\x%02x", (unsigned)c.code);
                else if (is_hidden(c.code))
                        to += sprintf(to, "<U+%04X>", (unsigned)c.code);
                else
                        to = mempcpy(to, s, c.n);
                s += c.n;
        }
        if (*s)
                to = mempcpy(to, "...", 3);
        *to++ = '"';
        *to = '\0';
        return ret;
}
