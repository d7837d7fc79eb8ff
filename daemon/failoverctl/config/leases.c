/* After a change of ttl: a renewal gives the lease its new TTL, but with an external etcd only a new grant does. */
#include "daemon/failoverctl/config/internal.h"
#include "election/base/words.h"

#define LOOK_INTERVAL (100 * USEC_PER_MSEC)
#define SLACK (20 * USEC_PER_SEC) /* beyond the old TTL, which a shorter one must wait for */

static bool has_old_ttl(const json_t *service)
{
        return has_value(service, "lease_ttl_ms") &&
               integer_at(service, "lease_ttl_ms") != integer_at(service, "ttl_ms");
}

static enum ctl_exit switch_over(struct ctl *c, const char *service)
{
        const struct ctl_options options = c->options;
        char risk[NAME_SIZE + 128];
        enum ctl_exit exit_status;

        words_print(
                risk, sizeof(risk),
                "with an external etcd, %s gets its new TTL only by a switchover, and clients must reconnect",
                service);
        if (!ctl_is_confirmed(c, NULL, risk))
                return ctl_fail(c, CTL_NO,
                                "the files are changed, but the lease keeps its TTL until "
                                "\"failoverctl switchover %s\"",
                                service);
        c->options.arguments[0] = service;
        c->options.n_arguments = 1;
        /* They were given for the change, and are no consent to what a switchover may cost. */
        c->options.yes = c->options.force = false;
        exit_status = ctl_switchover(c);
        c->options = options;
        return exit_status;
}

static enum ctl_exit await_renewal(struct ctl *c, const json_t *service)
{
        const char *name = text_at(service, "name");
        int64_t old = integer_at(service, "lease_ttl_ms");
        usec_t deadline = ctl_now() + (c->options.timeout ? c->options.timeout
                                                          : (usec_t)old * USEC_PER_MSEC + SLACK);
        char text[32];

        ctl_on_interrupt("the change is stored, but the lease of %s still has its old TTL", name);
        if (!c->options.json && old > integer_at(service, "ttl_ms"))
                printf("%s: waiting up to %s for the longer lease to run out. Until then, a failover can "
                       "take as long; \"failoverctl switchover %s\" ends that at once\n",
                       name, ctl_print_msec(old, text), name);
        (void)fflush(stdout);
        for (; ctl_time_until(deadline) > 0; ctl_pause(LOOK_INTERVAL)) {
                const json_t *now = ctl_service_in(ctl_fetch_status(c), name);

                if (now && !has_old_ttl(now))
                        return CTL_YES;
        }
        return ctl_fail(
                c, CTL_TIMED_OUT,
                "the files are changed, but the lease of %s still has a TTL of %s; it follows "
                "once its master is not kept, and has heard from every member",
                name, ctl_print_msec(old, text));
}

enum ctl_exit leases_follow(struct ctl *c)
{
        json_auto_t *status = json_incref(ctl_fetch_status(c));
        const json_t *service;
        size_t i;

        if (!ctl_is_good(&c->status))
                return ctl_complain(c, &c->status);
        json_array_foreach(value_at(status, "services"), i, service)
                if (has_old_ttl(service))
                        CTL_TRY(has_value(status, "etcd") ? switch_over(c, text_at(service, "name"))
                                                          : await_renewal(c, service));
        return CTL_YES;
}
