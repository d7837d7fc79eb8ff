/* A thread for each descriptor. It takes no signals and no locks, so its process may fork. */
#include "system/close.h"

#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <unistd.h>

enum { CLOSER_STACK = 256 << 10 };

static void *run_closer(void *fd)
{
        (void)close((int)(intptr_t)fd); /* nothing can be lost */
        return NULL;
}

void close_aside(int fd)
{
        pthread_attr_t attributes;
        sigset_t all, before;
        pthread_t thread;

        /* With these arguments, only the creation of the thread can fail. */
        (void)pthread_attr_init(&attributes);
        (void)pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
        (void)pthread_attr_setstacksize(&attributes, CLOSER_STACK);
        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);
        if (pthread_create(&thread, &attributes, run_closer, (void *)(intptr_t)fd) != 0)
                (void)run_closer((void *)(intptr_t)fd);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        (void)pthread_attr_destroy(&attributes);
}
