/* to-patroni: the steps of leave.c, undone in the opposite order. */
#include <errno.h>
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

#define STAGE_READY "ready"
#define STAGE_LEADS "leads"
#define RESTART_INTERVAL (3 * USEC_PER_SEC)
#define ALONE_TIMEOUT                                                                              \
        (10 * USEC_PER_SEC) /* in which an attendant learns whether the others go on */
#define OUTDATED_MIN (2 * USEC_PER_SEC) /* a shorter difference may be the removal itself */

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
        const struct handover *h = r->userdata;

        return has_left(r) && handover_is_primary(r) && !h->has_lost;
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

static bool lacks_mover(const struct run *r)
{
        const struct handover *h = r->userdata;

        return has_database(r) && handover_has_vip_manager(r) &&
               (!h->is_retreat || h->has_stopped_mover);
}

static bool is_moving_primary(const struct run *r)
{
        return lacks_mover(r) && is_primary(r);
}

static bool is_moving_standby(const struct run *r)
{
        return lacks_mover(r) && !is_primary(r);
}

static bool has_stray_address(const struct run *r)
{
        const struct handover *h = r->userdata;

        return lacks_mover(r) && h->has_lost;
}

static bool is_pinned(const struct run *r)
{
        const struct handover *h = r->userdata;

        return h->is_pinned;
}

static bool is_pinned_primary(const struct run *r)
{
        return is_pinned(r) && is_primary(r);
}

/* A Patroni that has run all the time has kept its own synchronous standbys. */
static bool restarts_sync(const struct run *r)
{
        const struct handover *h = r->userdata;

        return is_sync_primary(r) && (!h->is_retreat || h->has_stopped);
}

static bool keeps_sync(const struct run *r)
{
        return is_pinned_primary(r) && !restarts_sync(r);
}

static bool owes_sync(const struct run *r)
{
        const struct handover *h = r->userdata;

        return h->is_sync && (h->has_rescued || h->has_lost);
}

static enum step_state saved(struct run *r)
{
        return handover_save(r->userdata) == CTL_YES ? STEP_DONE : run_end_told(r, CTL_NO);
}

static bool has_lost_database(struct handover *h)
{
        enum server_role role = server_ask_role(h);

        return role == SERVER_DOWN || role == SERVER_STANDBY;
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
        h->has_removed = true;
        h->has_lost = handover_is_primary(r) && has_lost_database(h);
        return saved(r);
}

/* The wait for the other nodes can be long, and failoverd is still in charge, so the truth may change. */
static bool stand_in_truthfully(struct run *r)
{
        struct handover *h = r->userdata;

        if (!bool_at(r->service, "paused") && stand_in_is_outdated(h)) {
                ctl_pause(OUTDATED_MIN);
                if (stand_in_is_outdated(h) && run_fetch(r) && !bool_at(r->service, "paused") &&
                    !bool_at(r->service, "removed"))
                        (void)stand_in_end(r); /* or the next look tries again */
        }
        return stand_in_announce(h, STAGE_READY);
}

/* The operator's command is gone, and nothing has happened yet. The next one makes its checks anew. */
static enum step_state withdraw(struct run *r)
{
        struct handover *h = r->userdata;

        if (stand_in_end(r) != CTL_YES)
                return run_end_told(r, CTL_NO);
        ctl_pause(OUTDATED_MIN); /* the master may just have seen the stand-in */
        if (!run_fetch(r) || bool_at(r->service, "master_kept") || bool_at(r->service, "removed"))
                return STEP_WAITS;
        if (handover_enter(h, h->failure[0] ? "leaving" : "left") != CTL_YES)
                return run_end_told(r, CTL_NO);
        return run_give_up(r, "the other nodes have not come, so failoverd stays in charge");
}

static enum step_state look_for_others(struct run *r)
{
        const struct handover *h = r->userdata;

        if (!is_at(r->service, "holder", r->here))
                return run_wait(r, "the command has not been run on all nodes yet");
        /* Once failover is off, it does not help to wait for a node that has died. */
        if (r->is_begun && h->has_removed)
                return r->has_acted && bool_at(r->service, "paused") && !pause_is_kept(r->service)
                               ? run_wait(r, "the members have not confirmed the pause yet")
                               : STEP_READY;
        for (const struct patroni_member *m = h->members; m; m = m->next)
                if (!streq(m->name, r->here) &&
                    run_await(r, m->name, NULL, "the command has not been run on %s yet",
                              m->name) != STEP_DONE)
                        return r->has_complained ? STEP_ENDS : STEP_WAITS;
        return STEP_READY;
}

