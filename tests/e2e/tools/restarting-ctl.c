/* failoverctl under a service manager that is restarting failoverd. This takes the place of manager.c. */
#include "daemon/failoverctl/machine/manager.h"

int manager_ask(struct manager_intent *ret)
{
        *ret = (struct manager_intent){ .is_restart = true };
        return 0;
}

void manager_forget_failure(const char *unit)
{
        (void)unit;
}
