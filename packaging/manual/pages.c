/* The tables as they stand in the manual pages: a tagged paragraph for each row. */
#include <string.h>

#include "conf/reference.h"
#include "daemon/arguments.h"
#include "daemon/failoverctl/ctl.h"
#include "packaging/manual/manual.h"

static void write_line(FILE *file, const char *markdown)
{
        troff_text(file, markdown);
        fputc('\n', file);
}

static void write_option(FILE *file, char letter, const char *name, const char *value,
                         const char *meaning)
{
        char usage[128];

        (void)snprintf(usage, sizeof(usage), "--%s%s%s", name, value ? " " : "",
                       value ? value : "");
        fputs(".TP\n", file);
        if (letter)
                fprintf(file, "\\fB\\-%c\\fR, ", letter);
        troff_usage(file, usage);
        fputc('\n', file);
        write_line(file, meaning);
}

void manual_daemon_options(FILE *file)
{
        const struct arguments_option *o;

        for (size_t i = 0; (o = arguments_option_at(i)); i++)
                write_option(file, o->letter, o->name, o->value, o->meaning);
}

/* Those with a bit of @command_options, or with 0 those of all commands. */
static void write_ctl_options(FILE *file, uint64_t command_options)
{
        const struct ctl_option_row *o;

        for (size_t i = 0; (o = ctl_option_at(i)); i++) {
                if (o->meaning &&
                    (command_options ? o->command_option & command_options : !o->command_option))
                        write_option(file, o->letter, o->name, o->value, o->meaning);
        }
}

void manual_ctl_options(FILE *file)
{
        write_ctl_options(file, 0);
}

/* Lines that begin with the command or a blank are a list of its forms, and stay lines. */
static void write_details(FILE *file, const struct ctl_command *command)
{
        char text[1024], *rest = text;
        size_t n_name = strlen(command->name);
        bool was_form = false;

        (void)snprintf(text, sizeof(text), "%s", command->details);
        fputs(".IP\n", file);
        for (char *line = strsep(&rest, "\n"); line; line = strsep(&rest, "\n")) {
                bool is_form = *line == ' ' ||
                               (strncmp(line, command->name, n_name) == 0 && line[n_name] == ' ');

                if (is_form || was_form)
                        fputs(".br\n", file);
                write_line(file, line + strspn(line, " "));
                was_form = is_form;
        }
}

void manual_ctl_commands(FILE *file)
{
        const struct ctl_command *command;

        for (size_t i = 0; (command = ctl_command_at(i)); i++) {
                fputs(".TP\n", file);
                troff_usage(file, command->name);
                if (*command->arguments) {
                        fputc(' ', file);
                        troff_usage(file, command->arguments);
                }
                fputc('\n', file);
                write_line(file, command->meaning);
                if (command->details)
                        write_details(file, command);
                if (command->options) {
                        fputs(".RS\n", file);
                        write_ctl_options(file, command->options);
                        fputs(".RE\n", file);
                }
        }
}

static void write_conf_option(FILE *file, const struct conf_option *o)
{
        char value[REFERENCE_SIZE], standard[REFERENCE_SIZE];

        reference_value(o, value);
        reference_default(o, standard);
        fprintf(file, ".TP\n\\fB%s\\fR = \\fI", o->key);
        troff_text(file, value);
        fputs("\\fR\n", file);
        write_line(file, o->meaning);
        fputs(o->computed || o->defaults[0] ? ".br\nDefault: " : ".br\nIt ", file);
        troff_text(file, standard);
        fprintf(file, ". Change: %s.\n", conf_effects[o->effect]);
}

void manual_conf_options(FILE *file)
{
        for (size_t i = 0; i < conf_n_sections; i++) {
                const struct conf_section *section = &conf_sections[i];

                fprintf(file, ".SS %s%s\n", section->name,
                        section->is_titled ? " \\(dqNAME\\(dq" : "");
                if (section->parent)
                        fprintf(file, "Inside a %s block.\n", section->parent);
                write_line(file, section->meaning);
                for (const struct conf_option *o = NULL; (o = conf_option_next(section, o));)
                        write_conf_option(file, o);
        }
}
