/*
 * The options for a fence agent, as failoverd-fence reads them: NAME=VALUE lines, an empty line, and
 * the lines of the secrets file.
 */
#pragma once

#include <stdbool.h>

#include "election/base/buffer.h"

enum { WHY_SIZE = 256 };

struct option {
        const char *name, *value;
        bool is_secret;
        bool is_known; /* to the agent */
};

/* Zero-initialize. */
struct options {
        struct option *list;
        size_t n, n_max;
};

/* Cuts @text into @ret. False if it is malformed; @ret_why never repeats a line. */
bool options_parse(char *text, struct options *ret, char ret_why[static WHY_SIZE]);
void options_done(struct options *o);

/* As the agent reads them. */
void options_print(const struct options *o, struct buffer *ret);

/*
 * Whether the agent with the XML @metadata knows all of @o, accepts their values, and can power a
 * machine off. An agent only warns of an unknown name, and might then switch the wrong machine.
 */
bool options_fit(struct options *o, const char *metadata, char ret_why[static WHY_SIZE]);

/* The line of an agent's @errors that best says what failed, without any secret of @o. */
void options_explain(const struct options *o, const char *errors, char ret[static WHY_SIZE]);
