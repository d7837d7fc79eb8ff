/* to-patroni: the steps of leave.c, undone in the opposite order. */
#include <errno.h>
#include <fnmatch.h>
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

#define STAGE_READY "ready"
#define STAGE_LEADS "leads"
#define RESTART_PAUSE (3 * USEC_PER_SEC)
/* Patroni sets these itself. */
#define OWN_PARAMETERS                                                                             \
        "@(listen_addresses|port|cluster_name|hba_file|ident_file|synchronous_standby_names|primary_*|recovery_*|restore_command)"

static const struct conf_service *service_of(const struct handover *h)
{
        return h->c->conf ? conf_service_by_name(h->c->conf, h->terms.service) : NULL;
}

/* Without a finished handover, Patroni has not been touched. */
static bool has_left(const struct run *r)
{
        const struct handover *h = r->userdata;

        return h->has_left;
}

static bool has_database(const struct run *r)
{
        return has_left(r) && handover_has_database(r);
}

static bool is_primary(const struct run *r)
{
        return has_left(r) && handover_is_primary(r);
}

static bool is_standby(const struct run *r)
{
        return has_left(r) && handover_is_standby(r);
}

static bool is_sync_primary(const struct run *r)
{
        const struct handover *h = r->userdata;

        return is_primary(r) && h->is_sync;
}

static bool is_moving_primary(const struct run *r)
{
        return is_primary(r) && handover_has_mover(r);
}

static bool is_moving_standby(const struct run *r)
{
        return is_standby(r) && handover_has_mover(r);
}

/* --- failoverd lets go */

static enum ctl_exit begin(struct run *r)
{
        return handover_enter(r->userdata, "returning");
}

static enum step_state look_at_removed(struct run *r)
{
        struct handover *h = r->userdata;

        /* The agent guards the database for as long as the executor has the file of a hold. */
        if (bool_at(r->service, "paused") ||
            file_exists(host_print(h->host, "%s/%s.hold", r->c->conf->node.run_dir,
                                   service_of(h)->name)))
                return run_wait(r, "failoverd has not let go yet");
        h->primary = host_text(h->host, text_at(r->service, "last_master"));
        return handover_save(h) == CTL_YES ? STEP_DONE : run_end_told(r, CTL_NO);
}

/* Until the pause, the master may change. */
static enum step_state look_at_removal(struct run *r)
{
        struct handover *h = r->userdata;

        ctl_pause(ASKING_INTERVAL);
        if (!run_fetch(r))
                return run_wait(r, "failoverd does not answer here");
        if (bool_at(r->service, "removed"))
                return look_at_removed(r);
        if (handover_has_database(r) && !stand_in_announce(h, STAGE_READY))
                return handover_retry(r);
        if (!is_at(r->service, "holder", r->here))
                return run_wait(r, "the command has not been run on all nodes yet");
        for (const struct patroni_member *m = h->members; m; m = m->next)
                if (!streq(m->name, r->here) && !rest_ask_stage(h, m->name)[0])
                        return run_wait(r, "the command has not been run on %s yet", m->name);
        return bool_at(r->service, "paused") && r->has_acted && !pause_is_kept(r->service)
                       ? run_wait(r, "the members have not confirmed the pause yet")
                       : STEP_READY;
}

static enum ctl_exit remove_service(struct run *r)
{
        struct handover *h = r->userdata;
        char url[CTL_URL_SIZE];

        if (h->is_sync)
                CTL_TRY(server_pin_for_failoverd(h));
        if (!r->has_acted || !pause_is_kept(r->service))
                return pause_keep_master(r->c, true);
        order_url(url, service_of(h)->name, "remove");
        return run_post(r, url);
}

/* The agent would leave Debian's units to start the database at boot, beside Patroni. */
static enum ctl_exit disown(struct run *r)
{
        struct handover *h = r->userdata;
        const char *file = h->server.file;
        const char *start = host_print(h->host, "%.*s/start.conf", (int)(strrchr(file, '/') - file),
                                       file);
        json_auto_t *lines = json_array();

        CTL_TRY(ctl_run_agent_job(r->c, "disown", handover_is_primary(r), lines));
        return file_exists(start) ? server_write_file(h, &(struct source){ start, "manual\n" })
                                  : CTL_YES;
}

static enum ctl_exit pin(struct run *r)
{
        return server_pin_for_patroni(r->userdata);
}

static enum ctl_exit close_port(struct run *r)
{
        struct handover *h = r->userdata;

        if (file_remove(handover_path(h, CONFIGURATION_PORT_FILE)) < 0)
                return ctl_fail(r->c, CTL_NO, "cannot remove %s",
                                handover_path(h, CONFIGURATION_PORT_FILE));
        return handover_reload(h);
}

