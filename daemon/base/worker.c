/* Jobs stand in a ring. A semaphore counts them for the thread, an eventfd their ends for the loop. */
#include "daemon/base/worker.h"

#include <event2/event.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include "election/base/memory.h"
#include "system/thread.h"

struct worker {
        struct event_base *base;
        void *userdata;
        struct job *jobs[WORKER_JOBS_MAX];
        size_t n_added, n_done;
        atomic_size_t n_run;
        atomic_bool is_ending;
        sem_t waiting;
        int fd;
        struct event *readable;
        pthread_t thread;
        bool has_thread;
};

static void *work(void *userdata)
{
        struct worker *w = userdata;

        /* The engine's priority is for deadlines. Where it has none, there is none to give up. */
        (void)setpriority(PRIO_PROCESS, (id_t)gettid(), 0);
        while (!w->is_ending) {
                struct job *job;

                if (sem_wait(&w->waiting) < 0 || w->is_ending)
                        continue;
                job = w->jobs[w->n_run % WORKER_JOBS_MAX];
                job->run(job);
                w->n_run++;
                (void)eventfd_write(w->fd, 1); /* fails only if it is readable anyhow */
        }
        return NULL;
}

static void on_readable(evutil_socket_t fd, short what, void *userdata)
{
        struct worker *w = userdata;
        eventfd_t ignored;

        (void)what;
        (void)eventfd_read(fd, &ignored);
        while (w->n_done < w->n_run) {
                struct job *job = w->jobs[w->n_done++ % WORKER_JOBS_MAX];

                job->done(job, w->userdata);
                free(job);
        }
}

/* What fails is tried again with the next job. */
static bool start(struct worker *w)
{
        if (w->fd < 0)
                w->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        if (w->fd >= 0 && !w->readable)
                w->readable = event_new(w->base, w->fd, EV_READ | EV_PERSIST, on_readable, w);
        if (!w->readable || event_add(w->readable, NULL) < 0)
                return false;
        w->has_thread = thread_start(work, w, &w->thread) == 0;
        return w->has_thread;
}

bool worker_add(struct worker *w, struct job *job)
{
        if (w->n_added - w->n_done == WORKER_JOBS_MAX || (!w->has_thread && !start(w))) {
                free(job);
                return false;
        }
        w->jobs[w->n_added++ % WORKER_JOBS_MAX] = job;
        (void)sem_post(&w->waiting); /* it is far from its limit */
        return true;
}

struct worker *worker_new(struct event_base *base, void *userdata)
{
        struct worker *w = must_alloc(1, sizeof(*w));

        w->base = base;
        w->userdata = userdata;
        w->fd = -1;
        (void)sem_init(&w->waiting, 0, 0); /* cannot fail with these */
        return w;
}

void worker_free(struct worker *w)
{
        w->is_ending = true;
        (void)sem_post(&w->waiting);
        if (w->has_thread)
                (void)pthread_join(w->thread, NULL); /* it is ours, and joined once */
        while (w->n_done < w->n_added)
                free(w->jobs[w->n_done++ % WORKER_JOBS_MAX]);
        if (w->readable)
                event_free(w->readable);
        if (w->fd >= 0)
                (void)close(w->fd);
        (void)sem_destroy(&w->waiting);
        free(w);
}
