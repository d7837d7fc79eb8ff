/* Finds Patroni on this machine, reads it, and says what would keep a handover from being safe. */
#include <fnmatch.h>
#include <limits.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "system/files.h"
#include "system/io.h"

enum {
        VERSION_MIN = 13,
        LAG_MAX = 16 * 1024 *
                  1024, /* bytes; commits wait while a standby reconnects and catches up */
};

/* --- Patroni's own settings */

static const char *file_of(struct handover *h, const json_t *process)
{
        const json_t *word;
        size_t i;

        json_array_foreach(value_at(process, "arguments"), i, word) {
                const char *text = text_at(word, "");

                if (text[0] != '-')
                        return text[0] == '/'
                                       ? text
                                       : handover_print(h, "%s/%s", text_at(process, "cwd"), text);
        }
        return "";
}

static bool is_same_file(const char *a, const char *b)
{
        _cleanup_(freep) char *one = realpath(a, NULL), *other = realpath(b, NULL);

        return one && other && strcmp(one, other) == 0;
}

/* A dry run can do with a file alone. */
static enum ctl_exit find_process(struct handover *h, const char *file)
{
        json_auto_t *processes = host_find_processes(h, "patroni?(.py)");
        char cwd[PATH_MAX];
        json_t *process;
        size_t i;

        json_array_foreach(processes, i, process) {
                if (file && !is_same_file(file, file_of(h, process)))
                        continue;
                if (has_value(h->facts, "process"))
                        return ctl_fail(
                                h->c, CTL_USAGE,
                                "Patroni runs several times here; name the file of one: %s or %s",
                                handover_fact(h, "process.file"), file_of(h, process));
                json_object_set_new(process, "file", json_string(file_of(h, process)));
                handover_set(h, "process", json_incref(process));
        }
        if (has_value(h->facts, "process"))
                return CTL_YES;
        if (!file)
                return ctl_fail(h->c, CTL_NO,
                                "Patroni does not run here%s; to read its files anyway, name them",
                                geteuid() == 0 ? "" : ", or only root can see it");
        handover_set(
                h, "process",
                json_pack("{s:s, s:s}", "file", file, "cwd", getcwd(cwd, sizeof(cwd)) ? cwd : "/"));
        return CTL_YES;
}

static enum ctl_exit read_settings(struct handover *h)
{
        static const char *const needed[] = { "scope", "name", "postgresql.data_dir",
                                              "restapi.listen" };
        _cleanup_(document_done) struct document d = { 0 };
        const char *file = handover_fact(h, "process.file");

        if ((file[0] && yaml_read_path(&d, file) < 0) ||
            variables_read_patroni(&d, value_at(h->facts, "process.variables")) < 0)
                return ctl_fail(h->c, CTL_USAGE, "%s", d.error);
        for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++)
                if (!handover_text(h, value_at(d.tree, needed[i]))[0])
                        note_add(h,
                                 (struct note){ NOTE_REFUSED, needed[i],
                                                text_at(json_object_get(d.places, needed[i]), "") },
                                 "Patroni needs a value here, from %s or from its variables",
                                 file[0] ? file : "a file");
        handover_set(h, "local", d.tree ? TAKE_PTR(d.tree) : json_object());
        h->places = TAKE_PTR(d.places);
        if (!has_value(h->facts, "name"))
                handover_set(h, "name",
                             json_string(handover_text(h, value_at(h->facts, "local.name"))));
        return CTL_YES;
}

/* --- The cluster */

/* Only this machine is asked, whatever a file says. */
static bool listens_here(struct handover *h)
{
        _cleanup_(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct sockaddr_in own = { .sin_family = AF_INET };
        struct endpoint at;

        if (has_value(h->facts, "process.pid"))
                return true;
        if (!rest_find_endpoint(h, &at) || at.address.family != AF_INET)
                return false;
        own.sin_addr = at.address.v4;
        return bind(fd, (struct sockaddr *)&own, sizeof(own)) == 0;
}

static bool ask_cluster(struct handover *h)
{
        static const char *const questions[][2] = { { "config", "/config" },
                                                    { "cluster", "/cluster" },
                                                    { "state", "/patroni" } };

        for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++) {
                json_auto_t *answer = rest_ask_here(h, questions[i][1]);

                if (integer_at(answer, "status") != 0)
                        h->error = handover_print(h, "%s gives the status %d", questions[i][1],
                                                  (int)integer_at(answer, "status"));
                if (!json_is_object(value_at(answer, "json")) ||
                    (i < 2 && integer_at(answer, "status") != 200))
                        return false;
                handover_set(h, questions[i][0], json_incref(value_at(answer, "json")));
        }
        return true;
}

/* So that a dry run still shows the translation. */
static void guess_cluster(struct handover *h)
{
        const json_t *first = value_at(h->facts, "local.bootstrap.dcs");
        const char *address = handover_fact(h, "local.postgresql.connect_address");

        if (!address[0])
                address = handover_fact(h, "local.restapi.connect_address");
        handover_set(h, "config", json_is_object(first) ? json_deep_copy(first) : json_object());
        handover_set(h, "cluster",
                     json_pack("{s:[{s:s, s:s}]}", "members", "name", handover_fact(h, "name"),
                               "host",
                               handover_print(h, "%.*s", (int)strcspn(address, ":"), address)));
        REFUSE(h, "Patroni",
               "%s; the translation above knows only this node, and takes bootstrap.dcs for the cluster's settings",
               h->error[0] ? h->error : "it does not run here");
}

