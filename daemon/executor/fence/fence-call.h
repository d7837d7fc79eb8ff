/* How failoverd-fence is called, and what its end means: for the executor and for preflight. */
#pragma once

#include "conf/conf.h"
#include "election/base/buffer.h"

enum {
        FENCE_TEXT_SIZE = 320,
        FENCE_STATUS_OFF = 2, /* the machine was found off; with output: or suspended */
};

/* Whether this node would use @f: it can be a master, and never powers itself off. */
bool fence_is_usable_here(const struct conf *conf, const struct conf_fence *f);

/*
 * Appends the program's standard input, with the content of secrets_file, to @ret. False if that file
 * is unusable; @ret_why says what to do.
 */
bool fence_call_input(const struct conf_fence *f, struct buffer *ret,
                      char ret_why[static FENCE_TEXT_SIZE]);