/* Until the pause, the master may change. */
static enum step_state look_at_removal(struct run *r)
{
        struct handover *h = r->userdata;
        enum step_state state;

        if (!run_fetch(r))
                return run_wait(r, "failoverd does not answer here");
        if (bool_at(r->service, "removed"))
                return look_at_removed(r);
        if (!bool_at(r->service, "paused"))
                h->is_awaited = integer_at(r->service, "replication.copies") > 0;
        state = handover_has_database(r) && !stand_in_truthfully(r) ? handover_retry(r)
                                                                    : look_for_others(r);
        if (state == STEP_WAITS && attendant_is_caller() && !h->has_removed &&
            run_waited(r) > ALONE_TIMEOUT)
                return withdraw(r);
        return state;
}

static enum ctl_exit remove_service(struct run *r)
{
        struct handover *h = r->userdata;
        char url[CTL_URL_SIZE];

        if (h->is_sync)
                CTL_TRY(server_pin_for_failoverd(h, false));
        h->has_removed = true;
        h->primary = h->name;
        CTL_TRY(handover_save(h));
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

        CTL_TRY(ctl_run_agent_job(r->c, "disown", is_primary(r), lines));
        return file_exists(start) ? server_write_file(h, &(struct source){ start, "manual\n" })
                                  : CTL_YES;
}

static enum ctl_exit pin(struct run *r)
{
        return server_pin_for_patroni(r->userdata);
}

static enum ctl_exit remove_port_file(struct run *r)
{
        const char *path = handover_path(r->userdata, CONFIGURATION_PORT_FILE);

        return file_remove(path) < 0 ? ctl_fail(r->c, CTL_NO, "cannot remove %s", path) : CTL_YES;
}

static enum ctl_exit close_port(struct run *r)
{
        CTL_TRY(remove_port_file(r));
        return handover_reload(r->userdata);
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
        json_auto_t *config = agreement_read_store(h);
        json_auto_t *patch = json_pack("{s:b, s:b, s:O, s:{s:b}}", "pause", true,
                                       "synchronous_mode", false, "postgresql", h->changes,
                                       AGREEMENT, "prepared", true);
        const json_t *use_slots = value_at(config, "postgresql.use_slots");

        CTL_TRY(host_check(h->host, config));
        if (bool_at(config, AGREEMENT ".rescued")) {
                h->has_lost = handover_is_primary(r);
                return handover_save(h);
        }
        if (bool_at(config, AGREEMENT ".prepared"))
                return CTL_YES;
        CTL_TRY(host_check(h->host, h->has_lost || spare_slots(h, config, patch)));
        if (is_primary(r) && (!use_slots || document_is_on(use_slots)))
                CTL_TRY(SERVER_DO(
                        h,
                        "SELECT pg_create_physical_replication_slot(name, true) FROM unnest(%s) name"
                        " WHERE name <> translate(lower('%s'), '-.', '__')"
                        " AND name NOT IN (SELECT slot_name FROM pg_replication_slots)",
                        server_member_slots(h), h->name));
        return rest_edit_config(h, TAKE_PTR(patch));
}

/* Tells the others. A Patroni that was stopped begins without synchronous_mode, as after prepare_store(). */
static enum step_state look_at_withdrawal(struct run *r)
{
        struct handover *h = r->userdata;
        json_auto_t *config = agreement_read_store(h);
        json_t *patch;

        if (!config)
                return handover_retry(r);
        patch = json_pack("{s:{s:b, s:n}}", AGREEMENT, "abandoned", true, "adopts");
        if (restarts_sync(r) && !bool_at(config, AGREEMENT ".rescued"))
                json_object_set_new(patch, "synchronous_mode", json_false());
        return rest_try_edit(h, patch) ? STEP_DONE : handover_retry(r);
}

static enum step_state look_at_turn(struct run *r)
{
        struct handover *h = r->userdata;

