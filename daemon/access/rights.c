/* The names of the rights. */
#include "daemon/access/rights.h"

#include <string.h>

static const char *const names[] = {
        [RIGHT_NONE] = "none",       [RIGHT_HEALTH] = "health", [RIGHT_READ] = "read",
        [RIGHT_OPERATE] = "operate", [RIGHT_ADMIN] = "admin",
};

const char *right_name(enum right right)
{
        return names[right];
}

bool right_parse(const char *name, enum right *ret)
{
        for (enum right right = RIGHT_NONE; name && right <= RIGHT_ADMIN; right++) {
                if (strcmp(name, names[right]) == 0) {
                        *ret = right;
                        return true;
                }
        }
        return false;
}
