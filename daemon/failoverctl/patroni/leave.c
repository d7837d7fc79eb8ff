/* from-patroni. Each node goes through the same table; they wait for one another by their stand-ins. */
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "daemon/tls/authority.h"
#include "election/base/words.h"
#include "system/files.h"

#define STAGE_PAUSED "paused"
#define STAGE_RELEASED "released"
#define REPORT_DELAY_MAX                                                                           \
        (4 * USEC_PER_SEC) /* by which a member that counts as current can be behind */

static bool is_sync(const struct handover *h)
{
        return !streq(h->terms.replication, "async");
}

static bool is_founder(const struct run *r)
{
        const struct handover *h = r->userdata;

        return !h->token[0];
}

static bool is_sync_primary(const struct run *r)
{
        return handover_is_primary(r) && is_sync(r->userdata);
}

static const char *inheritance_of(struct handover *h)
{
        return host_print(h->host, "%s/%s" CONF_INHERITS_SUFFIX, h->c->conf->node.run_dir,
                          h->terms.service);
}

/* --- A cluster that leaves the database alone */

static enum ctl_exit configure(struct run *r)
{
        struct handover *h = r->userdata;

        CTL_TRY(handover_enter(h, "leaving"));
        CTL_TRY(configuration_copy_secrets(h));
        return setup_config_install(r->c, configuration_without_watchdog(h));
}

static enum ctl_exit certify(struct run *r)
{
        struct handover *h = r->userdata;
        struct tls_invitation invitation;

        if (!setup_has_certificate(r->c->conf))
                CTL_TRY(setup_token_parse(h->token, &invitation) ? setup_enrol(r->c, &invitation)
                                                                 : setup_found(r->c));
        return handover_has_database(r)
                       ? setup_write_password(r->c,
                                              conf_service_by_name(r->c->conf, h->terms.service))
                       : CTL_YES;
}

/* Only the primary will be served, and only after the address's VIP manager has been stopped. */
static enum ctl_exit start_daemon(struct run *r)
{
        struct handover *h = r->userdata;

        if (handover_has_vip_manager(r))
                CTL_TRY(host_write_file(r->c,
                                        &(struct host_file){ inheritance_of(h), "", NULL, 0644 }));
        return unit_start_daemon(r->c);
}

static bool needs_line(const struct handover *h, const char *name)
{
        char serial[TLS_SERIAL_SIZE];

        if (streq(h->name, name))
                return false;
        return !json_object_get(h->lines, name) ||
               (!tls_is_invited(h->c->conf, name) && !tls_last_serial(h->c->conf, name, serial));
}

/* A repetition replaces only a line that has expired unused, because the operator may be typing one. */
static enum ctl_exit invite(struct handover *h)
{
        if (!h->lines)
                h->lines = host_keep(h->host, json_object());
        for (const struct config_member *m = h->terms.members; m; m = m->next) {
                char token[SETUP_TOKEN_SIZE];

                if (!needs_line(h, m->name))
                        continue;
                CTL_TRY(setup_invite(h->c, m->name, token));
                json_object_set_new(h->lines, m->name, json_string(terms_encode(h, token)));
        }
        return handover_save(h);
}

static enum ctl_exit print_lines(struct run *r)
{
        struct handover *h = r->userdata;
        FILE *file = r->c->options.json ? stderr : stdout;
        const char *name;
        json_t *line;

        CTL_TRY(invite(h));
        json_object_foreach(h->lines, name, line)
                fprintf(file, "\nOn %s, run:\n    failoverctl from-patroni%s --join %s\n", name,
                        r->c->options.force ? " --force" : "", text_at(line, ""));
        fputs("\n", file);
        (void)fflush(file); /* somebody waits for them */
        return CTL_YES;
}

static enum step_state look_for_members(struct run *r)
{
        struct handover *h = r->userdata;

