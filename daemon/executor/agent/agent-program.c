/* The programs of the agents: ours have their names from the blocks of the configuration, others are a command. */
#include "daemon/executor/agent/agent-program.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "election/base/try.h"

/* From "/usr" on, if our own program is in "/usr/sbin". */
#define BESIDE "/libexec/failoverd"

size_t agent_program_split(const char *command, struct agent_program *ret)
{
        char *rest = NULL;
        size_t n = 0;

        (void)snprintf(ret->text, sizeof(ret->text), "%s", command); /* fits */
        for (char *word = strtok_r(ret->text, " \t", &rest); word;
             word = strtok_r(NULL, " \t", &rest)) {
                assert(n < CONF_WORDS_MAX);
                ret->argv[n++] = word;
        }
        ret->argv[n] = NULL;
        ret->path = ret->argv[0];
        return n;
}

/*
 * "/usr/sbin/failoverd" has its agents in "/usr/libexec/failoverd", also when another program was installed in
 * its place meanwhile, which only adds a word to its name.
 */
int agent_program_directory(const struct conf_node *node, char ret[static CONF_VALUE_MAX])
{
        ssize_t n;

        if (node->libexec_dir[0]) {
                (void)snprintf(ret, CONF_VALUE_MAX, "%s", node->libexec_dir); /* fits */
                return 0;
        }
        n = readlink("/proc/self/exe", ret, CONF_VALUE_MAX - 1);
        if (n < 0)
                return -errno;
        ret[n] = '\0';
        for (unsigned i = 0; i < 2; i++) {
                char *slash = strrchr(ret, '/');

                if (slash)
                        *slash = '\0';
        }
        if (strlen(ret) + sizeof(BESIDE) > CONF_VALUE_MAX)
                return -ENAMETOOLONG;
        memcpy(ret + strlen(ret), BESIDE, sizeof(BESIDE));
        return 0;
}

int agent_program_find(const struct conf_node *node, const struct conf_database *database,
                       struct agent_program *ret)
{
        int r;

        if (!conf_database_is_ours(database))
                return agent_program_split(database->command, ret) > 0 ? 0 : -ENOENT;
        r = agent_program_find_own(
                node, database->observed_by ? database->observed_by : database->kind, ret);
        ret->argv[1] = database->observed_by ? "observe" : NULL;
        ret->argv[2] = NULL;
        return r;
}

int agent_program_find_own(const struct conf_node *node, const char *kind,
                           struct agent_program *ret)
{
        char directory[CONF_VALUE_MAX];

        TRY(agent_program_directory(node, directory));
        (void)snprintf(ret->text, sizeof(ret->text), "%s/failoverd-%s", directory, kind); /* fits */
        ret->path = ret->text;
        ret->argv[0] = strrchr(ret->text, '/') + 1;
        ret->argv[1] = NULL;
        return 0;
}
