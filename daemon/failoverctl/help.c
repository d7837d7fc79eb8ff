/* --help, which is made from the tables of commands and options. */
#include <ctype.h>
#include <string.h>

#include "daemon/failoverctl/ctl.h"

enum { WIDTH = 80, COMMAND_COLUMN = 17, TERM_COLUMN = 23, OPTION_COLUMN = 30 };

/*
 * Prints the first line of @text, wrapped, from the column @indent on. The cursor is at @column.
 * Returns the next line.
 */
static const char *print_wrapped(FILE *file, int column, const char *text, int indent)
{
        bool is_crowded = column > 0 && column + 2 > indent;

        while (*text && *text != '\n') {
                int n = (int)strcspn(text, " \n");

                if (is_crowded || column + 1 + n > WIDTH) {
                        fputc('\n', file);
                        column = 0;
                        is_crowded = false;
                }
                column += fprintf(file, "%*s%.*s", column > indent ? 1 : indent - column, "", n,
                                  text);
                text += n + (text[n] == ' ');
        }
        fputc('\n', file);
        return text + (*text == '\n');
}

/* The options that have a bit of @command_options, or with 0 those of all commands. */
static void print_options(FILE *file, uint64_t command_options)
{
        const struct ctl_option_row *o;

        fputs("\nOptions:\n", file);
        for (size_t i = 0; (o = ctl_option_at(i)); i++) {
                int n;

                if (!o->meaning ||
                    (command_options ? !(o->command_option & command_options) : o->command_option))
                        continue;
                n = o->letter ? fprintf(file, "  -%c, ", o->letter) : fprintf(file, "%6s", "");
                n += fprintf(file, o->value ? "--%s %s" : "--%s", o->name, o->value);
                print_wrapped(file, n, o->meaning, OPTION_COLUMN);
        }
}

static void print_chapter(FILE *file, const struct ctl_chapter *h)
{
        fprintf(file, "\n%s:\n", h->title);
        for (const struct ctl_command *c = h->commands; c < h->commands + h->n_commands; c++)
                print_wrapped(file, fprintf(file, "  %s", c->name), c->meaning,
                              h->group ? TERM_COLUMN : COMMAND_COLUMN);
}

static void print_overview(FILE *file)
{
        const struct ctl_chapter *h = ctl_chapters;

        fputs("usage: failoverctl [OPTION]... COMMAND [ARGUMENT]...\n", file);
        for (; !h->group; h++)
                print_chapter(file, h);
        fputs("\nGroups of commands:\n", file);
        for (; h->title; h++)
                fprintf(file, "  %-*s%c%s\n", COMMAND_COLUMN - 2, h->group, tolower(*h->title),
                        h->title + 1);
        fputs("\nHelp:\n"
              "  help           explain a command or a group, as in \"failoverctl help kv\"\n"
              "  version        print the version\n",
              file);
        print_options(file, 0);
        fputs("\n"
              "If there is only one service, SERVICE can be left out.\n"
              "Exit status: 0 yes or done, 1 no, 2 wrong usage, 3 unknown or no quorum,\n"
              "4 refused for safety, 5 timed out.\n",
              file);
}

void ctl_print_help(FILE *file, const struct ctl_chapter *group)
{
        const struct ctl_command *own;

        if (!group) {
                print_overview(file);
                return;
        }
        own = ctl_command_find(group, group->group);
        if (own)
                ctl_print_command_help(file, own);
        else
                fprintf(file, "usage: failoverctl %s COMMAND [ARGUMENT]...\n", group->group);
        print_chapter(file, group);
        fprintf(file, "\n\"failoverctl help %s COMMAND\" explains one of them.\n", group->group);
}

static void print_details(FILE *file, const char *text)
{
        for (bool was_term = false; text && *text;) {
                int n = (int)strcspn(text, "\t\n");
                bool is_term = text[n] == '\t';

                if (!is_term || !was_term)
                        fputc('\n', file);
                if (is_term)
                        text = print_wrapped(file, fprintf(file, "  %.*s", n, text), text + n + 1,
                                             TERM_COLUMN);
                else
                        text = print_wrapped(file, 0, text, 0);
                was_term = is_term;
        }
}

void ctl_print_command_help(FILE *file, const struct ctl_command *command)
{
        fprintf(file, "usage: failoverctl %s%s%s\n\n%c%s.\n", command->name,
                *command->arguments ? " " : "", command->arguments, toupper(*command->meaning),
                command->meaning + 1);
        print_details(file, command->details);
        if (command->options)
                print_options(file, command->options);
        fprintf(file, "\nExample:\n  failoverctl %s\n", command->example);
        fputs("\n\"failoverctl help\" lists the options that every command takes.\n", file);
}
