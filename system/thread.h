/* Threads that work beside the event loop. */
#pragma once

#include <pthread.h>
#include <signal.h>

/* Starts a thread with all signals blocked, so that the loop gets them. Returns 0 or a negative errno. */
static inline int thread_start(void *(*run)(void *), void *userdata, pthread_t *ret)
{
        sigset_t all, before;
        int r;

        (void)sigfillset(&all); /* only pthread_create() can fail */
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);
        r = pthread_create(ret, NULL, run, userdata);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        return -r;
}

/* Runs a function in a thread that nobody waits for, or here if there can be no thread. */
static inline void thread_run_detached(void *(*run)(void *), void *userdata)
{
        pthread_t thread;

        if (thread_start(run, userdata, &thread) < 0)
                run(userdata);
        else
                (void)pthread_detach(thread); /* cannot fail for a new one */
}