        if (is_founder(r) && !r->has_acted)
                return STEP_READY;
        if (!run_fetch(r))
                return run_wait(r, "failoverd does not answer here");
        for (const struct config_member *m = h->terms.members; m; m = m->next) {
                const json_t *seen = find_by(value_at(r->status, "members"), "name", m->name);

                if (!is_at(r->status, "node", m->name) && !bool_at(seen, "connected"))
                        return run_wait(
                                r,
                                "the command has not been run on %s yet, or ports 4001 and 7001 are closed",
                                m->name);
        }
        return bool_at(r->status, "raft.current") ? STEP_DONE
                                                  : run_wait(r, "the members have no leader yet");
}

/* --- Patroni lets go */

/* Nodes whose stand-ins answer are only slow, and their databases run. They get more time. */
static bool is_out_of_patience(struct run *r)
{
        struct handover *h = r->userdata;

        if (run_waited(r) < handover_patience(h))
                return false;
        for (const struct patroni_member *m = h->members; m; m = m->next)
                if (!streq(m->name, h->name) && !rest_ask_stage(r, m->name)[0])
                        return true;
        return run_waited(r) > 3 * handover_patience(h);
}

/* From the pause to the adoption, no manager is in charge. So a node that waits for long takes the handover back. */
static enum step_state within_patience(struct run *r, enum step_state state)
{
        struct handover *h = r->userdata;

        if (state != STEP_WAITS || !h->has_paused || !is_out_of_patience(r))
                return state;
        if (agreement_abandon(h))
                return run_give_up(r,
                                   "the handover cannot go on, so Patroni gets the cluster back");
        r->waiting.interval = 2 * USEC_PER_SEC;
        return state;
}

/* Once this node's Patroni knows of the pause, it neither promotes nor stops its database. */
static enum step_state look_at_pause(struct run *r)
{
        struct handover *h = r->userdata;
        const struct rest_state state = rest_ask_state(h, "/patroni");

        if (!state.is_json)
                return within_patience(r, handover_retry(r));
        if (is_founder(r) && !r->has_acted && !(h->has_paused && state.is_paused))
                return STEP_READY;
        if (!state.is_paused)
                return within_patience(r, run_wait(r, "Patroni is not paused here yet"));
        h->has_paused = true;
        h->is_awaited = state.is_sync_standby || h->terms.any;
        proof_note_before(h);
        return handover_save(h) == CTL_YES ? STEP_DONE : run_end_told(r, CTL_NO);
}

static enum ctl_exit pause_patroni(struct run *r)
{
        struct handover *h = r->userdata;

        h->has_paused = true;
        CTL_TRY(handover_save(h));
        return rest_edit_config(h, json_pack("{s:b, s:n}", "pause", true, AGREEMENT));
}

static const char *find_heir(struct handover *h, const json_t *members)
{
        const char *heir = "";
        const json_t *m;
        size_t i;

        if (!is_sync(h) || (h->terms.any && handover_count_members(h) > 2))
                return "";
        json_array_foreach(members, i, m) {
                if (!is_at(m, "role", "sync_standby") && !is_at(m, "role", "quorum_standby"))
                        continue;
                if (heir[0])
                        return "";
                heir = host_text(h->host, text_at(m, "name"));
        }
        return heir;
}

static enum step_state look_for_leader(struct run *r)
{
        struct handover *h = r->userdata;
        json_auto_t *cluster = rest_ask_here(h, "/cluster");
        const json_t *leader = find_by(value_at(cluster, "json.members"), "role", "leader");

        if (!leader)
                return within_patience(r, run_wait(r, "Patroni has no leader"));
        h->primary = host_text(h->host, text_at(leader, "name"));
        h->heir = find_heir(h, value_at(cluster, "json.members"));
        return handover_save(h) == CTL_YES ? STEP_DONE : run_end_told(r, CTL_NO);
}

/* Exactly Patroni's value, so that its record stays true, and it can still fail over by that. */
static enum ctl_exit pin(struct run *r)
{
        CTL_TRY(server_pin_for_failoverd(r->userdata, true));
        return server_pin_for_patroni(r->userdata);
}

/* A standby that stopped before the pin would make Patroni give up synchronous commits. */
static enum step_state look_at_turn(struct run *r)
{
        struct handover *h = r->userdata;
        enum step_state state;

