/* The agent's lines for the journal, which the executor writes. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "election/base/charset.h"
#include "election/base/memory.h"

void agent_log(struct agent *a, const char *level, const char *format, ...)
{
        char text[TEXT_SIZE * 2];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        charset_make_plain(text);
        (void)link_send(a->link,
                        json_pack("{s:s, s:s, s:s}", "type", "log", "level", level, "text", text));
}

void agent_warn(struct agent *a, char warning[static TEXT_SIZE], const char *now)
{
        if (now[0] != '\0' && warning[0] == '\0')
                agent_log(a, "warning", "%s", now);
        snprintf(warning, TEXT_SIZE, "%s", now);
}

void memory_end(size_t size)
{
        (void)dprintf(STDERR_FILENO, "%s: out of memory: %zu bytes were refused\n",
                      program_invocation_short_name, size);
        _exit(MEMORY_EXIT_STATUS);
}
