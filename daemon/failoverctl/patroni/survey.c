/* Finds Patroni on this machine, reads it, and says what would keep a handover from being safe. */
#include <fnmatch.h>
#include <limits.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"
#include "system/watchdog.h"

enum {
        VERSION_MIN = 13,
        LAG_MAX = 16 * 1024 *
                  1024, /* bytes; commits wait while a standby reconnects and catches up */
};

/* --- Patroni's own settings */

static const char *file_of(struct handover *h, const struct host_process *process)
{
        const json_t *word;
        size_t i;

        json_array_foreach(process->arguments, i, word) {
                const char *text = text_at(word, "");

                if (text[0] != '-')
                        return text[0] == '/' ? text
                                              : host_print(h->host, "%s/%s", process->cwd, text);
        }
        return "";
}

bool survey_is_same_file(const char *a, const char *b)
{
        _cleanup_(freep) char *one = realpath(a, NULL), *other = realpath(b, NULL);

        return one && other && strcmp(one, other) == 0;
}

/* A dry run can do with a file alone. */
static enum ctl_exit find_process(struct handover *h, const char *file)
{
        struct host_process *process = host_find_processes(h->host, "patroni?(.py)",
                                                           HANDOVER_VARIABLES);
        char cwd[PATH_MAX];

        for (; process; process = process->next) {
                if (file && !survey_is_same_file(file, file_of(h, process)))
                        continue;
                if (h->process.pid != 0)
                        return ctl_fail(
                                h->c, CTL_USAGE,
                                "Patroni runs several times here; name the file of one: %s or %s",
                                h->process.file, file_of(h, process));
                h->process = *process;
                h->process.file = file_of(h, process);
        }
        if (h->process.pid != 0)
                return CTL_YES;
        if (!file)
                return ctl_fail(h->c, CTL_NO,
                                "Patroni does not run here%s; to read its files anyway, name them",
                                geteuid() == 0 ? "" : ", or only root can see it");
        h->process.file = file;
        h->process.cwd = getcwd(cwd, sizeof(cwd)) ? host_print(h->host, "%s", cwd) : "/";
        return CTL_YES;
}

enum ctl_exit survey_settings(struct handover *h)
{
        static const char *const needed[] = { "scope", "name", "postgresql.data_dir",
                                              "restapi.listen" };
        _cleanup_(document_done) struct document d = { 0 };
        const char *file = h->process.file;

        if ((file[0] && yaml_read_path(&d, file) < 0) ||
            variables_read_patroni(&d, h->process.variables) < 0)
                return ctl_fail(h->c, CTL_USAGE, "%s", d.error);
        for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++)
                if (!handover_text(h, value_at(d.tree, needed[i]))[0])
                        note_add(h,
                                 (struct note){ NOTE_REFUSED, needed[i],
                                                text_at(json_object_get(d.places, needed[i]), "") },
                                 "Patroni needs a value here, from %s or from its variables",
                                 file[0] ? file : "a file");
        h->local = host_keep(h->host, d.tree ? TAKE_PTR(d.tree) : json_object());
        h->places = host_keep(h->host, TAKE_PTR(d.places));
        if (!h->name[0])
                h->name = host_text(h->host, handover_text(h, value_at(h->local, "name")));
        return CTL_YES;
}

/* --- The cluster */

