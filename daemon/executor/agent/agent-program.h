/* Which program is the agent of a database, and with which arguments. */
#pragma once

#include "conf/conf.h"

struct agent_program {
        const char *path;
        const char *argv[CONF_WORDS_MAX + 1]; /* as execv() wants it */
        char text[2 * CONF_VALUE_MAX]; /* all of the above */
};

/* Where the agents are installed: libexec_dir, or below the running program's prefix. */
int agent_program_directory(const struct conf_node *node, char ret[static CONF_VALUE_MAX]);

/*
 * The command of @database; without one failoverd-KIND, from where the agents are installed. Returns 0 or a negative
 * errno. @ret refers to itself: it cannot be copied.
 */
int agent_program_find(const struct conf_node *node, const struct conf_database *database,
                       struct agent_program *ret);

/* The same for failoverd-@kind. */
int agent_program_find_own(const struct conf_node *node, const char *kind,
                           struct agent_program *ret);

/*
 * Only the words of @command, a value of the configuration: they are separated by blanks, without any quoting, as in all
 * commands that no shell runs. Returns how many there are.
 */
size_t agent_program_split(const char *command, struct agent_program *ret);
