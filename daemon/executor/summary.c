/* What this member is, in a line of "systemctl status". */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "daemon/base/systemd.h"
#include "daemon/executor/internal.h"

enum { SUMMARY_SIZE = 1024 }; /* what does not fit is cut off */

struct summary {
        char text[SUMMARY_SIZE];
        size_t n;
};

__attribute__((format(printf, 2, 3))) static void add(struct summary *s, const char *format, ...)
{
        size_t room = sizeof(s->text) - s->n;
        va_list ap;
        int n;

        va_start(ap, format);
        n = vsnprintf(s->text + s->n, room, format, ap);
        va_end(ap);
        if (n > 0)
                s->n += (size_t)n < room ? (size_t)n : room - 1;
}

void summary_take(struct service *s, const char *role)
{
        size_t n = 0;

        /* A line of its own would be another assignment to the service manager. */
        for (; role && *role && n + 1 < sizeof(s->role); role++)
                s->role[n++] = iscntrl((unsigned char)*role) ? ' ' : *role;
        s->role[n] = '\0';
}

void summary_tell(const struct executor *x)
{
        const struct conf_member *self = conf_member_by_id(x->conf, x->conf->self);
        struct summary s = { .n = 0 };

        add(&s, "STATUS=%s of %s", self->name, x->conf->cluster.name);
        if (x->engine.n_failed_starts >= ENGINE_FAILURES_TOLD) {
                add(&s, " cannot take part in the cluster; see the journal");
                systemd_notify(s.text);
                return;
        }
        if (self->role == CONF_WITNESS)
                add(&s, ", a witness that only votes");
        for (size_t i = 0; i < x->n_services; i++) {
                const struct service *service = &x->services[i];

                /* As a standby it begins, which is no change. */
                add(&s, "%s%s %s", i == 0 ? ": " : ", ", service->conf->name,
                    strcmp(service->role, "fenced") == 0 ? "unverified"
                    : service->role[0]                   ? service->role
                                                         : "standby");
        }
        systemd_notify(s.text);
}