        if (!stand_in_announce(h, STAGE_PAUSED))
                return within_patience(r, handover_retry(r));
        /* Health checks that are under way get a moment in which Patroni still answers them. */
        state = r->is_begun ? STEP_DONE : STEP_WAITS;
        for (const struct patroni_member *m = h->members; m && state == STEP_DONE; m = m->next) {
                if (streq(h->name, m->name))
                        continue;
                if (handover_is_primary(r))
                        state = run_await(r, m->name, STAGE_RELEASED,
                                          "Patroni has not been stopped on %s yet", m->name);
                else if (streq(h->primary, m->name))
                        state = run_await(r, m->name, NULL,
                                          "the command on %s has not come so far yet", m->name);
        }
        return within_patience(r, state);
}

static enum ctl_exit stop_vip_manager(struct run *r)
{
        struct handover *h = r->userdata;

        h->has_stopped_mover = true;
        CTL_TRY(handover_save(h));
        CTL_TRY(unit_retire(h->host, h->mover.process.unit, true));
        if (handover_is_primary(r))
                return CTL_YES;
        for (const struct moved_address *vip = h->mover.vips; vip; vip = vip->next)
                if (vip_managers_is_here(vip))
                        return ctl_fail(r->c, CTL_REFUSED,
                                        "this standby has %s; remove it with \"ip address del\"",
                                        vip->address);
        (void)file_remove(inheritance_of(h)); /* the last step tries again */
        return CTL_YES;
}

/* A Patroni that somebody has resumed would take its database with it. */
static enum ctl_exit stop_patroni(struct run *r)
{
        struct handover *h = r->userdata;
        const struct rest_state state = rest_ask_state(h, "/patroni");

        if (state.is_json && !state.is_paused)
                return ctl_fail(r->c, CTL_REFUSED, "Patroni has been resumed");
        h->has_stopped = true;
        CTL_TRY(handover_save(h));
        return unit_retire(h->host, h->process.unit, false);
}

/* failoverd would take them for a standby's own, and keep their WAL. It makes its own copies of physical slots. */
static enum ctl_exit drop_copies(struct run *r)
{
        struct handover *h = r->userdata;
        const char *name, *names = "";
        json_t *slot;

        json_object_foreach(value_at(h->config, "slots"), name, slot)
                if (!strpbrk(name, "'\\"))
                        names = host_print(h->host, "%s || '%s'::text", names, name);
        return SERVER_DO(
                h,
                "SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots"
                " WHERE NOT active AND pg_is_in_recovery() AND slot_name::text = ANY (%s%s)",
                server_member_slots(h), names);
}

static enum ctl_exit open_port(struct run *r)
{
        struct handover *h = r->userdata;

        /* Load balancers may send readers to the synchronous standby, so it is to stay the same one. */
        if (handover_is_standby(r) && is_sync(h) && !h->is_awaited)
                CTL_TRY(configuration_stand_back(h, true));
        CTL_TRY(host_write_file(r->c,
                                &(struct host_file){ handover_path(h, CONFIGURATION_PORT_FILE),
                                                     configuration_port(h), NULL, 0644 }));
        if (!configuration_watchdog(h))
                return handover_reload(h);
        CTL_TRY(configuration_add_watchdog(h));
        return unit_control(h->host, "restart", DAEMON_UNIT);
}

/* --- failoverd takes hold */

static enum step_state look_at_lease(struct run *r)
{
        const struct handover *h = r->userdata;
        const json_t *step;

        if (!run_fetch(r))
                return run_wait(r, "failoverd does not answer here");
        step = value_at(r->service, "step_here");
        if (is_at(r->service, "holder", r->here))
                return is_at(ctl_node_in(r->service, r->here), "state", "master")
                               ? STEP_DONE
                               : run_wait(r, "the promotion");
        if (has_text(r->service, "holder") || integer_at(r->service, "epoch") > 0)
                return STEP_DONE; /* it has failed over since */
        if (!r->has_acted)
                return has_text(r->service, "work_here") ? run_wait(r, "the adoption") : STEP_READY;
        if (integer_at(step, "number") > h->step_before && is_false_at(step, "ok"))
                return run_end(r, CTL_NO, "the adoption has failed: %s", text_at(step, "text"));
        return run_wait(r, "the adoption");
}

