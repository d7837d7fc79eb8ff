/* --help, which is made from the tables of commands and options. */
#include "daemon/failoverctl/ctl.h"

enum { OPTION_COLUMN = 28 };

/* The options that have a bit of @command_options, or with 0 those of all commands. */
static void print_options(FILE *file, uint64_t command_options)
{
        const struct ctl_option_row *o;

        for (size_t i = 0; (o = ctl_option_at(i)); i++) {
                int n;

                if (!o->meaning ||
                    (command_options ? !(o->command_option & command_options) : o->command_option))
                        continue;
                n = o->letter ? fprintf(file, "  -%c, ", o->letter) : fprintf(file, "%6s", "");
                n += fprintf(file, o->value ? "--%s %s" : "--%s", o->name, o->value);
                fprintf(file, "%*s%s\n", n < OPTION_COLUMN ? OPTION_COLUMN - n : 1, "", o->meaning);
        }
}

void ctl_print_help(FILE *file)
{
        const struct ctl_command *c;

        fputs("usage: failoverctl [OPTION]... COMMAND [ARGUMENT]...\n\nCommands:\n", file);
        for (size_t i = 0; (c = ctl_command_at(i)); i++)
                fprintf(file, "  %-13s %-27s %s\n", c->name, c->arguments, c->meaning);
        fputs("\nOptions:\n", file);
        print_options(file, 0);
        fputs("\n"
              "Exit status: 0 yes or done, 1 no, 2 wrong usage, 3 unknown or no quorum,\n"
              "4 refused for safety, 5 timed out.\n",
              file);
}

void ctl_print_command_help(FILE *file, const struct ctl_command *command)
{
        fprintf(file, "usage: failoverctl [OPTION]... %s %s\n\n%s.\n", command->name,
                command->arguments, command->meaning);
        if (command->details)
                fprintf(file, "\n%s\n", command->details);
        if (command->options) {
                fputs("\nOptions of this command:\n", file);
                print_options(file, command->options);
        }
        fputs("\n\"failoverctl --help\" lists the options that every command takes.\n", file);
}
