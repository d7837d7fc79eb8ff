/* What the tests before the first change tell the operator. */
#include <stdarg.h>

#include "daemon/failoverctl/setup/internal.h"
#include "election/base/words.h"

enum { TEXT_SIZE = 1024 };

void setup_note(const struct setup *s, bool is_good, const char *format, ...)
{
        FILE *file = s->c->options.json ? stderr : stdout;
        char text[TEXT_SIZE];
        va_list args;

        va_start(args, format);
        words_vprint(text, sizeof(text), format, args);
        va_end(args);
        ctl_print_colored(s->c, file, is_good ? CTL_GREEN : CTL_YELLOW, "%-4s",
                          is_good ? "ok" : "warn");
        fprintf(file, "  %s\n", text);
        (void)fflush(file); /* the next test may take a while */
}

enum ctl_exit setup_object(const struct setup *s, const char *format, ...)
{
        char text[TEXT_SIZE];
        va_list args;

        va_start(args, format);
        words_vprint(text, sizeof(text), format, args);
        va_end(args);
        if (!s->c->options.force)
                return ctl_fail(s->c, CTL_REFUSED, "refused: %s (--force goes on anyway)", text);
        setup_note(s, false, "%s", text);
        return CTL_YES;
}