static enum step_state look_at_adoption(struct run *r)
{
        return within_patience(r, look_at_lease(r));
}

static enum ctl_exit adopt(struct run *r)
{
        struct handover *h = r->userdata;
        char url[CTL_URL_SIZE];

        waiting_for_cluster(&r->waiting, true);
        CTL_TRY(agreement_claim_adoption(h));
        (void)run_fetch(r); /* or the order fails */
        h->step_before = integer_at(r->service, "step_here.number");
        order_url(url, h->terms.service, "bootstrap");
        ctl_url_add(url, "method", "adopt");
        return run_post(r, url);
}

static enum step_state look_for_adopter(struct run *r)
{
        struct handover *h = r->userdata;

        if (!run_fetch(r))
                return within_patience(r, run_wait(r, "failoverd does not answer here"));
        if (integer_at(r->service, "epoch") > 0)
                return STEP_DONE;
        if (bool_at(r->status, "raft.current"))
                h->unadopted_at = ctl_now();
        if (!stand_in_announce(h, STAGE_RELEASED))
                return within_patience(r, handover_retry(r));
        if (run_waited(r) > 2 * handover_patience(h))
                return within_patience(
                        r,
                        run_wait(
                                r,
                                "%s may be adopting its database; if it is off for good, run: patronictl edit-config --set " AGREEMENT
                                ".adopts=false",
                                h->primary));
        return within_patience(r, run_wait(r, "%s has not adopted its database yet", h->primary));
}

/*
 * A master that dies just after the adoption leaves no record of a synchronous standby, so failoverd does not replace
 * it. But it keeps the pin until the heir has passed this step, or its patience ends. Before that, the heir has all.
 */
static bool may_inherit(const struct run *r)
{
        const struct handover *h = r->userdata;

        return streq(h->heir, h->name) && h->is_awaited && h->unadopted_at != 0 && !r->has_acted &&
               ctl_now() + REPORT_DELAY_MAX < h->unadopted_at + handover_patience(h) &&
               bool_at(r->status, "raft.current") && !has_text(r->service, "holder") &&
               integer_at(r->service, "replication.copies") == 0;
}

static enum ctl_exit inherit(struct run *r)
{
        struct handover *h = r->userdata;
        char url[CTL_URL_SIZE];

        order_url(url, h->terms.service, "failover");
        ctl_url_add(url, "to", h->name);
        ctl_url_add(url, "force", "true");
        return run_post(r, url);
}

static bool awaits_heir(struct handover *h)
{
        json_auto_t *answer = NULL;

        if (!h->heir[0] || !streq(h->primary, h->name))
                return false;
        answer = rest_ask_member(h, h->heir);
        return !has_value(answer, "epoch"); /* its stand-in has none */
}

static bool has_other_master(struct run *r)
{
        const struct handover *h = r->userdata;

        return has_text(r->service, "holder") && !is_at(r->service, "holder", h->primary);
}

/* The pin must not block commits for a standby that is gone. What is still missing then, the test will find. */
static enum step_state look_at_replication(struct run *r)
{
        struct handover *h = r->userdata;
        const char *fault;

        if (is_out_of_patience(r))
                return STEP_DONE;
        if (!run_fetch(r))
                return run_wait(r, "failoverd does not answer here");
        if (may_inherit(r))
                return STEP_READY;
        if (has_other_master(r))
                return STEP_DONE;
        fault = proof_test_stream(h);
        if (fault)
                return run_wait(r, "%s: %s", fault,
                                text_at(ctl_node_in(r->service, r->here), "reason"));
        if (is_sync(h) && integer_at(r->service, "replication.copies") == 0)
                return run_wait(r, "failoverd has no synchronous standby yet");
        return awaits_heir(h) ? run_wait(r, "the command on %s has not come so far yet", h->heir)
                              : STEP_DONE;
}

/* The old answers are no guide once the master is gone. */
static enum step_state look_at_answers(struct run *r)
{
        const struct handover *h = r->userdata;

        if (!r->has_acted && run_fetch(r) && !is_at(r->service, "holder", h->primary))
                return STEP_READY;
        return stand_in_look_for_end(r);
}