static enum step_state look_at_port(struct run *r)
{
        if (rest_ask_state(r->userdata, "/liveness").status == 0)
                return STEP_DONE;
        return r->has_acted
                       ? run_wait(
                                 r,
                                 "failoverd still listens there; remove its patroni_api block, and reload")
                       : STEP_READY;
}

/* --- Patroni takes hold */

/* The cluster's settings in Patroni's store; a new object, or NULL. */
static json_t *read_store(struct handover *h)
{
        static const char *const show[] = { "show-config", NULL };
        _cleanup_(document_done) struct document d = { 0 };
        const char *text = rest_patronictl(h, show, NULL);

        if (text && yaml_read_text(&d, &(struct source){ "patronictl show-config", text }) < 0) {
                h->host->error = "Patroni's store no longer has this cluster";
                return NULL;
        }
        return TAKE_PTR(d.tree);
}

/* What the administrator has changed since the handover, and Patroni would write over. */
static json_t *find_changes(struct handover *h)
{
        json_auto_t *now = server_read_settings(h);
        const json_t *before = h->baseline;
        json_t *changes = now ? json_pack("{s:{}}", "parameters") : NULL, *value;
        const char *name;

        json_object_foreach(value_at(now, "parameters"), name, value)
                if (!json_equal(value, json_object_get(value_at(before, "parameters"), name)) &&
                    fnmatch(OWN_PARAMETERS, name, FNM_EXTMATCH) != 0)
                        json_object_set(value_at(changes, "parameters"), name, value);
        if (now && handover_setting(h, "postgresql.pg_hba") &&
            !json_equal(value_at(now, "pg_hba"), value_at(before, "pg_hba")))
                json_object_set(changes, "pg_hba", value_at(now, "pg_hba"));
        return changes;
}

/* Patroni drops each slot that it does not know. It would restart the standbys to copy a logical one that it does know. */
static bool spare_slots(struct handover *h, const json_t *config, json_t *patch)
{
        const char *answer = server_ask(
                h,
                "SELECT json_agg(json_build_object('name', slot_name)) FROM pg_replication_slots"
                " WHERE NOT temporary AND slot_name !~ '^failoverd_' AND slot_name::text <> ALL (%s)",
                server_member_slots(h));
        json_auto_t *slots = answer ? json_loads(answer, 0, NULL) : NULL;
        json_auto_t *spared = has_value(config, "ignore_slots")
                                      ? json_deep_copy(value_at(config, "ignore_slots"))
                                      : json_array();
        json_t *slot;
        size_t i;

        json_array_foreach(slots, i, slot) {
                const char *name = text_at(slot, "name");
                const json_t *permanent = json_object_get(value_at(config, "slots"), name);
                bool is_logical = translation_is_logical_slot(h, permanent);

                if (is_logical && !has_value(patch, "slots"))
                        json_object_set_new(patch, "slots", json_object());
                if (is_logical)
                        json_object_set_new(value_at(patch, "slots"), name, json_null());
                if ((!permanent || is_logical) && !find_by(spared, "name", name))
                        json_array_append(spared, slot);
        }
        if (json_array_size(spared) > 0)
                json_object_set(patch, "ignore_slots", spared);
        return answer != NULL;
}

/*
 * Patroni's record of its synchronous standby is out of date, and it writes synchronous_standby_names only when that
 * record changes. So it starts with synchronous_mode off, behind the pin. Its slots are made now, or commits would wait
 * while a standby asks for one in vain.
 */
static enum ctl_exit prepare_store(struct run *r)
{
        struct handover *h = r->userdata;
        json_auto_t *config = read_store(h);
        json_auto_t *patch = json_pack("{s:b, s:b, s:O}", "pause", true, "synchronous_mode", false,
                                       "postgresql", h->changes);
        const json_t *use_slots = value_at(config, "postgresql.use_slots");

        CTL_TRY(host_check(h->host, config && spare_slots(h, config, patch)));
        if (!use_slots || document_is_on(use_slots))
                CTL_TRY(SERVER_DO(
                        h,
                        "SELECT pg_create_physical_replication_slot(name, true) FROM unnest(%s) name"
                        " WHERE name <> translate(lower('%s'), '-.', '__')"
                        " AND name NOT IN (SELECT slot_name FROM pg_replication_slots)",
                        server_member_slots(h), h->name));
        return rest_edit_config(h, TAKE_PTR(patch));
}

static enum step_state look_at_turn(struct run *r)
{
        struct handover *h = r->userdata;

