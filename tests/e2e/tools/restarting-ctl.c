/* failoverctl under a service manager that is restarting failoverd. The linker's --wrap leads here. */
#include "daemon/failoverctl/machine/manager.h"

int answer_restart(struct manager_intent *ret) __asm__("__wrap_manager_ask");

int answer_restart(struct manager_intent *ret)
{
        *ret = (struct manager_intent){ .is_restart = true };
        return 0;
}
