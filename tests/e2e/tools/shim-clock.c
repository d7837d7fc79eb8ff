/*
 * A machine whose clocks run too slowly, for processes that are started with this library preloaded:
 * from the moment in which the file $SHIM_CLOCK_SLOW appears, until it is gone.
 */
#include <dlfcn.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <time.h>

enum {
        CLOCKS_MAX = 16, /* numbers of the kernel's clocks */
        SLOWNESS = 16, /* true seconds in one of ours */
        NSEC_PER_SEC = 1000000000,
        DELAY_NSEC = 50000000, /* a file's time is coarse, and no clock may go back */
};

/* When each clock became slow, in nanoseconds; 0: it runs well. */
static _Atomic int64_t since[CLOCKS_MAX];

static int64_t nsec_of(const struct timespec *t)
{
        return (int64_t)t->tv_sec * NSEC_PER_SEC + t->tv_nsec;
}

static struct timespec timespec_of(int64_t nsec)
{
        return (struct timespec){ .tv_sec = nsec / NSEC_PER_SEC, .tv_nsec = nsec % NSEC_PER_SEC };
}

int clock_gettime(clockid_t id, struct timespec *ret)
{
        static int (*truth)(clockid_t id, struct timespec * ret);
        const char *file = getenv("SHIM_CLOCK_SLOW");
        struct timespec wall;
        struct stat st;
        int r;

        if (!truth)
                *(void **)&truth = dlsym(RTLD_NEXT, "clock_gettime"); /* as POSIX wants it */
        r = truth(id, ret);
        if (r < 0 || id < 0 || id >= CLOCKS_MAX || !file)
                return r;
        if (stat(file, &st) < 0) {
                since[id] = 0;
                return r;
        }
        /* All processes must agree on the moment, also those that have slept through it. */
        if (since[id] == 0 && truth(CLOCK_REALTIME, &wall) == 0)
                since[id] = nsec_of(ret) - (nsec_of(&wall) - nsec_of(&st.st_mtim)) + DELAY_NSEC;
        if (nsec_of(ret) > since[id])
                *ret = timespec_of(since[id] + (nsec_of(ret) - since[id]) / SLOWNESS);
        return r;
}

/* The kernel's timers are as slow as its clocks. All of ours are armed for an instant of BOOTTIME. */
int timerfd_settime(int fd, int flags, const struct itimerspec *new, struct itimerspec *old)
{
        static int (*truth)(int fd, int flags, const struct itimerspec *new,
                            struct itimerspec *old);
        int64_t at = nsec_of(&new->it_value), slow = since[CLOCK_BOOTTIME];
        struct itimerspec later = *new;

        if (!truth)
                *(void **)&truth = dlsym(RTLD_NEXT, "timerfd_settime");
        if (slow > 0 && at > slow)
                later.it_value = timespec_of(slow + (at - slow) * SLOWNESS);
        return truth(fd, flags, &later, old);
}