        ctl_pause(ASKING_INTERVAL);
        if (strcmp(rest_ask_stage(h, h->primary), STAGE_LEADS) != 0)
                return run_wait(r, "Patroni does not lead on %s yet", h->primary);
        return STEP_DONE;
}

static enum ctl_exit start_patroni(struct run *r)
{
        struct handover *h = r->userdata;

        return unit_restore(h->host, &h->process);
}

/*
 * While its store still has the record of its last run, Patroni takes the stand-in for another node of its name, and
 * exits. Not every unit starts it again.
 */
static enum step_state look_at_start(struct run *r)
{
        struct handover *h = r->userdata;
        const char *unit = h->process.unit;

        if (!r->has_acted)
                return STEP_READY;
        if (rest_ask_state(h, "/liveness").status != 0)
                return STEP_DONE;
        ctl_pause(ASKING_INTERVAL);
        if (!unit_is_active(unit)) {
                ctl_pause(RESTART_PAUSE);
                unit_forget_failure(unit); /* or systemd would limit the starts */
                (void)SYSTEMCTL(h->host, "start", unit); /* the next look tells */
        }
        return run_wait(r, "Patroni does not answer here yet; see \"journalctl -u %s\"", unit);
}

static enum step_state look_at_standbys(struct run *r)
{
        struct handover *h = r->userdata;
        const struct rest_state leader = rest_ask_state(h, "/leader");
        json_auto_t *cluster = rest_ask_here(h, "/cluster");
        const char *n_ours;

        ctl_pause(ASKING_INTERVAL);
        if (leader.status != 200)
                return run_wait(r, "Patroni does not lead here yet; see \"journalctl -u %s\"",
                                h->process.unit);
        if (!stand_in_announce(h, STAGE_LEADS))
                return handover_retry(r);
        for (const struct patroni_member *m = h->members; m; m = m->next)
                if (!find_by(value_at(cluster, "json.members"), "name", m->name))
                        return run_wait(r, "Patroni does not run on %s yet", m->name);
        n_ours = server_ask(
                h,
                "SELECT count(*) FILTER (WHERE usename = 'failoverd') = 0"
                " AND count(*) FILTER (WHERE state = 'streaming') >= %zu FROM pg_stat_replication",
                handover_count_members(h) - 1);
        if (!n_ours)
                return handover_retry(r);
        return strcmp(n_ours, "t") == 0
                       ? STEP_DONE
                       : run_wait(r, "the standbys do not follow Patroni's leader yet");
}

static enum ctl_exit turn_sync_on(struct run *r)
{
        struct handover *h = r->userdata;
        const struct conf_service *s = service_of(h);
        bool was_quorum = h->terms.any && s->sync_standbys.any;

        return rest_edit_config(h,
                                json_pack("{s:o, s:b, s:i}", "synchronous_mode",
                                          was_quorum ? json_string("quorum") : json_true(),
                                          "synchronous_mode_strict", s->replication == CONF_STRICT,
                                          "synchronous_node_count", (int)s->sync_standbys.number));
}

/* The agent has left the pin at the end of postgresql.conf, so that file must be Patroni's again. */
static enum step_state look_at_sync(struct run *r)
{
        struct handover *h = r->userdata;
        const char *is_set = server_ask(
                h,
                "SELECT EXISTS (SELECT FROM pg_file_settings WHERE name = 'synchronous_standby_names'"
                " AND setting NOT IN ('', '*') AND sourcefile = current_setting('config_file'))"
                " AND pg_read_file(current_setting('config_file')) !~ 'removed from failoverd'");

        ctl_pause(ASKING_INTERVAL);
        if (!is_set)
                return handover_retry(r);
        if (r->has_acted)
                return STEP_DONE;
        return strcmp(is_set, "t") == 0
                       ? STEP_READY
                       : run_wait(r, "Patroni has not chosen a synchronous standby yet");
}

static enum ctl_exit unpin(struct run *r)
{
        struct handover *h = r->userdata;

        return SERVER_DO(h, "ALTER SYSTEM RESET synchronous_standby_names;\n"
                            "SELECT pg_reload_conf()");
}

static enum ctl_exit start_mover(struct run *r)
{
        struct handover *h = r->userdata;

        return unit_restore(h->host, &h->mover.process);
}

/* Standbys take the end of the pause as the sign that the primary has its address back. */
static enum step_state look_at_resume(struct run *r)
{
        const struct rest_state state = rest_ask_state(r->userdata, "/patroni");
        const struct rest_state config = rest_ask_state(r->userdata, "/config");

