/* Finds the configuration, and the members to ask. */
#include <errno.h>
#include <string.h>

#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/ctl.h"
#include "election/base/memory.h"

#define API_PORT_DEFAULT 4001

/*
 * Reads into @c->conf the configuration that the command line names, or if that is refused, the one with which
 * failoverd runs here. Returns false after a complaint.
 */
static bool ctl_load_conf(struct ctl *c)
{
        struct conf_complaint complaint, ignored;
        int r = conf_read(c->options.config, &c->conf, &complaint);

        if (r == 0)
                return true;
        fprintf(stderr, "failoverctl: %s", complaint.file);
        if (complaint.line > 0)
                fprintf(stderr, ":%u", complaint.line);
        fprintf(stderr, ": %s\n", complaint.text);
        c->is_config_refused = true;
        if (conf_read(CTL_RUN_DIR_USUAL "/failoverd.conf", &c->conf, &ignored) < 0) {
                if (r == -EACCES)
                        fputs("failoverctl: run this as root, or name a member with --endpoint ADDRESS\n",
                              stderr);
                return false;
        }
        fputs("failoverctl: using the configuration that failoverd is running with\n", stderr);
        return true;
}

static void add_endpoint(struct ctl *c, const char *name, const struct endpoint *at, bool has_tls)
{
        struct ctl_endpoint *e = &c->endpoints[c->n_endpoints++];

        (void)snprintf(e->name, sizeof(e->name), "%s", name);
        endpoint_print(at, e->host_port, sizeof(e->host_port));
        e->has_tls = has_tls;
}

/* "10.0.0.1:4001", or as etcdctl has it "http://10.0.0.1:4001". libcurl looks a name up, within the time-out. */
static bool take_one(struct ctl *c, char *text)
{
        bool has_tls = strncmp(text, "https:", strlen("https:")) == 0;
        const char *scheme = has_tls ? "https://" : "http://";
        struct ctl_endpoint *e = &c->endpoints[c->n_endpoints];
        struct contact at;
        size_t n;

        if (strncmp(text, scheme, strlen(scheme)) == 0)
                text += strlen(scheme);
        n = strlen(text);
        if (n > 0 && text[n - 1] == '/')
                text[n - 1] = '\0';
        if (c->n_endpoints == CTL_ENDPOINTS_MAX || contact_parse(text, API_PORT_DEFAULT, &at) < 0)
                return false;
        add_endpoint(c, "", &at.endpoint, has_tls);
        if (at.host[0])
                (void)snprintf(e->host_port, sizeof(e->host_port), "%s:%u", at.host,
                               at.endpoint.port);
        return true;
}

static enum ctl_exit take_endpoints(struct ctl *c)
{
        _cleanup_(freep) char *list = must_copy(c->options.endpoint, strlen(c->options.endpoint));
        char *rest = list;

        for (char *one; (one = strsep(&rest, ","));) {
                if (!take_one(c, one)) {
                        fprintf(stderr, "failoverctl: --endpoint takes HOST:PORT, not \"%s\"\n",
                                c->options.endpoint);
                        return CTL_USAGE;
                }
        }
        return CTL_YES;
}

/* The member @m, where the cluster's own list has it: the files may say what does not count yet. */
static struct endpoint find_member(const struct conf_member *m, const struct conf_place *places,
                                   size_t n)
{
        for (size_t i = 0; i < n; i++) {
                if (strcmp(places[i].name, m->name) == 0)
                        return places[i].api;
        }
        return (struct endpoint){ m->address, m->api_port };
}

/* This machine first, by loopback: there orders are accepted. */
void ctl_use_members(struct ctl *c)
{
        struct conf_place places[MEMBERS_MAX];
        const struct conf_member *self;
        struct endpoint here;
        bool has_tls;
        size_t n;

        conf_recall_stage(c->conf);
        /* Where clients need credentials, this member's certificate is one. */
        has_tls = conf_tls_is_required_of_clients(c->conf) ||
                  (c->conf->tls.stage >= CONF_AUTHENTICATING && conf_tls_is_on(c->conf));
        c->n_endpoints = c->preferred = 0;
        n = member_list_read(c->conf, places);
        self = conf_member_by_id(c->conf, c->conf->self);
        here = find_member(self, places, n);
        (void)address_parse("127.0.0.1", &here.address); /* is one */
        add_endpoint(c, self->name, &here, false);
        for (size_t i = 0; i < c->conf->cluster.n_members; i++) {
                const struct conf_member *m = c->conf->cluster.members[i];
                const struct endpoint at = find_member(m, places, n);

                if (m != self && at.address.family != AF_UNSPEC)
                        add_endpoint(c, m->name, &at, has_tls);
        }
}

static enum ctl_exit take_configuration(struct ctl *c)
{
        struct conf_complaint complaint;

        if (!ctl_load_conf(c))
                return CTL_USAGE;
        if (member_names_resolve(c->conf, NAMES_FOR_CLIENT, NULL, &complaint) < 0)
                fprintf(stderr, "failoverctl: %s\n", complaint.text);
        ctl_use_members(c);
        return CTL_YES;
}

enum ctl_exit ctl_find_endpoints(struct ctl *c)
{
        return c->options.endpoint ? take_endpoints(c) : take_configuration(c);
}
