/* The faults of a drill. */
#include <errno.h>
#include <netdb.h>
#include <pwd.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/failoverctl/drill/drill.h"
#include "election/base/compat.h"
#include "netlink/isolation.h"
#include "system/clock.h"
#include "system/io.h"
#include "system/proc.h"

_Static_assert((int)CONF_VIPS_MAX <= (int)GATE_ADDRESSES_MAX, "an isolation has room for all");
_Static_assert((int)CONF_ETCD_ENDPOINTS_MAX <= (int)MEMBERS_MAX, "and for the ports of etcd");

/* An unprivileged process has named it, and perhaps in another PID namespace. */
static bool is_server(const struct drill_service *s)
{
        const struct passwd *user = getpwnam(s->conf->database->user);
        pid_t pid = (pid_t)s->server_pid;
        struct stat st;
        char path[32];

        (void)snprintf(path, sizeof(path), "/proc/%d", pid);
        return user && stat(path, &st) == 0 && st.st_uid == user->pw_uid &&
               proc_start(pid) == (uint64_t)s->server_start;
}

static bool crash(struct drill *d)
{
        const struct drill_service *s = &d->services[0];
        _cleanup_(closep) int fd = pidfd_open((pid_t)s->server_pid, 0);

        if (fd < 0 || !is_server(s))
                return drill_fail(d, "cannot find the process of the database server");
        if (pidfd_send_signal(fd, SIGKILL, NULL, 0) < 0)
                return drill_fail(d, "cannot kill the database server: %s", strerror(errno));
        return true;
}

/* The API port stays open, because the drill watches the other members through it. */
static void choose_traffic(const struct conf *conf, struct netlink_isolation *ret)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                const struct conf_member *m = conf->cluster.members[i];

                ret->ports[ret->n_ports++] = m->raft_port;
                if (conf->gossip.enabled)
                        ret->ports[ret->n_ports++] = m->gossip_port;
                if (m->id != conf->self && m->address.family != AF_UNSPEC)
                        (void)gate_addresses_add(&ret->peers, &m->address); /* there is room */
        }
        for (size_t i = 0; i < conf->n_services; i++) {
                const struct conf_service *s = conf->services[i];

                if (s->database && s->database->port != 0 && conf_service_has_member(s, conf->self))
                        ret->ports[ret->n_ports++] = s->database->port;
        }
}

static bool add_addresses(const char *host, struct gate_addresses *ret)
{
        struct addrinfo *list;
        bool ok = true;

        if (getaddrinfo(host, NULL, &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &list) != 0)
                return false;
        for (const struct addrinfo *a = list; ok && a; a = a->ai_next) {
                char text[NI_MAXHOST];
                struct address address;

                ok = getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof(text), NULL, 0,
                                 NI_NUMERICHOST) == 0 &&
                     address_parse(text, &address) == 0 && gate_addresses_add(ret, &address);
        }
        freeaddrinfo(list);
        return ok;
}

/* A master that reaches its etcd keeps the lease. */
static bool add_etcd(struct drill *d, struct netlink_isolation *ret)
{
        const struct conf_etcd *etcd = &d->c->conf->etcd;

        for (size_t i = 0; i < conf_etcd_count_endpoints(etcd); i++) {
                char host[CONF_VALUE_MAX];

                ret->ports[ret->n_ports++] = conf_etcd_split(etcd->endpoints[i], host);
                if (!add_addresses(host, &ret->peers))
                        return drill_fail(
                                d,
                                "cannot cut off etcd: %s has no address, or the members and etcd have more than %d together",
                                host, GATE_ADDRESSES_MAX);
        }
        return true;
}

static bool isolate(struct drill *d)
{
        _cleanup_(netlink_filter_freep) struct netlink_filter *filter = NULL;
        struct netlink_isolation isolation = { 0 };
        int r;

        choose_traffic(d->c->conf, &isolation);
        if (!add_etcd(d, &isolation))
                return false;
        for (size_t i = 0; i < d->n_services; i++)
                for (size_t k = 0; k < d->services[i].conf->n_vips; k++)
                        isolation.vips[isolation.n_vips++] = d->services[i].conf->vips[k]->address;
        r = netlink_filter_new(&filter);
        if (r == 0)
                r = netlink_isolation_begin(filter, &isolation, d->length);
        if (r < 0)
                return drill_fail(d, "nftables refuses the isolation: %s", strerror(-r));
        d->filter = TAKE_PTR(filter);
        return true;
}

bool drill_begin_fault(struct drill *d)
{
        usec_t now = ctl_now();
        uint64_t wall = clock_wall();

        if (!(d->fault == DRILL_CRASH ? crash(d) : isolate(d)))
                return false;
        d->began = now;
        d->began_wall = wall;
        return true;
}

void drill_end_fault(struct drill *d)
{
        int r = d->filter ? netlink_isolation_end(d->filter) : 0;

        if (r < 0)
                fprintf(stderr, "failoverctl: cannot end the isolation (%s); it ends by itself\n",
                        strerror(-r));
        netlink_filter_free(TAKE_PTR(d->filter));
}