        ctl_pause(ASKING_INTERVAL);
        if (config.status == 200 && !config.is_paused && !state.is_paused)
                return STEP_DONE;
        return handover_is_primary(r) && !r->has_acted ? STEP_READY
                                                       : run_wait(r, "Patroni is still paused");
}

static enum ctl_exit resume(struct run *r)
{
        return rest_edit_config(r->userdata, json_pack("{s:n}", "pause"));
}

static enum ctl_exit tidy_database(struct run *r)
{
        struct handover *h = r->userdata;

        return SERVER_DO(
                h,
                "SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots"
                " WHERE slot_name ~ '^failoverd_' AND NOT active;\n%s",
                handover_is_primary(r) ? "ALTER ROLE failoverd NOLOGIN" : "");
}

static enum ctl_exit stop_daemon(struct run *r)
{
        struct handover *h = r->userdata;

        return host_check(h->host, SYSTEMCTL(h->host, "disable", "--now", DAEMON_UNIT));
}

/* The state may hold the evidence of lost transactions, so nothing is deleted. The configuration goes last. */
static enum ctl_exit put_aside(struct run *r)
{
        struct handover *h = r->userdata;
        const char *const paths[] = { r->c->conf ? r->c->conf->node.data_dir : "",
                                      handover_path(h, "pgpass"), r->c->options.config };
        long long now = (long long)(clock_wall() / USEC_PER_SEC);

        for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
                if (rename(paths[i], host_print(h->host, "%s.until-%lld", paths[i], now)) < 0 &&
                    errno != ENOENT)
                        fprintf(stderr,
                                "failoverctl: warning: move %s away before the next handover: %s\n",
                                paths[i], strerror(errno));
        words_print(r->result, sizeof(r->result), "failoverd has left %s", h->name);
        return handover_enter(h, "returned");
}

/* clang-format off */
static const struct step steps[] = {
        { "begin",    NULL, .act = begin, .binds = "the other nodes go on with it" },
        { "remove",   "stand in for Patroni's port, wait for all nodes, and end failover; commits keep waiting", .applies = has_left,
          .look = look_at_removal, .act = remove_service, PATIENT },
        { "hold",     NULL, .applies = is_moving_primary, .act = movers_hold },
        { "disown",   "remove failoverd's settings from the database, which goes on", .applies = has_database, .act = disown },
        { "pin",      NULL, .applies = is_sync_primary, .act = pin },
        { "port",     "give Patroni's port up", .applies = has_database, .look = look_at_port, .act = close_port, LIMITED },
        { "store",    "give Patroni the settings and slots that are new", .applies = is_primary, .act = prepare_store },
        { "turn",     "wait until Patroni leads on the primary", .applies = is_standby, .look = look_at_turn, PATIENT },
        { "start",    "enable and start Patroni, paused", .applies = has_database, .look = look_at_start, .act = start_patroni, LIMITED },
        { "follow",   "wait until replication runs under Patroni", .applies = is_primary, .look = look_at_standbys, PATIENT },
        { "sync",     "turn Patroni's synchronous mode on", .applies = is_sync_primary, .act = turn_sync_on },
        { "unpin",    "leave the choice of synchronous standbys to Patroni", .applies = is_sync_primary, .look = look_at_sync, .act = unpin, LIMITED },
        { "mover",    "enable and start the mover of the virtual IP", .applies = is_moving_primary, .act = start_mover },
        { "release",  "leave the virtual IP to it", .applies = is_moving_primary, .look = movers_look_for_release, .act = movers_release, LIMITED },
        { "calm",     NULL, .applies = is_moving_primary, .look = movers_look_for_calm, .act = movers_end_bridge, LIMITED },
        { "resume",   "resume Patroni", .applies = has_database, .look = look_at_resume, .act = resume, PATIENT },
        { "answer",   "let Patroni answer the health checks", .applies = has_database, .look = stand_in_look_for_end, .act = stand_in_end, LIMITED },
        { "movers",   "enable and start the mover of the virtual IP", .applies = is_moving_standby, .act = start_mover },
        { "tidy",     "drop failoverd's slots, and lock its role", .applies = has_database, .act = tidy_database },
        { "stop",     "stop and disable failoverd", .act = stop_daemon },
        { "aside",    "rename its configuration and its state", .act = put_aside },
};
/* clang-format on */

const struct procedure to_patroni = { .name = "to-patroni",
                                      .command = "to-patroni",
                                      STEPS(steps),
                                      .is_local = true,
                                      .undoes = "from-patroni" };

/* --- Before the first step */

