/* from-patroni. Each node goes through the same table; they wait for one another by their stand-ins. */
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "daemon/tls/authority.h"
#include "election/base/words.h"
#include "system/files.h"

#define STAGE_PAUSED "paused"
#define STAGE_RELEASED "released"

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
        return setup_config_install(r->c, configuration_main(h, false));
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

/* Only the primary will be served, and only after the address's mover has been stopped. */
static enum ctl_exit start_daemon(struct run *r)
{
        struct handover *h = r->userdata;

        if (handover_has_mover(r))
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
        ctl_pause(ASKING_INTERVAL);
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

/* Once this node's Patroni knows of the pause, it neither promotes nor stops its database. */
static enum step_state look_at_pause(struct run *r)
{
        struct handover *h = r->userdata;
        const struct rest_state state = rest_ask_state(h, "/patroni");
        json_auto_t *cluster = rest_ask_here(h, "/cluster");
        const json_t *leader = find_by(value_at(cluster, "json.members"), "role", "leader");

        ctl_pause(ASKING_INTERVAL);
        if (!state.is_json || !has_value(cluster, "json"))
                return handover_retry(r);
        if (!leader)
                return run_wait(r, "Patroni has no leader");
        if (!state.is_paused)
                return is_founder(r) && !r->has_acted
                               ? STEP_READY
                               : run_wait(r, "Patroni is not paused here yet");
        h->primary = host_text(h->host, text_at(leader, "name"));
        h->is_awaited = state.is_sync_standby || h->terms.any;
        return handover_save(h) == CTL_YES ? STEP_DONE : run_end_told(r, CTL_NO);
}

static enum ctl_exit pause_patroni(struct run *r)
{
        return rest_edit_config(r->userdata, json_pack("{s:b}", "pause", true));
}

static enum ctl_exit pin(struct run *r)
{
        CTL_TRY(server_pin_for_failoverd(r->userdata));
        return server_pin_for_patroni(r->userdata);
}

/* A standby that stopped before the pin would make Patroni give up synchronous commits. */
static enum step_state look_at_turn(struct run *r)
{
        struct handover *h = r->userdata;

        if (!stand_in_announce(h, STAGE_PAUSED))
                return handover_retry(r);
        ctl_pause(ASKING_INTERVAL);
        for (const struct patroni_member *m = h->members; m; m = m->next) {
                const char *name = m->name;

                if (streq(h->name, name))
                        continue;
                if (handover_is_primary(r) && strcmp(rest_ask_stage(h, name), STAGE_RELEASED) != 0)
                        return run_wait(r, "Patroni has not been stopped on %s yet", name);
                if (streq(h->primary, name) && !rest_ask_stage(h, name)[0])
                        return run_wait(r, "the command on %s has not come so far yet", name);
        }
        return STEP_DONE;
}

static enum ctl_exit stop_mover(struct run *r)
{
        struct handover *h = r->userdata;

        CTL_TRY(unit_retire(h->host, h->mover.process.unit, true));
        if (handover_is_primary(r))
                return CTL_YES;
        for (const struct moved_address *vip = h->mover.vips; vip; vip = vip->next)
                if (movers_is_here(vip))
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
                return ctl_fail(r->c, CTL_REFUSED, "Patroni has been resumed; pause it again");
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
        return handover_reload(h);
}

/* --- failoverd takes hold */

static enum step_state look_at_adoption(struct run *r)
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

static enum ctl_exit adopt(struct run *r)
{
        struct handover *h = r->userdata;
        char url[CTL_URL_SIZE];

        waiting_for_cluster(&r->waiting, true);
        (void)run_fetch(r); /* or the order fails */
        h->step_before = integer_at(r->service, "step_here.number");
        order_url(url, h->terms.service, "bootstrap");
        ctl_url_add(url, "method", "adopt");
        return run_post(r, url);
}

static enum step_state look_at_replication(struct run *r)
{
        struct handover *h = r->userdata;
        const char *slot;

