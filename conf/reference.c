/* The words in docs/reference/configuration.md and in the manual page. */
#include "conf/reference.h"

#include <string.h>

void reference_value(const struct conf_option *o, char ret[static REFERENCE_SIZE])
{
        const char *noun = strchr(o->type->noun, ' ') + 1; /* past the article */
        char range[RANGE_SIZE];

        if (o->type->list_max > 0 && o->type->parse)
                (void)snprintf(ret, REFERENCE_SIZE, "%s, or a list", noun);
        else if (o->type->words || o->type == &type_bool)
                (void)snprintf(ret, REFERENCE_SIZE, "%s", o->type->accepted);
        else if (o->max > 0)
                (void)snprintf(ret, REFERENCE_SIZE, "%s %s", noun,
                               print_range(o, range, sizeof(range)));
        else
                (void)snprintf(ret, REFERENCE_SIZE, "%s", noun);
}

void reference_default(const struct conf_option *o, char ret[static REFERENCE_SIZE])
{
        if (o->computed)
                (void)snprintf(ret, REFERENCE_SIZE, "%s", o->computed);
        else if (!o->defaults[0])
                (void)snprintf(ret, REFERENCE_SIZE, "required");
        else if (o->defaults[CONF_LAN])
                (void)snprintf(ret, REFERENCE_SIZE, "by profile: %s, %s, %s, %s",
                               o->defaults[CONF_FASTEST], o->defaults[CONF_FAST],
                               o->defaults[CONF_LAN], o->defaults[CONF_CLOUD]);
        else if (!*o->defaults[0])
                (void)snprintf(ret, REFERENCE_SIZE, "empty");
        else
                (void)snprintf(ret, REFERENCE_SIZE, "`%s`", o->defaults[0]);
}
