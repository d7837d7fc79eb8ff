/* The tables as the completion needs them: elements of associative arrays of bash, and lists of words. */
#include <stdbool.h>
#include <string.h>

#include "daemon/arguments.h"
#include "daemon/failoverctl/ctl.h"
#include "packaging/manual/manual.h"

void completion_daemon_options(FILE *file)
{
        const struct arguments_option *o;

        for (size_t i = 0; (o = arguments_option_at(i)); i++)
                fprintf(file, "%s--%s", i > 0 ? " " : "", o->name);
}

static void write_ctl_options(FILE *file, const char *command, uint64_t command_options)
{
        const struct ctl_option_row *o;

        fprintf(file, "                [%s]=\"", command);
        for (size_t i = 0; (o = ctl_option_at(i)); i++) {
                if (o->meaning &&
                    (command_options ? o->command_option & command_options : !o->command_option))
                        fprintf(file, "--%s ", o->name);
        }
        fputs("\"\n", file);
}

/* "-" stands for all commands. */
void completion_ctl_options(FILE *file)
{
        const struct ctl_command *command;

        write_ctl_options(file, "-", 0);
        for (size_t i = 0; (command = ctl_command_at(i)); i++) {
                if (command->options)
                        write_ctl_options(file, ctl_command_word(command), command->options);
        }
}

static void write_value(FILE *file, char letter, const char *name, const char *value)
{
        if (letter && value)
                fprintf(file, "[-%c]=\"%s\" ", letter, value);
        if (value)
                fprintf(file, "[--%s]=\"%s\" ", name, value);
}

void completion_daemon_values(FILE *file)
{
        const struct arguments_option *o;

        for (size_t i = 0; (o = arguments_option_at(i)); i++)
                write_value(file, o->letter, o->name, o->value);
}

void completion_ctl_values(FILE *file)
{
        const struct ctl_option_row *o;

        for (size_t i = 0; (o = ctl_option_at(i)); i++)
                write_value(file, o->letter, o->name, o->value);
}

/* Whether a value follows "--name", at which @word begins. */
static bool takes_value(const char *word)
{
        size_t n = strcspn(word + 2, "|");
        const struct ctl_option_row *o;

        for (size_t i = 0; (o = ctl_option_at(i)); i++) {
                if (strlen(o->name) == n && memcmp(o->name, word + 2, n) == 0)
                        return o->value != NULL;
        }
        return false;
}

/* "SERVICE [--to NODE]" without what belongs to options. */
static void write_arguments(FILE *file, const char *usage)
{
        char text[256], *rest = text;
        bool is_value = false;

        (void)snprintf(text, sizeof(text), "%s", usage);
        for (char *word = strtok_r(text, " []", &rest); word; word = strtok_r(NULL, " []", &rest)) {
                bool is_option = strncmp(word, "--", 2) == 0;

                if (!is_option && !is_value)
                        fprintf(file, "%s ", word);
                is_value = is_option && takes_value(word);
        }
}

void completion_ctl_arguments(FILE *file)
{
        const struct ctl_command *command;

        for (size_t i = 0; (command = ctl_command_at(i)); i++) {
                fprintf(file, "                [%s]=\"", ctl_command_word(command));
                if (command->arguments_max > 0)
                        write_arguments(file, command->arguments);
                fputs("\"\n", file);
        }
}

/* Each name without a group, and "GROUP:WORD" for the others. */
void completion_ctl_names(FILE *file)
{
        const struct ctl_command *command;

        for (size_t i = 0; (command = ctl_command_at(i)); i++) {
                for (const char *s = command->name; *s; s++)
                        fputc(*s == ' ' ? ':' : *s, file);
                fputc(' ', file);
        }
}
