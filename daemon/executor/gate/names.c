/* The names of the gates' tables. */
#include "daemon/executor/gate/names.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "election/base/crc32c.h"

#define PATTERN "failoverd-########-########-"

enum { BOOT_END = sizeof("failoverd-########") - 1 };

void gate_name_prefix(const struct conf *conf, const char *node, const char *boot_id,
                      char ret[static GATE_PREFIX_SIZE])
{
        const char *const parts[] = { conf->cluster.name, node, conf->node.run_dir };
        uint32_t owner = 0;

        for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
                owner = crc32c(owner, parts[i], strlen(parts[i]) + 1);
        (void)snprintf(ret, GATE_PREFIX_SIZE, "failoverd-%.8s-%08x-", boot_id, owner); /* fits */
}

bool gate_name_is_valid(const char *name)
{
        for (const char *p = PATTERN; *p; p++, name++)
                if (*p == '#' ? !isxdigit((unsigned char)*name) : *name != *p)
                        return false;
        return name_is_valid(name);
}

bool gate_name_concerns(const char *name, const char *prefix)
{
        return gate_name_is_valid(name) && (strncmp(name, prefix, BOOT_END) != 0 ||
                                            strncmp(name, prefix, GATE_PREFIX_SIZE - 1) == 0);
}
