/* The agent's lines for the journal, which the executor writes, and for people who wait for a step. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "election/base/charset.h"
#include "election/base/memory.h"
#include "election/base/words.h"

#define SILENCE (3 * USEC_PER_SEC) /* after this, the agent repeats a silent step's phase */

static void send_line(struct agent *a, const char *level, const char *text)
{
        (void)link_send(a->link,
                        json_pack("{s:s, s:s, s:s}", "type", "log", "level", level, "text", text));
}

static void note_progress(struct progress_line *p, const char *level, const char *text)
{
        if (strcmp(level, "progress") == 0) {
                words_print(p->text, sizeof(p->text), "%s", text);
                p->figure_at = clock_now();
        } else if (strcmp(level, "info") == 0) {
                words_print(p->phase, sizeof(p->phase), "%s", text);
                p->phase_began = clock_now();
        }
}

void agent_tell_phase(struct agent *a)
{
        struct progress_line *p = &a->progress;
        struct instant now = clock_now();
        char text[TEXT_SIZE];

        if (!a->step || !a->step->worker || !step_specs[a->step->type].needs_primary ||
            p->phase[0] == '\0' ||
            instant_until(now, instant_later(p->phase_began, p->figure_at)) < SILENCE)
                return;
        words_print(text, sizeof(text), "%s (%llu s so far)", p->phase,
                    (unsigned long long)(instant_until(now, p->phase_began) / USEC_PER_SEC));
        if (strcmp(text, p->text) != 0)
                send_line(a, "progress", text);
        memcpy(p->text, text, sizeof(text));
}

void agent_log(struct agent *a, const char *level, const char *format, ...)
{
        char text[TEXT_SIZE * 2];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        charset_make_plain(text);
        if (a->step)
                note_progress(&a->progress, level, text);
        send_line(a, level, text);
}

void agent_warn(struct agent *a, char warning[static TEXT_SIZE], const char *now)
{
        if (now[0] != '\0' && a->closing.active)
                return; /* our own shutdown has cut the task's connection */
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
