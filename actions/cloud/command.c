/* Any other cloud, by an executable that is run for status, claim, release and preflight (docs/integrate/clouds.md). */
#include <sys/wait.h>
#include <unistd.h>

#include "actions/cloud/provider.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/process.h"
#include "system/program.h"

enum { EXIT_THROTTLED = 75, EXIT_REFUSED = 77, EXIT_NOT_RUN = 127, EXIT_SIGNAL = 128 };

struct run {
        char **argv;
        char **environment;
        bool is_done;
        int exit_code;
        json_t *answer; /* the last line that is a JSON object, */
        json_t *words; /* and the last other one */
};

static void run_done(struct run *run)
{
        free(run->argv);
        free(run->environment);
        json_decref(run->answer);
        json_decref(run->words);
}

/* Takes @texts over; they live until the end of the round. */
static char **vector_of(struct cloud *c, json_t *texts)
{
        char **vector = must_alloc(json_array_size(cloud_keep(c, texts)) + 1, sizeof(*vector));

        for (size_t i = 0; i < json_array_size(texts); i++)
                vector[i] = (char *)(uintptr_t)text_at(json_array_get(texts, i), "");
        return vector;
}

static char **arguments_of(struct cloud *c, const char *verb)
{
        json_t *words = json_deep_copy(c->settings.command);

        append(words, json_string(verb));
        return vector_of(c, words);
}

static char **environment_of(struct cloud *c, struct instant deadline)
{
        json_t *list = json_array(), *value;
        const char *name;

        append(list, json_sprintf("FAILOVERD_SERVICE=%s", c->settings.service));
        append(list, json_sprintf("FAILOVERD_NODE=%s", c->settings.node));
        append(list, json_sprintf("FAILOVERD_ADDRESS=%s", c->settings.address));
        append(list, json_sprintf("FAILOVERD_INSTANCE=%s", c->settings.instance));
        append(list, json_sprintf("FAILOVERD_EPOCH=%" PRIu64, c->epoch));
        append(list, json_sprintf("FAILOVERD_VERSION_SEEN=%s", text_at(c->seen, "version")));
        append(list, json_sprintf("FAILOVERD_TIMEOUT_MS=%" PRIu64,
                                  instant_until(deadline, clock_now()) / USEC_PER_MSEC));
        json_object_foreach(c->credentials, name, value) {
                append(list, json_sprintf("%s=%s", name, text_at(value, "")));
        }
        for (char **variable = environ; *variable; variable++)
                append(list, json_string(*variable));
        return vector_of(c, list);
}

/* In a child, which takes all that the program has started with it if the agent is killed. */
static int spawn_and_wait(void *userdata)
{
        const struct run *run = userdata;
        int status = program_call(run->argv, run->environment);

        if (status < 0) {
                (void)dprintf(STDOUT_FILENO, "cannot run %s: %s\n", run->argv[0],
                              strerror(-status));
                return EXIT_NOT_RUN;
        }
        return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL + WTERMSIG(status);
}

static void on_line(const char *line, void *userdata)
{
        struct run *run = userdata;
        json_t *object = line[0] == '{' ? json_loads(line, 0, NULL) : NULL;
        json_t **place = object ? &run->answer : &run->words;

        json_decref(*place);
        *place = object ? object : json_string_nocheck(line);
}

static void on_done(const struct process_result *result, void *userdata)
{
        struct run *run = userdata;

        run->is_done = true;
        run->exit_code = result->exit_code;
}

static int judge(struct cloud *c, const char *verb, const struct run *run)
{
        const char *reason = either(text_at(run->answer, "reason"),
                                    either(text_at(run->words, ""), "no output"));

        c->seen = cloud_keep(c, json_incref(run->answer));
        c->retry_after = number_at(run->answer, "retry_after") * USEC_PER_SEC;
        switch (run->exit_code) {
        case 0:
                return 0;
        case EXIT_THROTTLED:
                return cloud_say(c, -EBUSY, "%s: throttled: %s", verb, reason);
        case EXIT_REFUSED:
        case EXIT_NOT_RUN:
                return cloud_say(c, -EACCES, "%s: refused: %s", verb, reason);
        default:
                return cloud_say(c, -EAGAIN, "%s: failed with status %d: %s", verb, run->exit_code,
                                 reason);
        }
}

static int execute(struct cloud *c, const char *verb, bool writes)
{
        struct instant limit = instant_after(clock_now(), c->settings.timeout);
        _cleanup_(run_done) struct run run = {
                .argv = arguments_of(c, verb),
                .environment = environment_of(c, instant_earlier(limit, cloud_deadline(c)))
        };
        const struct process_options options = { .function = spawn_and_wait,
                                                 .arg = &run,
                                                 .timeout = USEC_INFINITY,
                                                 .on_line = on_line,
                                                 .on_done = on_done,
                                                 .userdata = &run };
        struct process *process;
        int r = cloud_check(c, writes);

        if (r < 0)
                return r;
        c->n_calls++;
        r = process_start(c->base, &options, &process);
        if (r < 0)
                return cloud_say(c, -EAGAIN, "%s: cannot start a process: %s", verb, strerror(-r));
        while (r == 0 && !run.is_done && !instant_reached(limit, clock_now())) {
                cloud_turn(c, instant_earlier(limit, cloud_deadline(c)));
                r = cloud_check(c, false);
        }
        if (!run.is_done)
                process_cancel(process);
        if (r < 0)
                return r;
        return run.is_done ? judge(c, verb, &run)
                           : cloud_say(c, -EAGAIN, "%s: no answer within the timeout", verb);
}

static int look(struct cloud *c)
{
        TRY(execute(c, "status", false));
        if (is_at(c->seen, "state", "held"))
                return HELD;
        if (is_at(c->seen, "state", "not held"))
                return cloud_say(c, NOT_HELD, "%s",
                                 either(text_at(c->seen, "reason"), "it is not here"));
        if (is_at(c->seen, "state", "unknown"))
                return cloud_say(
                        c, -EAGAIN, "%s",
                        either(text_at(c->seen, "reason"), "the command reports \"unknown\""));
        return provider_misses(
                c, "JSON line whose \"state\" is \"held\", \"not held\" or \"unknown\"");
}

static int claim(struct cloud *c)
{
        return execute(c, "claim", true);
}

static int release(struct cloud *c)
{
        return execute(c, "release", true);
}

/* A script that does not know the argument may fail, succeed, or even take it for "claim". */
static int prove(struct cloud *c)
{
        if (c->is_proving && !json_is_true(at(c->seen, "preflight")))
                return -EOPNOTSUPP;
        TRY(execute(c, "preflight", false));
        return cloud_say(
                c, 0, "%s",
                either(text_at(c->seen, "reason"), "the command's preflight check passed"));
}

const struct provider provider_command = {
        .name = "command",
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
