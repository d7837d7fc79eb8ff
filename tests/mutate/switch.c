/*
 * Maps the switches from the file MUTANT_SWITCHES, and ends a mutant that runs away. Its limit,
 * MUTANT_CPU_MSEC, is in CPU time, so that a busy machine kills no mutant.
 */
#include "tests/mutate/switch.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#define MEMORY_MAX ((rlim_t)2 << 30)

unsigned char *mutant_switches;

static bool map_switches(const char *path)
{
        int fd = open(path, O_RDWR | O_CLOEXEC);
        void *map = MAP_FAILED;
        struct stat st;

        if (fd < 0)
                return false;
        if (fstat(fd, &st) == 0)
                map = mmap(NULL, (size_t)st.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        (void)close(fd);
        mutant_switches = map;
        return map != MAP_FAILED;
}

static bool set_limits(long msec)
{
        const struct itimerval cpu = { .it_value = { msec / 1000, msec % 1000 * 1000 } };

        return setitimer(ITIMER_PROF, &cpu, NULL) == 0 &&
               setrlimit(RLIMIT_AS, &(struct rlimit){ MEMORY_MAX, MEMORY_MAX }) == 0 &&
               setrlimit(RLIMIT_CORE, &(struct rlimit){ 0, 0 }) == 0;
}

__attribute__((constructor)) static void prepare(void)
{
        const char *path = getenv("MUTANT_SWITCHES"), *msec = getenv("MUTANT_CPU_MSEC");

        if (path && msec && map_switches(path) && set_limits(strtol(msec, NULL, 10)))
                return;
        (void)fputs("This program has mutants in it. Run it with \"make mutate\".\n", stderr);
        _exit(2);
}