        if (run_waited(r) > 3 * handover_patience(h) ||
            (run_waited(r) > handover_patience(h) && !rest_ask_stage(r, h->primary)[0]))
                return STEP_DONE;
        return run_await(r, h->primary, STAGE_LEADS, "Patroni does not lead on %s yet", h->primary);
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
        if (!unit_is_active(unit)) {
                r->waiting.interval = RESTART_INTERVAL;
                unit_forget_failure(unit); /* or systemd would limit the starts */
                (void)SYSTEMCTL(h->host, "start", unit); /* the next look tells */
        }
        return run_wait(r, "Patroni does not answer here yet; see \"journalctl -u %s\"", unit);
}

/* The name of Patroni's leader, "" if it has none, or NULL if that is not known. */
static const char *ask_leader(struct handover *h)
{
        json_auto_t *cluster = rest_ask_here(h, "/cluster");
        const json_t *members = value_at(cluster, "json.members");

        return members ? host_text(h->host, text_at(find_by(members, "role", "leader"), "name"))
                       : NULL;
}

static enum step_state look_at_lead(struct run *r)
{
        struct handover *h = r->userdata;
        const char *leader = ask_leader(h);

        h->has_lost = (leader && leader[0] && !streq(leader, h->name)) || has_lost_database(h);
        if (h->has_lost)
                return saved(r);
        return rest_ask_state(h, "/leader").status == 200
                       ? STEP_DONE
                       : run_wait(r, "Patroni does not lead here yet; see \"journalctl -u %s\"",
                                  h->process.unit);
}

/* A standby whose Patroni does not run, or NULL. */
static const char *find_absent(struct handover *h)
{
        json_auto_t *cluster = rest_ask_here(h, "/cluster");

        for (const struct patroni_member *m = h->members; m; m = m->next) {
                const char *state = text_at(
                        find_by(value_at(cluster, "json.members"), "name", m->name), "state");

                if (!streq(m->name, h->primary) && !streq(state, "running") &&
                    !streq(state, "streaming") && !streq(state, "in archive recovery"))
                        return m->name;
        }
        return NULL;
}

/* Commits may be waiting, so it goes on without a standby that is gone, and later without one that is slow. */
static enum step_state look_at_standbys(struct run *r)
{
        struct handover *h = r->userdata;
        const char *absent = find_absent(h), *n_ours;

        if (run_waited(r) > 3 * handover_patience(h) ||
            (run_waited(r) > handover_patience(h) && !(absent && rest_ask_stage(r, absent)[0])))
                return STEP_DONE;
        if (!stand_in_announce(h, STAGE_LEADS))
                return handover_retry(r);
        if (absent)
                return run_wait(r, "Patroni does not run on %s yet", absent);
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

/* What the handover has left as it found it goes back in Patroni's own terms. */
static enum ctl_exit turn_sync_on(struct run *r)
{
        struct handover *h = r->userdata;
        const struct conf_service *s = service_of(h);
        bool was_quorum = h->terms.any && s->sync_standbys.any;
        json_t *patch = json_pack("{s:o, s:b}", "synchronous_mode",
                                  was_quorum ? json_string("quorum") : json_true(),
                                  "synchronous_mode_strict", s->replication == CONF_STRICT);

        if (s->sync_standbys.number != h->terms.count || streq(h->terms.replication, "async"))
                json_object_set_new(patch, "synchronous_node_count",
                                    json_integer(s->sync_standbys.number));
        return rest_edit_config(h, patch);
}

/* Patroni deletes its outdated record in a round without synchronous_mode. */
static enum step_state look_for_round(struct run *r)
{
        if (r->has_acted)
                return STEP_DONE;
        return run_waited(r) > handover_patience(r->userdata) / 3
                       ? STEP_READY
                       : run_wait(r, "Patroni's next round");
}

static enum step_state look_for_new_leader(struct run *r)
{
        const char *leader = ask_leader(r->userdata);

