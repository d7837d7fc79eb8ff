/*
 * The tests before the first change: of this machine, of its way to the others, and of its database.
 *
 * A new test belongs in setup_examine(), and not in the tables of steps.c, which a dry run only prints. It reports
 * with setup_note() or setup_object(), and may leave its result in @s->own, which is saved with the configuration.
 * machine/machine.h has ready-made tests, such as that of free space. A set-up that is resumed repeats no test.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timex.h>
#include <systemd/sd-daemon.h>

#include "daemon/base/sockaddr.h"
#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/machine/machine.h"
#include "daemon/failoverctl/setup/internal.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"

#define CONNECT_TIMEOUT                                                                            \
        (5 * USEC_PER_SEC) /* for two lost packets, or a host that ARP does not find */
#define STORE_ROOM (UINT64_C(64) << 20)

enum {
        TEXT_SIZE = 1024,
        PORTS_MAX = 5, /* of one member */
        CLOCK_OFFSET_MAX_MSEC = 1000, /* beyond that, status reports a problem */
};

/* --- This machine */

enum ctl_exit setup_examine_host(struct setup *s)
{
        const struct conf *conf = s->c->conf;
        const char *log = host_print(s->host, "%s/raft", conf->node.data_dir);
        _cleanup_(machine_done) struct machine m = { .conf = conf };

        if (!s->added && (file_exists(log) || setup_has_certificate(conf)))
                return ctl_fail(s->c, CTL_REFUSED,
                                "%s is left from an earlier cluster; move it away first",
                                conf->node.data_dir);
        machine_look_at_addresses(&m);
        machine_look_at_ports(&m);
        machine_look_at_room(&m, conf->node.data_dir, STORE_ROOM);
        for (size_t i = 0; i < m.n; i++)
                if (m.list[i].verdict == MACHINE_WRONG)
                        CTL_TRY(setup_object(s, "%s", m.list[i].text));
        return CTL_YES;
}

static enum ctl_exit examine_vip(struct setup *s)
{
        const struct conf_service *service = setup_service(s);
        char mac[MACHINE_MAC_SIZE];

        /* By the time that another machine joins, a master may have it. */
        if (!setup_is_first(s) || service->n_vips == 0)
                return CTL_YES;
        if (member_address_is_here(&service->vips[0]->address))
                return setup_object(s, "this machine has %s already; choose a free address",
                                    s->plan.vip);
        if (machine_finds_rival(service->vips[0], mac))
                return setup_object(s, "another host (%s) has %s; choose a free address", mac,
                                    s->plan.vip);
        setup_note(s, true, "no other host answers for %s", s->plan.vip);
        return CTL_YES;
}

/* The other machine reads its clock at some time between our two readings. */
enum ctl_exit setup_preview(struct host *h, const struct tls_invitation *invitation,
                            const char *advice, struct setup_preview *ret)
{
        int64_t before_ms = (int64_t)(clock_wall() / USEC_PER_MSEC), theirs_ms, after_ms;
        char problem[TLS_PROBLEM_SIZE];
        json_t *answer = NULL;
        int r = tls_preview(invitation, &answer, problem);

        /* A new line mends only a token that was refused. */
        if (r < 0)
                return r == -EACCES || r == -EPERM
                               ? ctl_fail(h->c, CTL_NO, "%s. %s", problem, advice)
                               : ctl_fail(h->c, CTL_NO, "%s", problem);
        after_ms = (int64_t)(clock_wall() / USEC_PER_MSEC);
        theirs_ms = integer_at(host_keep(h, answer), "time_ms");
        *ret = (struct setup_preview){ value_at(answer, "plan"), value_at(answer, "joined"),
                                       theirs_ms < before_ms  ? before_ms - theirs_ms
                                       : theirs_ms > after_ms ? after_ms - theirs_ms
                                                              : 0 };
        return CTL_YES;
}

enum ctl_exit setup_examine_clock(struct setup *s, const struct setup_preview *preview)
{
        const int64_t offset_ms = preview->offset_ms;
        const char *first = s->plan.first;

        if (imaxabs(offset_ms) > CLOCK_OFFSET_MAX_MSEC)
                return setup_object(
                        s,
                        "the clock here is %.1f s %s that of %s; synchronize both, for example with chrony",
                        (double)imaxabs(offset_ms) / 1000, offset_ms > 0 ? "ahead of" : "behind",
                        first);
        setup_note(s, true, "the clock agrees with that of %s", first);
        return CTL_YES;
}

static void examine_time_service(const struct setup *s)
{
        struct timex t = { 0 };

        if (adjtimex(&t) == TIME_ERROR)
                setup_note(
                        s, false,
                        "nothing keeps this machine's clock right; install chrony or systemd-timesyncd");
}

/* --- The way to the others. Nothing listens there yet, but a refusal shows that packets get through. */

struct probe {
        const struct conf_member *member;
        uint16_t port;
        bool must_answer;
        int fd, error;
};

