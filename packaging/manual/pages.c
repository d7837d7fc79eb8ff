/* The tables as they stand in the manual pages: a tagged paragraph for each row. */
#include <string.h>

#include "conf/reference.h"
#include "daemon/arguments.h"
#include "daemon/failoverctl/ctl.h"
#include "election/base/memory.h"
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

static void write_details(FILE *file, const char *details)
{
        _cleanup_(freep) char *text = must_copy(details, strlen(details));

        for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
                bool is_term = strchr(line, '\t') != NULL;

                fputs(is_term ? ".TP\n" : ".PP\n", file);
                if (is_term) {
                        troff_usage(file, strsep(&line, "\t"));
                        fputc('\n', file);
                }
                write_line(file, line);
        }
}

static void write_command(FILE *file, const struct ctl_command *command)
{
        fputs(".TP\n", file);
        troff_usage(file, command->name);
        if (*command->arguments) {
                fputc(' ', file);
                troff_usage(file, command->arguments);
        }
        fputc('\n', file);
        write_line(file, command->meaning);
        fputs(".RS\n", file);
        if (command->details)
                write_details(file, command->details);
        if (command->options)
                write_ctl_options(file, command->options);
        fputs(".PP\nExample:\n.EX\nfailoverctl ", file);
        write_line(file, command->example);
        fputs(".EE\n.RE\n", file);
}

void manual_ctl_commands(FILE *file)
{
        for (const struct ctl_chapter *h = ctl_chapters; h->title; h++) {
                fprintf(file, ".SS %s\n", h->title);
                for (size_t i = 0; i < h->n_commands; i++)
                        write_command(file, &h->commands[i]);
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