        if (r->has_acted)
                return STEP_DONE;
        return leader && leader[0] ? STEP_READY : run_wait(r, "Patroni has no leader yet");
}

/*
 * The agent has left the pin at the end of postgresql.conf, so that file must be Patroni's again. If Patroni finds no
 * standby, its record promises nothing, and the pin can go too.
 */
static enum step_state look_at_sync(struct run *r)
{
        struct handover *h = r->userdata;
        bool is_late = run_waited(r) > 2 * handover_patience(h) ||
                       (run_waited(r) > handover_patience(h) / 3 && find_absent(h));
        const char *is_set = server_ask(
                h,
                "SELECT pg_is_in_recovery() OR (%s OR EXISTS (SELECT FROM pg_file_settings"
                " WHERE name = 'synchronous_standby_names' AND setting NOT IN ('', '%s')"
                " AND sourcefile = current_setting('config_file')))"
                " AND pg_read_file(current_setting('config_file')) !~ 'removed from failoverd'",
                is_late && service_of(h)->replication != CONF_STRICT ? "true" : "false",
                is_late ? "" : "*");

        if (r->has_acted)
                return STEP_DONE;
        if (!is_set && !h->has_lost && has_lost_database(h)) {
                h->has_lost = true;
                return saved(r);
        }
        if (!is_set)
                return handover_retry(r);
        return strcmp(is_set, "t") == 0
                       ? STEP_READY
                       : run_wait(r, "Patroni has not chosen a synchronous standby yet");
}

static enum ctl_exit unpin(struct run *r)
{
        struct handover *h = r->userdata;

        CTL_TRY(SERVER_DO(h, "ALTER SYSTEM RESET synchronous_standby_names;\n"
                             "SELECT pg_reload_conf()"));
        h->is_pinned = false;
        return handover_save(h);
}

static enum ctl_exit start_vip_manager(struct run *r)
{
        struct handover *h = r->userdata;

        return unit_restore(h->host, &h->mover.process);
}

/*
 * Whether Patroni may elect a leader without the primary. That one may merely be cut off, and a paused Patroni does not
 * demote it. So its commits must depend on standbys that Patroni will take away from it.
 */
static bool may_rescue(struct run *r)
{
        struct handover *h = r->userdata;
        const struct patroni_member *primary = handover_member(h, h->primary);
        const char *leader = ask_leader(h);

        if (h->has_lost)
                return h->is_retreat || !find_absent(h);
        return h->is_sync && h->is_awaited && primary && leader && !leader[0] &&
               ((h->is_retreat && !h->terms.any) || !find_absent(h)) &&
               !server_is_ready(h, primary->host);
}

/* Standbys take the end of the pause as the sign that the primary has its address back. */
static enum step_state look_at_resume(struct run *r)
{
        const struct handover *h = r->userdata;
        const struct rest_state state = rest_ask_state(r->userdata, "/patroni");
        const struct rest_state config = rest_ask_state(r->userdata, "/config");

        if (config.status == 200 && !config.is_paused && !state.is_paused)
                return STEP_DONE;
        if (!r->has_acted && (is_primary(r) || may_rescue(r)))
                return STEP_READY;
        if (r->has_acted || run_waited(r) < handover_patience(h))
                return run_wait(r, "Patroni is still paused");
        return run_wait(r,
                        "Patroni is still paused; if %s is off for good, run \"patronictl resume\"",
                        h->primary);
}

static enum ctl_exit resume(struct run *r)
{
        struct handover *h = r->userdata;

        if (is_primary(r))
                return rest_edit_config(h, json_pack("{s:n, s:n}", "pause", AGREEMENT));
        h->has_rescued = true;
        CTL_TRY(handover_save(h));
        if (!h->is_retreat)
                CTL_TRY(prepare_store(r));
        return rest_edit_config(h,
                                json_pack("{s:n, s:{s:b}}", "pause", AGREEMENT, "rescued", true));
}

/* After a reboot, Patroni has yet to start it. */
static enum step_state look_for_server(struct run *r)
{
        if (r->has_acted)
                return STEP_DONE;
        return server_ask(r->userdata, "SELECT") ? STEP_READY : handover_retry(r);
}

static enum ctl_exit tidy_database(struct run *r)
{
        struct handover *h = r->userdata;