/* The test is about failoverd's own answers. */
static enum step_state look_for_stand_ins(struct run *r)
{
        const struct handover *h = r->userdata;

        if (handover_is_primary(r) || is_out_of_patience(r) || !rest_ask_stage(r, h->primary)[0])
                return STEP_DONE;
        return run_wait(r, "the command on %s has not come so far yet", h->primary);
}

static enum ctl_exit unpin(struct run *r)
{
        return server_unpin_for_failoverd(r->userdata);
}

/* Standbys may have copied them from the master meanwhile; those copies go with the master's. */
static enum step_state look_at_slots(struct run *r)
{
        struct handover *h = r->userdata;
        const char *slots = server_member_slots(h), *left;

        left = server_ask(
                h,
                "SELECT string_agg(slot_name, ', ') FROM pg_replication_slots WHERE slot_name::text = ANY (%s)",
                slots);
        if (!left)
                return handover_retry(r);
        if (!left[0])
                return STEP_DONE;
        /* One that is taken into use at this moment fails, and is tried again. */
        (void)server_ask(
                h,
                "SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots"
                " WHERE NOT active AND slot_name::text = ANY (%s)",
                slots);
        return run_wait(r, "standbys still use the slots %s", left);
}

/* The way back compares with this. */
static enum ctl_exit note_baseline(struct handover *h)
{
        h->baseline = host_keep(h->host, server_read_settings(h));
        CTL_TRY(host_check(h->host, h->baseline));
        return handover_save(h);
}

static enum ctl_exit settle(struct run *r)
{
        CTL_TRY(configuration_stand_back(r->userdata, false));
        CTL_TRY(handover_reload(r->userdata));
        return note_baseline(r->userdata);
}

static enum ctl_exit clean_settings(struct run *r)
{
        CTL_TRY(server_clean_settings(r->userdata));
        return note_baseline(r->userdata);
}

static enum ctl_exit finish(struct run *r)
{
        struct handover *h = r->userdata;

        (void)file_remove(inheritance_of(h)); /* or it goes at the next boot */
        h->lines = NULL;
        h->answers = NULL;
        h->failure = "";
        words_print(
                r->result, sizeof(r->result),
                "%s is a member of failoverd's cluster; the way back is \"failoverctl to-patroni\"",
                h->name);
        return handover_enter(h, "left");
}

/* clang-format off */
static const struct step steps[] = {
        { "configure", "write the configuration", .act = configure,
          .binds = "failoverd is configured here, and \"failoverctl to-patroni\" undoes that" },
        { "certify",   "get a certificate, and the password for replication", .act = certify },
        { "start",     "start failoverd, which leaves the database alone", .act = start_daemon },
        { "gather",    "wait until the command runs on all nodes", .look = look_for_members, .act = print_lines, PATIENT },
        { "pause",     "pause Patroni", .applies = handover_has_database, .look = look_at_pause, .act = pause_patroni, PATIENT },
        { "leader",    NULL, .applies = handover_has_database, .look = look_for_leader, PATIENT },
        { "pin",       "keep commits waiting for their standbys, whoever manages them", .applies = is_sync_primary, .act = pin },
        { "turn",      "stand in for Patroni's port, and wait for this node's turn", .applies = handover_has_database, .look = look_at_turn, PATIENT },
        { "mover",     "stop and disable the mover of the virtual IP, which stays where it is", .applies = handover_has_vip_manager, .act = stop_vip_manager },
        { "stop",      "stop and disable Patroni; the database goes on", .applies = handover_has_database, .act = stop_patroni },
        { "copies",    "drop Patroni's copies of slots", .applies = handover_is_standby, .act = drop_copies },
        { "port",      "let failoverd listen at Patroni's port", .applies = handover_has_database, .act = open_port },
        { "adopt",     "adopt the running database, and its virtual IP", .applies = handover_is_primary, .look = look_at_adoption, .act = adopt, LIMITED },
        { "await",     "wait until the primary is adopted", .applies = handover_is_standby, .look = look_for_adopter, PATIENT },
        { "follow",    "wait until replication runs under failoverd", .applies = handover_has_database, .look = look_at_replication, .act = inherit, PATIENT },
        { "unpin",     NULL, .applies = is_sync_primary, .act = unpin },
        { "answer",    "let failoverd answer the health checks", .applies = handover_has_database, .look = look_at_answers, .act = stand_in_end, LIMITED, ASKING },
        { "settle",    NULL, .applies = handover_has_database, .act = settle },
        { "meet",      NULL, .applies = handover_has_database, .look = look_for_stand_ins, PATIENT },
        { "test",      "test the addresses, the port and replication", .applies = handover_has_database, .look = proof_look, PATIENT },
        { "verdict",   NULL, .applies = handover_has_database, .look = proof_look_for_verdict, PATIENT },
        { "slots",     "drop the slots of Patroni's members", .applies = handover_has_database, .look = look_at_slots, LIMITED, ASKING },
        { "settings",  "remove Patroni's own lines from postgresql.conf", .applies = handover_has_database, .act = clean_settings },
        { "finish",    NULL, .act = finish },
};
/* clang-format on */

