/* What is known of the agents is from their sources, in fence-agents 4.12 and, for Nutanix, later. */
#include "actions/fence/fence.h"

#include <string.h>
#include <strings.h>

#include "election/base/cleanup.h"
#include "election/base/words.h"

static bool is_named(const char *path, const char *name)
{
        const char *slash = strrchr(path, '/');

        return strcmp(slash ? slash + 1 : path, name) == 0;
}

bool suspension_passes_for_off(const char *path)
{
        static const char *const agents[] = {
                /* These turn the hypervisor's "suspended" or "paused" into "off". */
                "fence_nutanix_ahv",
                "fence_skalar",
                "fence_vmware",
                "fence_vmware_rest",
                "fence_vmware_soap",
                "fence_vmware_vcloud",
                /* These ask only whether it runs, and a machine that is saved to disk does not. */
                "fence_pve",
                "fence_vbox",
                "fence_virsh",
        };

        for (size_t i = 0; i < sizeof(agents) / sizeof(agents[0]); i++)
                if (is_named(path, agents[i]))
                        return true;
        return false;
}

/* The agents' common library prints "Success: Already OFF" if it has sent no command. */
bool suspension_was_switched_off(const struct agent_run *run)
{
        return strstr((const char *)run->output.bytes,
                      WORDS_OF(fence_agent, "Success: Powered OFF")) != NULL;
}

/* NULL unless the options name exactly one machine. */
static const char *machine_of(const struct options *options)
{
        const char *machine = NULL;

        for (const struct option *o = options->list; o < options->list + options->n; o++) {
                if (strcmp(o->name, "plug") != 0 && strcmp(o->name, "port") != 0)
                        continue;
                if (machine || o->value[strcspn(o->value, ",\"")] != '\0')
                        return NULL;
                machine = o->value;
        }
        return machine;
}

/* Each line of @list is "NAME,ALIAS". The agent drops blanks at the end of an option. */
static bool is_listed(const char *list, const char *machine)
{
        size_t n = strlen(machine);

        while (n > 0 && (machine[n - 1] == ' ' || machine[n - 1] == '\t'))
                n--;
        for (const char *line = list; *line; line += *line == '\n') {
                if (strncasecmp(line, machine, n) == 0 && line[n] == ',')
                        return true;
                line += strcspn(line, "\n");
        }
        return false;
}

/* A vCenter that ignores the filter lists all machines, which errs on the safe side. */
bool suspension_is_ruled_out(const char *path, const struct options *options)
{
        _cleanup_(agent_run_done) struct agent_run run = { 0 };
        _cleanup_(buffer_done) struct buffer lines = { 0 };
        const char *machine = machine_of(options);

        if (!is_named(path, "fence_vmware_rest") || !machine)
                return false;
        options_print(options, &lines);
        buffer_put_text(&lines, "filter=filter.power_states=SUSPENDED\nseparator=,\n");
        return agent_run(path, &lines, "list", &run) == 0 && run.status == 0 &&
               !is_listed((const char *)run.output.bytes, machine);
}
