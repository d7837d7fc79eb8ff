/* How long things take, for progress and time-outs of the command line. What "lock" promises has the lease clock. */
#include <time.h>

#include "daemon/failoverctl/ctl.h"

usec_t ctl_now(void)
{
        struct timespec ts;

        (void)clock_gettime(CLOCK_MONOTONIC, &ts); /* cannot fail with this clock */
        return (usec_t)ts.tv_sec * USEC_PER_SEC + (usec_t)ts.tv_nsec / 1000;
}

usec_t ctl_time_until(usec_t deadline)
{
        usec_t now = ctl_now();

        return now < deadline ? deadline - now : 0;
}

void ctl_pause(usec_t length)
{
        const struct timespec ts = { .tv_sec = (time_t)(length / USEC_PER_SEC),
                                     .tv_nsec = (long)(length % USEC_PER_SEC) * 1000 };

        (void)nanosleep(&ts, NULL); /* a signal makes it shorter, which does no harm */
}