static void judge_member(struct handover *h, const json_t *member)
{
        const char *name = text_at(member, "name");
        const json_t *lag = value_at(member, "lag");
        bool leads = is_at(member, "role", "leader") || is_at(member, "role", "standby_leader");

        if (!name_is_valid(name))
                REFUSE(h, name,
                       "a member's name can have only letters, digits, \".\", \"_\" and \"-\"");
        if (!is_at(member, "state", "running") && !is_at(member, "state", "streaming"))
                REFUSE(h, name, "it is %s; repair or remove it first", text_at(member, "state"));
        else if (!leads && lag && (!json_is_integer(lag) || json_integer_value(lag) > LAG_MAX))
                RISK(h, name, "it lags behind (%s); wait until it has caught up",
                     handover_text(h, lag));
        if (bool_at(member, "pending_restart"))
                RISK(h, name, "it needs a restart for its settings; do that with patronictl first");
        if (integer_at(member, "port") != integer_at(h->facts, "server.port"))
                REFUSE(h, name, "failoverd needs the same port on all nodes, but this one has %d",
                       (int)integer_at(member, "port"));
}

static void judge_cluster(struct handover *h)
{
        const json_t *members = value_at(h->facts, "cluster.members"), *member;
        size_t i;

        json_array_foreach(members, i, member)
                judge_member(h, member);
        if (json_array_size(members) < 2)
                REFUSE(h, "members",
                       "the cluster has no standby; use \"failoverctl setup\" for a single database");
        if (!find_by(members, "role", "leader") && !find_by(members, "role", "standby_leader"))
                REFUSE(h, "members", "the cluster has no leader");
        if (has_value(h->facts, "cluster.scheduled_switchover"))
                REFUSE(h, "switchover", "one is scheduled; cancel it with patronictl flush");
}

/* --- This machine */

static void judge_unit(struct handover *h)
{
        static const char *const show[] = { "show-config", NULL };
        const char *unit = handover_fact(h, "process.unit"), *others;

        if (!unit[0]) {
                REFUSE(h, "Patroni",
                       "it must run as a systemd unit, so that it can be stopped for good, and started again");
                return;
        }
        if (!rest_patronictl(h, show, NULL))
                REFUSE(h, "patronictl", "it must work for the user %s, but: %s",
                       handover_fact(h, "process.user"), h->error);
        others = HOST_SYSTEMCTL(h, "show", "--value", "--property=RequiredBy,BoundBy,ConsistsOf",
                                unit);
        for (; others && *(others += strspn(others, " \n")); others += strcspn(others, " \n")) {
                const char *other = handover_print(h, "%.*s", (int)strcspn(others, " \n"), others);

                if (HOST_SYSTEMCTL(h, "is-active", other))
                        REFUSE(h, other, "it would stop together with %s; make it Wants= instead",
                               unit);
        }
}

static void judge_machine(struct handover *h)
{
        json_auto_t *feeders = host_find_processes(h, "@(confd|consul-template)");
        bool leads = is_at(
                find_by(value_at(h->facts, "cluster.members"), "name", handover_fact(h, "name")),
                "role", "leader");
        const json_t *server = value_at(h->facts, "server"), *item;
        int r = stand_in_check(h);
        size_t i;

        judge_unit(h);
        if (r < 0)
                REFUSE(h, "restapi.listen",
                       "its checks can be kept up only with IPv4, and with nftables' tproxy: %s",
                       strerror(-r));
        if (has_value(server, "version") && integer_at(server, "version") < VERSION_MIN)
                REFUSE(h, "PostgreSQL", "failoverd needs version %d or later", VERSION_MIN);
        if (bool_at(server, "has_citus"))
                REFUSE(h, "shared_preload_libraries", "failoverd does not manage Citus");
        if (has_text(server, "pending"))
                RISK(h, "PostgreSQL", "it needs a restart for %s; do that with patronictl first",
                     text_at(server, "pending"));
        json_array_foreach(feeders, i, item)
                RISK(h, text_at(item, "program"),
                     "it may build a load balancer's list of servers from Patroni's keys, which will expire; stop and disable it, and keep the list as it is");
        json_array_foreach(value_at(h->facts, "mover.vips"), i, item)
                if (movers_is_here(item) != leads)
                        REFUSE(h, text_at(item, "address"),
                               leads ? "it is not on the leader" : "it is on a standby");
        if (file_exists(h->c->options.config))
                REFUSE(h, h->c->options.config,
                       "failoverd is configured here already; move that file away first");
}

enum ctl_exit survey_node(struct handover *h)
{
        const struct ctl_options *o = &h->c->options;
        bool is_running;

        SETUP_TRY(find_process(h, o->n_arguments > 0 ? o->arguments[0] : NULL));
        SETUP_TRY(read_settings(h));
        is_running = listens_here(h) && ask_cluster(h);
        if (!is_running)
                guess_cluster(h);
        database_survey(h);
        movers_survey(h, o->arguments + 1, o->n_arguments > 1 ? o->n_arguments - 1 : 0);
        if (is_running) {
                judge_cluster(h);
                judge_machine(h);
        }
        return CTL_YES;
}
