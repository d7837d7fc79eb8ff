/* Elastic addresses in what status and why-not print. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"

static void print_node(const json_t *node)
{
        const json_t *e = json_object_get(node, "elastic_ip");

        if (e)
                printf("  elastic IP on %s: %s%s%s\n", text_at(node, "node"), text_at(e, "state"),
                       has_value(e, "reason") ? ": " : "", text_at(e, "reason"));
}

void ctl_print_elastic(const json_t *nodes, const char *name)
{
        const json_t *node;
        size_t i;

        json_array_foreach(nodes, i, node)
                if (!name || strcmp(name, text_at(node, "node")) == 0)
                        print_node(node);
}