const struct procedure from_patroni = { .name = "from-patroni",
                                        .command = "from-patroni",
                                        STEPS(steps),
                                        .record = RECORD_IN_FILE,
                                        .ask_stage = rest_ask_stage };

/* --- Before the first step */

/* Those findings that are about who may read Patroni's files do not apply to our copies. */
static void try_etcd(struct handover *h)
{
        json_auto_t *findings = json_array();
        const json_t *finding;
        size_t i;

        h->c->conf->node.user[0] = '\0';
        ctl_check_etcd(h->c->conf, findings);
        json_array_foreach(findings, i, finding)
                if (!is_at(finding, "verdict", "ok"))
                        note_add(h,
                                 (struct note){ is_at(finding, "verdict", "warn") ? NOTE_CHANGED
                                                                                  : NOTE_REFUSED,
                                                "--keep-etcd", NULL },
                                 "%s", text_at(finding, "text"));
}

static enum ctl_exit try_configuration(struct handover *h)
{
        const char *text = configuration_main(h, true);
        struct ctl *c = h->c;

        if (notes_refuse(h))
                return CTL_YES;
        CTL_TRY(setup_config_try(c, text));
        if (dir_is_free(host_print(h->host, "%s/raft", c->conf->node.data_dir)) != 1)
                REFUSE(h, c->conf->node.data_dir,
                       "it has the state of an earlier cluster; move it away first");
        if (handover_has_server(h) && ctl_adoption_needs_restart(c))
                REFUSE(h, "PostgreSQL",
                       "failoverd needs other settings, and a restart for them; see the manual's page \"What failoverd changes in PostgreSQL\"");
        if (conf_uses_etcd(c->conf))
                try_etcd(h);
        return CTL_YES;
}

static const char *read_join(struct handover *h)
{
        const char *word = h->c->options.join;
        char *line = NULL;
        size_t size = 0;

        if (streq(word, "-") && getline(&line, &size, stdin) >= 0)
                word = host_print(h->host, "%.*s", (int)strcspn(line, "\r\n"), line);
        free(line);
        return word;
}

static enum ctl_exit take_line(struct handover *h)
{
        return terms_decode(h, read_join(h))
                       ? CTL_YES
                       : ctl_fail(h->c, CTL_USAGE,
                                  "--join takes the whole word that the leader has printed");
}

/* Its token may replace one that has expired. */
static enum ctl_exit take_line_again(struct handover *h)
{
        const char *name = h->name, *token = h->token;
        json_auto_t *before = fields_write(terms_fields, &h->terms), *after = NULL;

        CTL_TRY(take_line(h));
        after = fields_write(terms_fields, &h->terms);
        if (!streq(name, h->name) || !json_equal(before, after))
                return ctl_fail(
                        h->c, CTL_REFUSED,
                        "a handover with another line has begun here; repeat it without --join, or take it back: failoverctl to-patroni");
        return h->c->options.dry_run || streq(token, h->token) ? CTL_YES : handover_save(h);
}

static enum ctl_exit prepare(struct handover *h)
{
        const struct ctl_options *o = &h->c->options;
        const char *leader;
        bool is_witness;

