/* The command line of failoverd: a table of options, from which parser, help and manual page are made. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct arguments {
        const char *config;
        const char *join; /* a token, or NULL */
        const char *restore; /* a backup, or NULL */
        const char *issue; /* the name of a client, or NULL */
        const char *days; /* of its certificate, or NULL */
        const char *output; /* "json", or NULL */
        bool if_needed;
        bool inits_ca;
        bool replaces_ca;
        bool removes_gates;
        bool finds_gates;
        bool is_engine;
        bool wants_version;
        bool wants_help;
};

struct arguments_option {
        const char *name;
        char letter; /* 0: none */
        const char *value; /* as the help names it; NULL: a flag */
        size_t field; /* of struct arguments: a string, or of a flag a bool */
        const char *meaning; /* in lines of the help */
};

/* How many things are asked for that are done in place of running the service. */
int arguments_count_tasks(const struct arguments *a);

/* The table, one after the other from @i = 0; NULL behind the last. */
const struct arguments_option *arguments_option_at(size_t i);

/*
 * Reads the command line into @ret, whose strings are borrowed from it. Returns -1 to go on, or the exit
 * status, when everything is said.
 */
int arguments_parse(int argc, char **argv, struct arguments *ret);