static void probe_begin(struct probe *p)
{
        struct sockaddr_storage sa;
        socklen_t n = sockaddr_put(&(struct endpoint){ p->member->address, p->port }, &sa);

        p->fd = socket(p->member->address.family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        p->error = p->fd < 0 || connect(p->fd, (const struct sockaddr *)&sa, n) < 0 ? errno : 0;
}

static void probe_end(struct probe *p, usec_t deadline)
{
        struct pollfd fd = { .fd = p->fd, .events = POLLOUT };
        socklen_t size = sizeof(p->error);

        if (p->error == EINPROGRESS &&
            (poll(&fd, 1, (int)(ctl_time_until(deadline) / USEC_PER_MSEC)) <= 0 ||
             getsockopt(p->fd, SOL_SOCKET, SO_ERROR, &p->error, &size) < 0))
                p->error = ETIMEDOUT;
        closep(&p->fd);
}

static size_t list_probes(const struct setup *s, const struct conf_member *m,
                          struct probe ret[static PORTS_MAX])
{
        const struct conf_service *service = setup_service(s);
        bool runs = s->is_newcomer || streq(s->plan.first, m->name);
        size_t n = 0;

        ret[n++] = (struct probe){ .member = m, .port = m->raft_port, .must_answer = runs };
        ret[n++] = (struct probe){ .member = m, .port = m->api_port, .must_answer = runs };
        ret[n++] = (struct probe){ .member = m, .port = m->gossip_port, .must_answer = runs };
        if (!s->own.database || !conf_service_has_member(service, m->id))
                return n;
        ret[n++] = (struct probe){ .member = m, .port = service->database->port };
        if (s->own.database->is_mariadb)
                ret[n++] = (struct probe){
                        .member = m,
                        .port = ((const struct conf_mysql *)service->database)->copy_port
                };
        return n;
}

static enum ctl_exit examine_ports(struct setup *s)
{
        const struct conf *conf = s->c->conf;
        struct probe probes[MEMBERS_MAX * PORTS_MAX];
        usec_t deadline = ctl_now() + CONNECT_TIMEOUT;
        char closed[TEXT_SIZE] = "";
        size_t n = 0;

        for (size_t i = 0; i < conf->cluster.n_members; i++)
                if (conf->cluster.members[i]->id != conf->self &&
                    config_find_member(s->plan.members, conf->cluster.members[i]->name))
                        n += list_probes(s, conf->cluster.members[i], probes + n);
        for (size_t i = 0; i < n; i++)
                probe_begin(&probes[i]);
        for (struct probe *p = probes; p < probes + n; p++) {
                probe_end(p, deadline);
                if (p->error != 0 && (p->error != ECONNREFUSED || p->must_answer))
                        words_print(closed + strlen(closed), sizeof(closed) - strlen(closed),
                                    "%s%s:%u", closed[0] ? ", " : "", p->member->name, p->port);
        }
        if (closed[0])
                return setup_object(
                        s,
                        "cannot reach %s; check the address, and open these TCP ports in the firewall",
                        closed);
        setup_note(s, true,
                   "the ports are free here, and those of the other machines can be reached");
        return CTL_YES;
}

/* --- The database */

/* A dry run shows what would be asked, and goes on. */
static enum ctl_exit get_consent(struct setup *s, bool is_given, const char *option,
                                 const char *what)
{
        const char *question = host_print(s->host, "%s. May it?", what);

        if (s->c->options.dry_run && !is_given)
                setup_note(s, false, "%s; that needs your consent, or %s", what, option);
        else if (!setup_consents(s, is_given, question))
                return ctl_fail(s->c, CTL_REFUSED, "refused: %s; to allow that, add %s", what,
                                option);
        return CTL_YES;
}

static enum ctl_exit examine_data(struct setup *s)
{
        const struct database *db = s->own.database;
        const char *aside = setup_aside(s);
        const char *what = host_print(
                s->host,
                "The database here has data of its own. The set-up must stop it, move it to %s, and clone that of %s",
                aside, s->plan.first);
        struct stat st;

        if (!setup_clones(s) || !db->has_data)
                return CTL_YES;
        if (file_exists(aside) || dir_is_mount(db->data_dir) ||
            (lstat(db->data_dir, &st) == 0 && S_ISLNK(st.st_mode)))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the database here has data of its own, and cannot be moved to %s; stop it, and empty %s yourself",
                        aside, db->data_dir);
        s->own.moves_data = true;
        return get_consent(s, s->c->options.replace_data, "--replace-data", what);
}

static enum ctl_exit examine_database(struct setup *s)
{
        const char *what = host_print(
                s->host, "The set-up must restart %s once%s", s->own.database->title,
                setup_is_first(s) ? ", as soon as a second database node has joined" : "");

        CTL_TRY(s->kind->examine(s, &s->own.restarts));
        CTL_TRY(examine_data(s));
        return s->own.restarts ? get_consent(s, s->c->options.restart, "--restart", what) : CTL_YES;
}

enum ctl_exit setup_examine_service(struct setup *s)
{
        CTL_TRY(examine_ports(s));
        CTL_TRY(examine_vip(s));
        if (!s->own.database)
                return CTL_YES;
        CTL_TRY(setup_is_first(s) ? setup_choose_sslmode(s) : setup_check_certificate(s));
        return examine_database(s);
}

enum ctl_exit setup_examine_unit(struct setup *s)
{
        examine_time_service(s);
        if (!s->c->options.dry_run && (sd_booted() <= 0 || !unit_is_loaded(DAEMON_UNIT)))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "this needs systemd, and failoverd's unit; see \"Setting up by hand\" in the manual");
        return CTL_YES;
}

enum ctl_exit setup_examine(struct setup *s)
{
        CTL_TRY(setup_try(s, s->c, SETUP_TRIAL));
        CTL_TRY(setup_examine_host(s));
        if (s->added)
                CTL_TRY(setup_examine_cluster(s));
        CTL_TRY(setup_examine_service(s));
        CTL_TRY(setup_examine_unit(s));
        return setup_try(s, s->c, SETUP_REAL);
}
