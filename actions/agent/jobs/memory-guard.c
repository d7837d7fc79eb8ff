/*
 * A process watches the resident size. No rlimit can do that, because servers reserve far more than they touch. If
 * the guard gets no processor in time, the kernel's choice is still the test server; see oom_offer().
 */
#include "actions/agent/jobs/memory-guard.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/shm.h>
#include <sys/wait.h>
#include <unistd.h>

#include "system/fork.h"
#include "system/proc.h"
#include "system/ram.h"

#define ORDINARY (UINT64_C(1) << 30) /* bytes that a test server may need on any machine */

enum { SHARE = 16, INTERVAL_MSEC = 5 };

static uint64_t resident_size(pid_t pid)
{
        char text[128];
        const char *pages = proc_read(pid, "statm", text, sizeof(text)) > 0 ? strchr(text, ' ')
                                                                            : NULL;

        return pages ? strtoull(pages, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

/* System V memory would outlive a process that is killed. */
static void remove_segments_of(pid_t pid)
{
        union {
                struct shm_info info;
                struct shmid_ds segment;
        } u;
        int last = shmctl(0, SHM_INFO, &u.segment);

        for (int i = 0; i <= last; i++) {
                int id = shmctl(i, SHM_STAT, &u.segment);

                if (id >= 0 && u.segment.shm_cpid == pid && u.segment.shm_lpid == pid &&
                    u.segment.shm_nattch > 0)
                        (void)shmctl(id, IPC_RMID, NULL); /* or it is another user's */
        }
}

/* What is available is read each time, because the real server and other trials take memory too. */
static uint64_t allowance(void)
{
        struct ram ram = ram_measure("");

        return MIN(ram.available, MAX(ORDINARY, ram.total / SHARE));
}

static _Noreturn void watch(struct memory_guard *g, pid_t job)
{
        uint64_t before = 0;

        if (fork_die_with(job, SIGKILL) < 0)
                _exit(1);
        for (;;) {
                pid_t pid = g->watched;
                uint64_t size = pid > 0 && proc_parent(pid) == job ? resident_size(pid) : 0;

                if (size > before && size > allowance()) {
                        g->killed_at = size;
                        remove_segments_of(pid);
                        (void)kill(pid, SIGKILL); /* or it has just ended */
                }
                before = size;
                (void)poll(NULL, 0, INTERVAL_MSEC); /* only a pause */
        }
}

static int run_watched(struct work *w, int (*part)(struct work *w, void *userdata), void *userdata)
{
        pid_t job = getpid(), guard = fork();
        int r;

        if (guard < 0)
                return work_fail_errno(w, -errno, "cannot watch a test server");
        if (guard == 0)
                watch(w->guard, job);
        r = part(w, userdata);
        (void)kill(guard, SIGKILL); /* it is our child, and not reaped yet */
        while (waitpid(guard, NULL, 0) < 0 && errno == EINTR)
                ;
        if (w->guard->killed_at == 0)
                return r;
        (void)work_fail(
                w,
                "a test server with these settings needs more than the %llu MB of memory that it may take beside the real one",
                (unsigned long long)(w->guard->killed_at >> 20));
        return -ENOMEM;
}

int memory_guard_run(struct work *w, int (*part)(struct work *w, void *userdata), void *userdata)
{
        void *shared;
        int r;

        if (w->guard)
                return part(w, userdata);
        shared = mmap(NULL, sizeof(*w->guard), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
                      -1, 0);
        if (shared == MAP_FAILED)
                return work_fail_errno(w, -errno, "cannot watch a test server");
        w->guard = shared;
        r = run_watched(w, part, userdata);
        w->guard = NULL;
        (void)munmap(shared, sizeof(*w->guard)); /* fails only for what was never mapped */
        return r;
}
