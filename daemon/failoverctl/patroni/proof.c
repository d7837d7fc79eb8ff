/* The test at the end of from-patroni: each node looks at the others as a client would, and all share the verdict. */
#include <arpa/inet.h>
#include <ifaddrs.h>

#include "daemon/failoverctl/patroni/internal.h"

#define PASSED "passed"

/* Whoever has put them there. A new array. */
static json_t *addresses_here(void)
{
        json_t *addresses = json_array();
        char text[INET6_ADDRSTRLEN];
        struct ifaddrs *list;

        if (getifaddrs(&list) < 0)
                return addresses;
        for (const struct ifaddrs *i = list; i; i = i->ifa_next)
                if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET &&
                    inet_ntop(AF_INET, &((const struct sockaddr_in *)(void *)i->ifa_addr)->sin_addr,
                              text, sizeof(text)))
                        json_array_append_new(addresses, json_string(text));
        freeifaddrs(list);
        return addresses;
}

void proof_note_before(struct handover *h)
{
        h->addresses = host_keep(h->host, addresses_here());
        h->reached = host_keep(h->host, json_array());
        for (const struct moved_address *vip = h->terms.vips; vip; vip = vip->next)
                if (server_is_ready(h, vip->address))
                        json_array_append_new(h->reached, json_string(vip->address));
}

/* --- This node's findings. Each function returns what is wrong, or NULL. */

static const char *test_addresses(struct handover *h)
{
        json_auto_t *here = addresses_here();
        const json_t *address;
        size_t i;

        json_array_foreach(h->addresses, i, address)
                if (!find_by(here, "", text_at(address, "")))
                        return host_print(h->host, "%s has lost the address %s", h->name,
                                          text_at(address, ""));
        json_array_foreach(h->reached, i, address)
                if (!server_is_ready(h, text_at(address, "")))
                        return host_print(h->host, "%s no longer reaches the database at %s",
                                          h->name, text_at(address, ""));
        return NULL;
}

static const char *test_ports(struct handover *h)
{
        static const char *const paths[] = { "/primary", "/replica", "/health" };

        for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
                int64_t before = integer_at(json_object_get(h->answers, paths[i]), "status");

                if (before == 200 && rest_ask_state(h, paths[i]).status != before)
                        return host_print(h->host, "%s on %s no longer answers with 200", paths[i],
                                          h->name);
        }
        if (!streq(h->name, h->primary)) {
                json_auto_t *answer = rest_ask_member(h, h->primary);
                const char *role = text_at(answer, "json.role");

                if (!has_value(answer, "epoch") ||
                    !(streq(role, "master") || streq(role, "primary")))
                        return host_print(h->host,
                                          "%s does not find the master at Patroni's port on %s",
                                          h->name, h->primary);
        }
        return NULL;
}

const char *proof_test_stream(struct handover *h)
{
        const char *follows = server_ask(
                h, "SELECT NOT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_wal_receiver"
                   " WHERE status = 'streaming' AND slot_name ~ '^failoverd_')");

        if (!follows)
                return h->host->error;
        return streq(follows, "t")
                       ? NULL
                       : host_print(h->host, "%s does not follow failoverd's master", h->name);
}

static const char *find_fault(struct run *r)
{
        struct handover *h = r->userdata;
        const char *fault = proof_test_stream(h);

        if (!fault && h->is_awaited && !streq(h->terms.replication, "async") &&
            integer_at(r->service, "replication.copies") == 0)
                fault = "commits no longer wait for a standby";
        if (!fault)
                fault = test_ports(h);
        return fault ? fault : test_addresses(h);
}

/* After a failure of a node, nothing need be as it was, and the way back is closed. */
static bool is_undisturbed(struct run *r)
{
        const struct handover *h = r->userdata;

        for (const struct patroni_member *m = h->members; m; m = m->next)
                if (!streq(m->name, h->name) &&
                    !bool_at(find_by(value_at(r->status, "members"), "name", m->name), "connected"))
                        return false;
        return is_at(r->service, "holder", h->primary);
}

static enum step_state end_untested(const char *why)
{
        fprintf(stderr, "failoverctl: warning: the result is not tested, because %s\n", why);
        return STEP_DONE;
}

enum step_state proof_look(struct run *r)
{
        struct handover *h = r->userdata;
        const char *fault;

        if (!run_fetch(r))
                return run_wait(r, "failoverd does not answer here");
        fault = find_fault(r);
        if (fault && !is_undisturbed(r))
                return end_untested("a node has failed meanwhile; see \"failoverctl status\"");
        if (!fault && run_waited(r) < (usec_t)h->reaction * USEC_PER_SEC)
                return run_wait(r, "the time in which keepalived or vip-manager would react");
        if (fault && run_waited(r) < handover_patience(h) / 2 + (usec_t)h->reaction * USEC_PER_SEC)
                return run_wait(r, "%s", fault);
        h->finding = fault ? host_text(h->host, fault) : PASSED;
        return handover_save(h) == CTL_YES ? STEP_DONE : run_end_told(r, CTL_NO);
}

/* --- The verdict */

static enum step_state fail(struct run *r, const char *finding)
{
        struct handover *h = r->userdata;

        h->failure = host_text(h->host, finding);
        if (handover_save(h) != CTL_YES)
                return run_end_told(r, CTL_NO);
        return run_give_up(r, "the handover has failed its test: %s", finding);
}

enum step_state proof_look_for_verdict(struct run *r)
{
        struct handover *h = r->userdata;
        json_auto_t *config = NULL;
        const char *missing = NULL;

        if (!h->finding[0])
                return STEP_DONE;
        if (!h->has_told)
                h->has_told = agreement_write(
                        h, json_pack("{s:{s:s}}", "tested", h->name, h->finding));
        config = agreement_read_store(h);
        for (const struct patroni_member *m = h->members; m; m = m->next) {
                const char *finding = text_at(
                        json_object_get(value_at(config, AGREEMENT ".tested"), m->name), "");

                if (!finding[0])
                        missing = m->name;
                else if (!streq(finding, PASSED))
                        return fail(r, finding);
        }
        if (!missing)
                return STEP_DONE;
        if (run_waited(r) < 4 * handover_patience(h) && (!run_fetch(r) || is_undisturbed(r)))
                return run_wait(r, "%s has not tested the result yet", missing);
        if (!streq(h->finding, PASSED))
                return fail(r, h->finding);
        return end_untested(host_print(h->host, "%s has not told its findings", missing));
}
