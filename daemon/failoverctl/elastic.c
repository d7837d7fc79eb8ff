/* Elastic addresses in what status and why-not print. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"

static void print_node(const json_t *node)
{
        const json_t *e = json_object_get(node, "elastic_ip");

        if (e)
                printf("  elastic IP on %s: %s%s%s\n", ctl_string(node, "node"),
                       ctl_string(e, "state"), ctl_has(e, "reason") ? ": " : "",
                       ctl_string(e, "reason"));
}

void ctl_print_elastic(const json_t *nodes, const char *name)
{
        const json_t *node;
        size_t i;

        json_array_foreach(nodes, i, node)
                if (!name || strcmp(name, ctl_string(node, "node")) == 0)
                        print_node(node);
}

json_t *ctl_elastic_problem(const json_t *service, const json_t *node)
{
        const json_t *e = json_object_get(node, "elastic_ip");
        const char *name = ctl_string(node, "node"), *of = ctl_string(service, "name");
        const char *state = ctl_string(e, "state"), *reason = ctl_string(e, "reason");

        if (!e || strcmp(state, "held") == 0)
                return NULL;
        if (strcmp(state, "unknown") == 0)
                return json_sprintf("%s cannot tell where the elastic IP of service %s is: %s",
                                    name, of, reason);
        if (strcmp(name, ctl_string(service, "holder")) == 0)
                return json_sprintf("%s is the master of service %s, but lacks its elastic IP: %s",
                                    name, of, reason);
        if (ctl_bool(e, "stuck"))
                return json_sprintf(
                        "%s could not get the elastic IP when it was master; run \"failoverctl preflight %s\" there",
                        name, of);
        return NULL;
}
