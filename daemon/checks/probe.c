/* The thread of a probe, and the probes of files: their age, and the programs of hooks. */
#include "daemon/checks/internal.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "election/base/memory.h"
#include "system/clock.h"
#include "system/thread.h"

static struct result probe_file(const struct probe *p)
{
        struct stat st;
        double age;

        if (stat(p->subject, &st) < 0)
                return result_of(errno == EACCES || errno == ENOMEM ? RESULT_UNKNOWN
                                                                    : RESULT_CRITICAL,
                                 "%s: %s", p->subject, strerror(errno));
        age = (double)clock_wall() / USEC_PER_SEC - (double)st.st_mtim.tv_sec -
              (double)st.st_mtim.tv_nsec / 1e9;
        return result_of(p->max_age > 0 && age * USEC_PER_SEC > (double)p->max_age ? RESULT_CRITICAL
                                                                                   : RESULT_OK,
                         "%s is %.1f s old", p->subject, age);
}

static struct result probe_hooks(const struct probe *p)
{
        struct result worst = { .status = RESULT_OK };

        for (const struct probe_hook *h = p->hooks; h < p->hooks + p->n_hooks; h++) {
                enum result_status status = h->guards_promotion ? RESULT_CRITICAL : RESULT_WARNING;
                char flaw[RESULT_TEXT_SIZE];

                /* The advice behind the semicolon is left out: a command must not be cut. */
                if (status > worst.status &&
                    conf_command_has_flaw(h->command, h->user, flaw, sizeof(flaw)))
                        worst = result_of(status, "hook %s cannot run: %.*s", h->name,
                                          (int)strcspn(flaw, ";"), flaw);
        }
        return worst;
}

static void *work(void *userdata)
{
        struct probe *p = userdata;
        const struct result result = p->look(p);

        (void)send(p->fd, &result, sizeof(result), MSG_NOSIGNAL); /* or nobody waits any more */
        (void)close(p->fd);
        free(p);
        return NULL;
}

static int start_thread(struct probe *p)
{
        pthread_t thread;
        int r = thread_start(work, p, &thread);

        if (r == 0)
                (void)pthread_detach(thread);
        return r;
}

static struct probe *probe_new(const struct conf_check *c)
{
        const struct {
                const char *subject;
                struct result (*look)(const struct probe *p);
        } kinds[] = {
                { c->tcp, probe_tcp },         { c->http, probe_http },
                { c->file, probe_file },       { c->unit, probe_unit },
                { c->process, probe_process }, { c->interface, probe_interface },
        };
        struct probe *p = must_alloc(1, sizeof(*p));

        *p = (struct probe){ .max_age = c->max_age, .timeout = c->timeout };
        for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
                if (!kinds[i].subject[0])
                        continue;
                p->look = kinds[i].look;
                (void)snprintf(p->subject, sizeof(p->subject), "%s", kinds[i].subject); /* fits */
        }
        return p;
}

/* Takes @p over. */
static int start(struct probe *p)
{
        int fds[2], r;

        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) < 0) {
                r = -errno;
                free(p);
                return r;
        }
        p->fd = fds[1];
        r = start_thread(p);
        if (r == 0)
                return fds[0];
        (void)close(fds[0]); /* never used */
        (void)close(fds[1]);
        free(p);
        return r;
}

int probe_start(const struct conf_check *conf)
{
        return start(probe_new(conf));
}

int probe_start_hooks(const struct conf_service *service)
{
        struct probe *p = must_alloc(1, sizeof(*p) + service->n_hooks * sizeof(p->hooks[0]));

        *p = (struct probe){ .look = probe_hooks, .n_hooks = service->n_hooks };
        for (size_t i = 0; i < service->n_hooks; i++) {
                const struct conf_hook *from = service->hooks[i];
                struct probe_hook *h = &p->hooks[i];

                (void)snprintf(h->name, sizeof(h->name), "%s", from->name); /* all fit */
                (void)snprintf(h->command, sizeof(h->command), "%s", from->command);
                (void)snprintf(h->user, sizeof(h->user), "%s", from->user);
                h->guards_promotion = from->on == CONF_BEFORE_PROMOTE && from->must_succeed;
        }
        return start(p);
}