        return SERVER_DO(
                h, "SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots"
                   " WHERE slot_name ~ '^failoverd_' AND NOT active;\n"
                   "SELECT 'ALTER ROLE failoverd NOLOGIN' WHERE NOT pg_is_in_recovery() \\gexec");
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
        { "hold",     NULL, .applies = is_moving_primary, .act = vip_managers_hold },
        { "disown",   "remove failoverd's settings from the database, which goes on", .applies = has_database, .act = disown },
        { "pin",      NULL, .applies = is_sync_primary, .act = pin },
        { "port",     "give Patroni's port up", .applies = has_database, .look = look_at_port, .act = close_port, LIMITED },
        { "store",    "give Patroni the settings and slots that are new", .applies = is_primary, .act = prepare_store },
        { "turn",     "wait until Patroni leads on the primary", .applies = is_standby, .look = look_at_turn, PATIENT },
        { "start",    "enable and start Patroni, paused", .applies = has_database, .look = look_at_start, .act = start_patroni, LIMITED, ASKING },
        { "lead",     NULL, .applies = is_primary, .look = look_at_lead, PATIENT },
        { "follow",   "wait until replication runs under Patroni", .applies = is_primary, .look = look_at_standbys, PATIENT },
        { "sync",     "turn Patroni's synchronous mode on", .applies = is_sync_primary, .act = turn_sync_on },
        { "unpin",    "leave the choice of synchronous standbys to Patroni", .applies = is_pinned_primary, .look = look_at_sync, .act = unpin, LIMITED, ASKING },
        { "mover",    "enable and start the mover of the virtual IP", .applies = is_moving_primary, .act = start_vip_manager },
        { "release",  "leave the virtual IP to it", .applies = is_moving_primary, .look = vip_managers_look_for_release, .act = vip_managers_release, LIMITED },
        { "calm",     NULL, .applies = is_moving_primary, .look = vip_managers_look_for_calm, .act = vip_managers_end_bridge, LIMITED },
        { "drop",     "remove the virtual IP from this former primary", .applies = has_stray_address, .act = vip_managers_drop },
        /* Patroni opens the watchdog when it is resumed. */
        { "stop",     "stop and disable failoverd", .act = stop_daemon },
        { "resume",   "resume Patroni", .applies = has_database, .look = look_at_resume, .act = resume, PATIENT },
        { "resync",   "turn Patroni's synchronous mode on", .applies = owes_sync, .look = look_for_new_leader, .act = turn_sync_on, PATIENT },
        { "answer",   "let Patroni answer the health checks", .applies = has_database, .look = stand_in_look_for_end, .act = stand_in_end, LIMITED, ASKING },
        { "movers",   "enable and start the mover of the virtual IP", .applies = is_moving_standby, .act = start_vip_manager },
        { "forget",   NULL, .applies = is_pinned, .look = look_at_sync, .act = unpin, PATIENT },
        { "tidy",     "drop failoverd's slots, and lock its role", .applies = has_database, .look = look_for_server, .act = tidy_database, LIMITED },
        { "aside",    "rename its configuration and its state", .act = put_aside },
};

/* From a handover that has paused Patroni, but not adopted the database. failoverd stops first, so that it never will. */
static const struct step retreat_steps[] = {
        { "begin",    NULL, .act = begin, .binds = "the other nodes go on with it" },
        { "stop",     "stop and disable failoverd", .act = stop_daemon },
        { "port",     NULL, .act = remove_port_file },
        { "free",     "leave the choice of synchronous standbys to Patroni", .applies = keeps_sync, .act = unpin },
        { "store",    "tell the other nodes", .applies = handover_is_primary, .look = look_at_withdrawal, PATIENT },
        { "start",    "enable and start Patroni, if it was stopped", .look = look_at_start, .act = start_patroni, LIMITED, ASKING },
        { "lead",     NULL, .applies = is_primary, .look = look_at_lead, PATIENT },
        { "sync",     "turn Patroni's synchronous mode on", .applies = restarts_sync, .look = look_for_round, .act = turn_sync_on, LIMITED },
        { "unpin",    "leave the choice of synchronous standbys to Patroni", .applies = is_pinned_primary, .look = look_at_sync, .act = unpin, LIMITED, ASKING },
        { "hold",     NULL, .applies = is_moving_primary, .act = vip_managers_hold },
        { "mover",    "enable and start the mover of the virtual IP", .applies = is_moving_primary, .act = start_vip_manager },
        { "release",  "leave the virtual IP to it", .applies = is_moving_primary, .look = vip_managers_look_for_release, .act = vip_managers_release, LIMITED },
        { "calm",     NULL, .applies = is_moving_primary, .look = vip_managers_look_for_calm, .act = vip_managers_end_bridge, LIMITED },
        { "drop",     "remove the virtual IP from this former primary", .applies = has_stray_address, .act = vip_managers_drop },
        { "resume",   "resume Patroni", .look = look_at_resume, .act = resume, PATIENT },
        { "resync",   NULL, .applies = owes_sync, .look = look_for_new_leader, .act = turn_sync_on, PATIENT },
        { "answer",   "let Patroni answer the health checks", .act = stand_in_end },
        { "movers",   "enable and start the mover of the virtual IP", .applies = is_moving_standby, .act = start_vip_manager },
        { "forget",   NULL, .applies = is_pinned, .look = look_at_sync, .act = unpin, PATIENT },
        { "aside",    "rename failoverd's configuration and its state", .act = put_aside },
};
/* clang-format on */

const struct procedure to_patroni = { .name = "to-patroni",
                                      .command = "to-patroni",
                                      STEPS(steps),
                                      .record = RECORD_IN_FILE,
                                      .ask_stage = rest_ask_stage,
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
                if (!bool_at(service, "removed") && !h->failure[0] &&
                    !ctl_is_holder(service, node) &&
                    (problems_node_is_silent(service, node) || !bool_at(node, "streaming")))
                        REFUSE(h, text_at(node, "node"),
                               "it does not stream from the master; repair it first");
}

/* The handover has not ended. If it has not touched Patroni yet, failoverd merely stops. */
static enum ctl_exit prepare_retreat(struct handover *h)
{
        struct rest_state state;