/* Only this machine is asked, whatever a file says. */
static bool listens_here(struct handover *h)
{
        _cleanup_(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct sockaddr_in own = { .sin_family = AF_INET };
        struct endpoint at;

        if (h->process.pid != 0)
                return true;
        if (!rest_find_endpoint(h, &at) || at.address.family != AF_INET)
                return false;
        own.sin_addr = at.address.v4;
        return bind(fd, (struct sockaddr *)&own, sizeof(own)) == 0;
}

/* Returns the object in the answer, or NULL. */
static json_t *ask_patroni(struct handover *h, const char *path, bool needs_success)
{
        json_t *answer = host_keep(h->host, rest_ask_here(h, path)),
               *body = value_at(answer, "json");
        int status = (int)integer_at(answer, "status");

        if (status != 0)
                h->host->error = host_print(h->host, "%s gives the status %d", path, status);
        return json_is_object(body) && (!needs_success || status == 200) ? body : NULL;
}

static bool ask_cluster(struct handover *h)
{
        h->config = ask_patroni(h, "/config", true);
        handover_take_cluster(h, h->config ? ask_patroni(h, "/cluster", true) : NULL);
        h->state = h->cluster ? ask_patroni(h, "/patroni", false) : NULL;
        return h->state;
}

/* So that a dry run still shows the translation. */
static void guess_cluster(struct handover *h)
{
        const json_t *first = value_at(h->local, "bootstrap.dcs");
        const char *address = text_at(h->local, "postgresql.connect_address");

        if (!address[0])
                address = text_at(h->local, "restapi.connect_address");
        h->config = host_keep(h->host,
                              json_is_object(first) ? json_deep_copy(first) : json_object());
        handover_take_cluster(
                h,
                host_keep(h->host, json_pack("{s:[{s:s, s:s}]}", "members", "name", h->name, "host",
                                             host_print(h->host, "%.*s", (int)strcspn(address, ":"),
                                                        address))));
        REFUSE(h, "Patroni",
               "%s; the translation above knows only this node, and takes bootstrap.dcs for the cluster's settings",
               h->host->error[0] ? h->host->error : "it does not run here");
}

static void judge_member(struct handover *h, const struct patroni_member *m)
{
        const char *name = m->name;
        const json_t *lag = m->lag;
        bool leads = streq(m->role, "leader") || streq(m->role, "standby_leader");

        if (!name_is_valid(name))
                REFUSE(h, name,
                       "a member's name can have only letters, digits, \".\", \"_\" and \"-\"");
        if (!streq(m->state, "running") && !streq(m->state, "streaming"))
                REFUSE(h, name, "it is %s; repair or remove it first", m->state);
        else if (!leads && lag && (!json_is_integer(lag) || json_integer_value(lag) > LAG_MAX))
                RISK(h, name, "it lags behind (%s); wait until it has caught up",
                     handover_text(h, lag));
        if (m->pending_restart)
                RISK(h, name, "it needs a restart for its settings; do that with patronictl first");
        if (m->port != h->server.db.port)
                REFUSE(h, name, "failoverd needs the same port on all nodes, but this one has %d",
                       (int)m->port);
}

static void judge_cluster(struct handover *h)
{
        for (const struct patroni_member *m = h->members; m; m = m->next)
                judge_member(h, m);
        if (handover_count_members(h) < 2)
                REFUSE(h, "members",
                       "the cluster has no standby; use \"failoverctl setup\" for a single database");
        if (!handover_name_by_role(h, "leader") && !handover_name_by_role(h, "standby_leader"))
                REFUSE(h, "members", "the cluster has no leader");
        if (has_value(h->cluster, "scheduled_switchover"))
                REFUSE(h, "switchover", "one is scheduled; cancel it with patronictl flush");
}

/* --- This machine */

static void judge_unit(struct handover *h)
{
        static const char *const show[] = { "show-config", NULL };
        const char *unit = h->process.unit, *others;

        if (!unit[0]) {
                REFUSE(h, "Patroni",
                       "it must run as a systemd unit, so that it can be stopped for good, and started again");
                return;
        }
        if (!rest_patronictl(h, show, NULL))
                REFUSE(h, "patronictl", "it must work for the user %s, but: %s", h->process.user,
                       h->host->error);
        others = SYSTEMCTL(h->host, "show", "--value", "--property=RequiredBy,BoundBy,ConsistsOf",
                           unit);
        for (; others && *(others += strspn(others, " \n")); others += strcspn(others, " \n")) {
                const char *other = host_print(h->host, "%.*s", (int)strcspn(others, " \n"),
                                               others);

                if (SYSTEMCTL(h->host, "is-active", other))
                        REFUSE(h, other, "it would stop together with %s; make it Wants= instead",
                               unit);
        }
}

static void judge_watchdog(struct handover *h)
{
        const char *name = configuration_watchdog(h);
        char why[WATCHDOG_WHY_SIZE] = "";
        struct watchdog_device device;
        struct stat file;

        if (name && watchdog_find(name, &device, why) && stat(device.path, &file) == 0 &&
            file.st_uid != 0)
                words_print(why, sizeof(why),
                            "%s must belong to root; Patroni can have it by its group",
                            device.path);
        if (why[0])
                note_add(h,
                         (struct note){ configuration_requires_watchdog(h) ? NOTE_REFUSED
                                                                           : NOTE_RISK,
                                        "watchdog", NULL },
                         "failoverd could not use it: %s", why);
}

static void judge_machine(struct handover *h)
{
        const struct host_process *feeder = host_find_processes(h->host, "@(confd|consul-template)",
                                                                HANDOVER_VARIABLES);
        const struct patroni_member *self = handover_member(h, h->name);
        bool leads = self && streq(self->role, "leader");
        int r = stand_in_check(h);

        judge_unit(h);
        judge_watchdog(h);
        if (r < 0)
                REFUSE(h, "restapi.listen",
                       "its checks can be kept up only with IPv4, and with nftables' tproxy: %s",
                       strerror(-r));
        if (h->server.db.version != 0 && h->server.db.version < VERSION_MIN)
                REFUSE(h, "PostgreSQL", "failoverd needs version %d or later", VERSION_MIN);
        if (h->server.has_citus)
                REFUSE(h, "shared_preload_libraries", "failoverd does not manage Citus");
        if (h->server.pending[0])
                RISK(h, "PostgreSQL", "it needs a restart for %s; do that with patronictl first",
                     h->server.pending);
        for (; feeder; feeder = feeder->next)
                RISK(h, feeder->program,
                     "it may build a load balancer's list of servers from Patroni's keys, which will expire; stop and disable it, and keep the list as it is");
        for (const struct moved_address *vip = h->mover.vips; vip; vip = vip->next)
                if (vip_managers_is_here(vip) != leads)
                        REFUSE(h, vip->address,
                               leads ? "it is not on the leader" : "it is on a standby");
        if (file_exists(h->c->options.config))
                REFUSE(h, h->c->options.config,
                       "failoverd is configured here already; move that file away first");
}

enum ctl_exit survey_node(struct handover *h)
{
        const struct ctl_options *o = &h->c->options;
        bool is_running;

        CTL_TRY(find_process(h, o->n_arguments > 0 ? o->arguments[0] : NULL));
        CTL_TRY(survey_settings(h));
        is_running = listens_here(h) && ask_cluster(h);
        if (!is_running)
                guess_cluster(h);
        if (server_survey(h) && handover_count_members(h) > 0)
                server_judge_room(h, "ARRAY[]");
        vip_managers_survey(h, o->arguments + 1, o->n_arguments > 1 ? o->n_arguments - 1 : 0);
        if (is_running) {
                judge_cluster(h);
                judge_machine(h);
        }
        return CTL_YES;
}