static void judge_cluster(struct handover *h, const json_t *service)
{
        const struct conf_service *s = service_of(h);
        const struct moved_address *vip;
        const json_t *node;
        size_t i, n_vips;

        LL_COUNT(h->terms.vips, vip, n_vips);
        if (h->c->conf->n_services > 1)
                REFUSE(h, "services",
                       "failoverd will be stopped, so remove its other services first");
        if (s->n_vips != n_vips || s->n_elastic_ips > 0)
                RISK(h, "addresses",
                     "those that were added since the handover would stay on the present master");
        if (!bool_at(service, "removed") && !has_text(service, "holder"))
                REFUSE(h, s->name, "it has no master");
        if (s->n_members != handover_count_members(h))
                REFUSE(h, "members",
                       "they have changed since the handover; Patroni must find the same nodes");
        json_array_foreach(value_at(service, "nodes"), i, node)
                if (!bool_at(service, "removed") && !ctl_is_holder(service, node) &&
                    (problems_node_is_silent(service, node) || !bool_at(node, "streaming")))
                        REFUSE(h, text_at(node, "node"),
                               "it does not stream from the master; repair it first");
}

static void judge_patroni(struct handover *h)
{
        const char *const units[] = { h->process.unit, h->mover.process.unit };
        json_auto_t *config = read_store(h);
        json_t *changes = find_changes(h), *value;
        const char *name;

        for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
                if (units[i][0] && !unit_is_loaded(units[i]))
                        REFUSE(h, units[i], "it is missing or masked; install it again");
        if (!config || !changes)
                REFUSE(h, "Patroni", "%s", h->host->error);
        h->changes = host_keep(h->host, changes);
        json_object_foreach(value_at(config, "slots"), name, value)
                if (translation_is_logical_slot(h, value))
                        note_add(
                                h, (struct note){ NOTE_CHANGED, name, NULL },
                                "this logical slot moves to ignore_slots; put it back into slots when Patroni may restart the standbys to copy it");
        json_object_foreach(value_at(changes, "parameters"), name, value) {
                if (json_object_get(value_at(h->local, "postgresql.parameters"), name))
                        RISK(h, name,
                             "it has changed, but the old value in %s would win; copy it there",
                             h->process.file);
                else
                        note_add(h, (struct note){ NOTE_CHANGED, name, NULL },
                                 "the master's value goes into Patroni's settings");
        }
        if (has_value(changes, "pg_hba") && has_value(h->local, "postgresql.pg_hba"))
                RISK(h, "pg_hba",
                     "it has changed, but the old rules in %s would win; copy the new ones there",
                     h->process.file);
}

static enum ctl_exit prepare(struct handover *h)
{
        const json_t *service = ctl_service_in(ctl_fetch_status_here(h->c), h->terms.service);
        bool has_server = handover_has_server(h);

        if (streq(h->phase, "leaving")) {
                const struct rest_state state = has_server ? rest_ask_state(h, "/patroni")
                                                           : (struct rest_state){ 0 };

                if (has_server && (!state.is_patronis || state.is_paused))
                        return ctl_fail(
                                h->c, CTL_REFUSED,
                                "the handover has paused Patroni; finish it first: failoverctl from-patroni");
                return CTL_YES;
        }
        if (!service || !service_of(h))
                return ctl_fail(h->c, CTL_UNKNOWN, "failoverd must run here, with the service %s",
                                h->terms.service);
        h->has_left = has_server || integer_at(service, "epoch") > 0;
        h->is_sync = service_of(h)->replication != CONF_ASYNC;
        h->primary = host_text(h->host, text_at(service, "holder"));
        if (has_server) {
                judge_cluster(h, service);
                judge_patroni(h);
        }
        return notes_tell(h, NULL);
}

enum ctl_exit ctl_to_patroni(struct ctl *c)
{
        _cleanup_(host_done) struct host host = { .c = c, .error = "" };
        struct handover h;
        struct procedure p = to_patroni;

        handover_init(&h, &host);
        if (geteuid() != 0 || c->options.endpoint)
                return ctl_fail(
                        c, CTL_USAGE,
                        "to-patroni changes this machine, so it needs root and takes no --endpoint");
        if (!handover_load(&h))
                return ctl_fail(
                        c, CTL_NO,
                        "this node has not come from Patroni by \"failoverctl from-patroni\"");
        if (file_exists(c->options.config))
                CTL_TRY(ctl_find_endpoints(c));
        c->options.arguments[0] = h.terms.service;
        c->options.n_arguments = 1;
        if (streq(h.phase, "returned")) {
                p.n_steps = 0;
        } else if (!streq(h.phase, "returning")) {
                CTL_TRY(prepare(&h));
                if (c->options.dry_run && c->options.json)
                        return CTL_YES;
        }
        return procedure_run(c, &p, &h);
}