        if (!handover_has_server(h))
                return CTL_YES;
        state = rest_ask_state(h, "/patroni");
        if (!h->has_paused && state.is_patronis && !state.is_paused)
                return CTL_YES;
        if (procedure_runs_here(h->c))
                return ctl_fail(
                        h->c, CTL_REFUSED,
                        "from-patroni is running here; it finishes, or goes back by itself");
        h->is_retreat = h->c->options.dry_run;
        if (h->c->options.dry_run || agreement_abandon(h))
                return CTL_YES;
        return ctl_fail(
                h->c, CTL_REFUSED,
                "the primary may have adopted its database; finish that first: failoverctl from-patroni");
}

static enum ctl_exit prepare(struct handover *h)
{
        const json_t *service = ctl_service_in(ctl_fetch_status_here(h->c), h->terms.service);
        bool has_server = handover_has_server(h);

        if (streq(h->phase, "leaving") && !h->failure[0])
                return prepare_retreat(h);
        if (!service || !service_of(h))
                return ctl_fail(h->c, CTL_UNKNOWN, "failoverd must run here, with the service %s",
                                h->terms.service);
        h->has_left = has_server || integer_at(service, "epoch") > 0;
        h->is_sync = service_of(h)->replication != CONF_ASYNC;
        h->primary = host_text(h->host, text_at(service, "holder"));
        if (has_server) {
                CTL_TRY(survey_settings(h));
                judge_cluster(h, service);
                fitness_judge(h);
        }
        return notes_tell(h, NULL);
}

/* The primary may have rebooted since the last command. */
static enum ctl_exit note_loss(struct handover *h)
{
        if (h->c->options.dry_run || !(h->is_retreat || h->has_removed) ||
            !streq(h->primary, h->name) || !has_lost_database(h))
                return CTL_YES;
        h->has_lost = true;
        return handover_save(h);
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
                if (attendant_is_caller() && !h.failure[0])
                        return CTL_YES;
                CTL_TRY(prepare(&h));
                if (c->options.dry_run && c->options.json)
                        return CTL_YES;
        }
        if (h.is_retreat && p.n_steps > 0) {
                p.steps = retreat_steps;
                p.n_steps = sizeof(retreat_steps) / sizeof(retreat_steps[0]);
        }
        if (p.n_steps > 0) {
                CTL_TRY(note_loss(&h));
                CTL_TRY(attendant_start(&h));
        }
        return procedure_run(c, &p, &h);
}
