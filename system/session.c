/* The priority of a session, which the kernel takes from a file. */
#include "system/session.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "system/io.h"

bool session_prefer(void)
{
        int nice = getpriority(PRIO_PROCESS, 0);
        _cleanup_(closep) int fd = -1;
        char value[16];

        if (nice >= 0 || getsid(0) != getpid())
                return true;
        (void)snprintf(value, sizeof(value), "%d", nice);
        fd = open("/proc/self/autogroup", O_WRONLY | O_CLOEXEC);
        /* what is refused for ever is no loss */
        return fd < 0 || write_all(fd, value, strlen(value)) != -EAGAIN;
}
