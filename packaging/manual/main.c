/* Copies a template from standard input to standard output and puts the tables into it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/version.h"
#include "packaging/manual/manual.h"

static void version(FILE *file)
{
        fputs(failoverd_version, file);
}

static const struct {
        const char *name;
        void (*write)(FILE *file);
} places[] = {
        { "version", version },
        { "daemon-options", manual_daemon_options },
        { "ctl-options", manual_ctl_options },
        { "ctl-commands", manual_ctl_commands },
        { "conf-options", manual_conf_options },
        { "tables", manual_tables },
        { "complete-daemon-options", completion_daemon_options },
        { "complete-daemon-values", completion_daemon_values },
        { "complete-ctl-options", completion_ctl_options },
        { "complete-ctl-arguments", completion_ctl_arguments },
        { "complete-ctl-names", completion_ctl_names },
        { "complete-ctl-values", completion_ctl_values },
};

/* Writes what stands for "@name@" at @s, and returns what is behind it, or NULL if this is no such name. */
static const char *fill_place(const char *s)
{
        size_t n = strspn(s + 1, "abcdefghijklmnopqrstuvwxyz-");

        if (n == 0 || s[1 + n] != '@')
                return NULL;
        for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
                if (strlen(places[i].name) == n && memcmp(places[i].name, s + 1, n) == 0) {
                        places[i].write(stdout);
                        return s + n + 2;
                }
        }
        fprintf(stderr, "there is no %.*s\n", (int)n + 2, s);
        exit(EXIT_FAILURE);
}

int main(void)
{
        char *line = NULL;
        size_t size = 0;

        while (getline(&line, &size, stdin) >= 0) {
                for (const char *s = line; *s;) {
                        const char *behind = *s == '@' ? fill_place(s) : NULL;

                        if (behind)
                                s = behind;
                        else
                                putchar(*s++);
                }
        }
        free(line);
        return ferror(stdin) || fflush(stdout) != 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