        ctl_pause(ASKING_INTERVAL);
        if (!run_fetch(r))
                return run_wait(r, "failoverd does not answer here");
        if (integer_at(r->service, "epoch") == 0) {
                if (!stand_in_announce(h, STAGE_RELEASED))
                        return handover_retry(r);
                return run_wait(r, "%s has not adopted its database yet", h->primary);
        }
        slot = server_ask(
                h, "SELECT NOT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_wal_receiver"
                   " WHERE status = 'streaming' AND slot_name ~ '^failoverd_')");
        if (!slot)
                return handover_retry(r);
        if (strcmp(slot, "t") != 0)
                return run_wait(r, "this standby does not follow failoverd's master yet: %s",
                                text_at(ctl_node_in(r->service, r->here), "reason"));
        if (is_sync(h) && integer_at(r->service, "replication.copies") == 0)
                return run_wait(r, "failoverd has no synchronous standby yet");
        return STEP_DONE;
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
        ctl_pause(ASKING_INTERVAL);
        return run_wait(r, "standbys still use the slots %s", left);
}

static enum ctl_exit clean_settings(struct run *r)
{
        struct handover *h = r->userdata;

        CTL_TRY(server_clean_settings(h));
        h->baseline = host_keep(h->host, server_read_settings(h));
        CTL_TRY(host_check(h->host, h->baseline));
        CTL_TRY(handover_save(h));
        CTL_TRY(configuration_stand_back(h, false));
        return handover_reload(h);
}

static enum ctl_exit finish(struct run *r)
{
        struct handover *h = r->userdata;

        (void)file_remove(inheritance_of(h)); /* or it goes at the next boot */
        h->lines = NULL;
        h->answers = NULL;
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
        { "pin",       "keep commits waiting for their standbys, whoever manages them", .applies = is_sync_primary, .act = pin },
        { "turn",      "stand in for Patroni's port, and wait for this node's turn", .applies = handover_has_database, .look = look_at_turn, PATIENT },
        { "mover",     "stop and disable the mover of the virtual IP, which stays where it is", .applies = handover_has_mover, .act = stop_mover },
        { "stop",      "stop and disable Patroni; the database goes on", .applies = handover_has_database, .act = stop_patroni },
        { "copies",    "drop Patroni's copies of slots", .applies = handover_is_standby, .act = drop_copies },
        { "port",      "let failoverd listen at Patroni's port", .applies = handover_has_database, .act = open_port },
        { "adopt",     "adopt the running database, and its virtual IP", .applies = handover_is_primary, .look = look_at_adoption, .act = adopt, LIMITED },
        { "follow",    "wait until replication runs under failoverd", .applies = handover_has_database, .look = look_at_replication, PATIENT },
        { "unpin",     NULL, .applies = is_sync_primary, .act = unpin },
        { "answer",    "let failoverd answer the health checks", .applies = handover_has_database, .look = stand_in_look_for_end, .act = stand_in_end, LIMITED },
        { "slots",     "drop the slots of Patroni's members", .applies = handover_has_database, .look = look_at_slots, LIMITED },
        { "settings",  "remove Patroni's own lines from postgresql.conf", .applies = handover_has_database, .act = clean_settings },
        { "finish",    NULL, .act = finish },
};
/* clang-format on */

const struct procedure from_patroni = {
        .name = "from-patroni", .command = "from-patroni", STEPS(steps), .is_local = true
};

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
        _cleanup_(freep) char *line = NULL;
        size_t size = 0;

        if (strcmp(h->c->options.join, "-") != 0 || getline(&line, &size, stdin) < 0)
                return h->c->options.join; /* NOLINT(clang-analyzer-unix.Malloc): _cleanup_ */
        return host_print(h->host, "%.*s", (int)strcspn(line, "\r\n"), line);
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

enum ctl_exit ctl_from_patroni(struct ctl *c)
{
        _cleanup_(host_done) struct host host = { .c = c, .error = "" };
        struct handover h;
        struct procedure p = from_patroni;
        const struct ctl_options *o = &c->options;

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
        } else {
                handover_init(&h, &host);
                CTL_TRY(prepare(&h));
                if (o->dry_run && o->json)
                        return CTL_YES;
        }
        c->options.arguments[0] = h.terms.service;
        c->options.n_arguments = 1;
        CTL_TRY(setup_config_try(c, configuration_main(&h, false)));
        return procedure_run(c, &p, &h);
}