        if (o->join)
                CTL_TRY(take_line(h));
        is_witness = o->join && config_find_member(h->terms.members, h->name)->witness;
        if (!is_witness) {
                CTL_TRY(survey_node(h));
                if (o->join)
                        terms_compare(h);
                else
                        CTL_TRY(terms_make(h));
                translation_note(h);
        }
        leader = handover_name_by_role(h, "leader");
        h->primary = leader ? leader : "";
        if (leader && !o->join && !o->dry_run && !streq(h->name, leader))
                return ctl_fail(h->c, CTL_USAGE,
                                "begin on the leader, %s; it prints the command for this node",
                                leader);
        h->c->options.arguments[0] = h->terms.service;
        CTL_TRY(try_configuration(h));
        return notes_tell(h, host_print(h->host, "%s%s%s", configuration_main(h, false),
                                        is_witness ? "" : "\n",
                                        is_witness ? "" : configuration_port(h)));
}

/* An operator who repeats the command after a failed test keeps the result. */
static void skip_to_cleaning(struct procedure *p)
{
        while (!streq(p->steps->name, "slots")) {
                p->steps++;
                p->n_steps--;
        }
}

/* After the command has failed with @exit_status, Patroni gets the cluster back if that is possible. */
static enum ctl_exit go_back(struct handover *h, enum ctl_exit exit_status)
{
        const char *config = h->c->options.config;

        if (!handover_load(h) || !h->has_paused || !attendant_command(h) ||
            (streq(attendant_command(h), "from-patroni") && !agreement_abandon(h)))
                return exit_status;
        if (host_run_self(h->host, ARGV("failoverctl", "--config", config, "to-patroni",
                                        "--force")) == CTL_YES)
                fputs("failoverctl: Patroni manages this node again; run \"failoverctl to-patroni\" on the witness, and on any node that was away\n",
                      stderr);
        else if (!h->is_retreat)
                fputs("failoverctl: the way back has failed; repeat \"failoverctl to-patroni\", or stay with failoverd by \"failoverctl from-patroni\"\n",
                      stderr);
        return CTL_NO;
}

enum ctl_exit ctl_from_patroni(struct ctl *c)
{
        _cleanup_(host_done) struct host host = { .c = c, .error = "" };
        struct handover h;
        struct procedure p = from_patroni;
        const struct ctl_options *o = &c->options;
        enum ctl_exit exit_status;

        handover_init(&h, &host);
        if (!o->dry_run && geteuid() != 0)
                return ctl_fail(c, CTL_USAGE,
                                "from-patroni changes this machine, so it needs root");
        if (o->endpoint || o->witnesses.n + o->keep_etcd + (o->join != NULL) > 1)
                return ctl_fail(
                        c, CTL_USAGE,
                        "give only one of --witness, --keep-etcd and --join, and no --endpoint");
        if (!o->dry_run && o->n_arguments > 1)
                return ctl_fail(
                        c, CTL_USAGE,
                        "only a dry run takes the files of keepalived or vip-manager; the handover finds them by their processes");
        if (handover_load(&h) && !streq(h.phase, "returned")) {
                if (streq(h.phase, "returning"))
                        return ctl_fail(c, CTL_REFUSED,
                                        "the way back is unfinished; run: failoverctl to-patroni");
                if (streq(h.phase, "left"))
                        p.n_steps = 0;
                else if (o->join)
                        CTL_TRY(take_line_again(&h));
                if (h.failure[0])
                        skip_to_cleaning(&p);
        } else if (attendant_is_caller()) {
                return CTL_YES;
        } else {
                handover_init(&h, &host);
                CTL_TRY(prepare(&h));
                if (o->dry_run && o->json)
                        return CTL_YES;
        }
        c->options.arguments[0] = h.terms.service;
        c->options.n_arguments = 1;
        CTL_TRY(setup_config_try(c, configuration_main(&h, false)));
        CTL_TRY(attendant_start(&h));
        exit_status = procedure_run(c, &p, &h);
        return exit_status == CTL_YES || o->dry_run ? exit_status : go_back(&h, exit_status);
}
