/* The options go to standard input, so that no secret is on a command line. */
#include "actions/fence/fence.h"

#include <stdio.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "system/program.h"

static void complain(const struct program *p, int r)
{
        fprintf(stderr, "%s: %s\n", p->path, strerror(-r));
}

int agent_run(const char *path, const struct buffer *options, const char *action,
              struct agent_run *ret)
{
        const char *argv[] = { path, NULL };
        const struct program p = { .path = path, .argv = argv, .complain = complain };
        _cleanup_(buffer_done) struct buffer input = { 0 };
        int status;

        *ret = (struct agent_run){ 0 };
        /* An agent takes the last of two equal names, and reboots if it finds no action. */
        buffer_put(&input, options->bytes, options->n);
        buffer_put_text(&input, "action=");
        buffer_put_text(&input, action);
        buffer_put_u8(&input, '\n');
        status = program_run(&p, &(struct program_io){ .input = input.bytes,
                                                       .n_input = input.n,
                                                       .output = &ret->output,
                                                       .errors = &ret->errors });
        if (status < 0)
                return status;
        ret->status = status;
        return 0;
}

void agent_run_done(struct agent_run *run)
{
        buffer_done(&run->output);
        buffer_done(&run->errors);
}
