/* failoverd's configuration for this node, from the terms and from Patroni's settings here. */
#include <fnmatch.h>
#include <sys/mman.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "system/files.h"
#include "system/io.h"

#define STANDS_BACK                                                                                \
        "        may_be_synchronous = false # until the handover from Patroni has ended\n"
#define POSTGRES_BLOCK "        postgres {"
#define SERVICE_BLOCK "service \""
#define UNQUOTABLE "\"\\$\n"
#define ENGINE_USER "failoverd"

/* What the engine needs, and may not read where Patroni has it. The section "" is that of etcd. */
/* clang-format off */
static const struct secret {
        const char *section, *key, *option, *copy;
} secrets[] = {
        { "",        "cacert",   "ca_file",   "patroni/etcd-ca.crt" },
        { "",        "cert",     "cert_file", "patroni/etcd.crt" },
        { "",        "key",      "key_file",  "patroni/etcd.key" },
        { "",        "password", "passfile",  "patroni/etcd.password" },
        { "restapi", "certfile", "cert_file", "patroni/api.crt" },
        { "restapi", "keyfile",  "key_file",  "patroni/api.key" },
        { "restapi", "cafile",   "ca_file",   "patroni/api-ca.crt" },
};
/* clang-format on */

enum { SECRETS = sizeof(secrets) / sizeof(secrets[0]) };

static const json_t *etcd_section(const struct handover *h)
{
        const json_t *section = value_at(h->local, "etcd3");

        if (!h->terms.etcd_prefix[0])
                return NULL;
        return section ? section : value_at(h->local, "etcd");
}

static bool is_password(const struct secret *s)
{
        return strcmp(s->key, "password") == 0;
}

/* A key may be in the file of its certificate. */
static const char *source_of(struct handover *h, const struct secret *s)
{
        const json_t *section = s->section[0] ? value_at(h->local, s->section) : etcd_section(h);
        const char *source = handover_text(h, value_at(section, s->key));

        if (streq(s->key, "cafile") && !rest_verifies_clients(h))
                return "";
        if (!source[0] && strcmp(s->option, "key_file") == 0)
                return source_of(h, s - 1);
        return source[0] && source[0] != '/' && !is_password(s)
                       ? host_print(h->host, "%s/%s", h->process.cwd, source)
                       : source;
}

/* It lasts as long as this process. */
static const char *file_in_memory(struct handover *h, const char *text)
{
        int fd = memfd_create("secret", MFD_CLOEXEC);

        (void)write_all(fd, text, strlen(text)); /* or the trial fails */
        return host_print(h->host, "/proc/self/fd/%d", fd);
}

static void put_secrets(struct handover *h, struct setup_text *t, const char *section,
                        bool is_trial)
{
        for (const struct secret *s = secrets; s < secrets + SECRETS; s++) {
                const char *source = source_of(h, s);

                if (strcmp(s->section, section) == 0 && source[0])
                        setup_text_option(t, s->option,
                                          !is_trial        ? handover_path(h, s->copy)
                                          : is_password(s) ? file_in_memory(h, source)
                                                           : source);
        }
}

enum ctl_exit configuration_copy_secrets(struct handover *h)
{
        for (const struct secret *s = secrets; s < secrets + SECRETS; s++) {
                const char *source = source_of(h, s), *text;

                if (!source[0])
                        continue;
                text = is_password(s) ? source : server_read_file(h, source);
                CTL_TRY(host_check(h->host, text));
                CTL_TRY(host_write_file(h->c, &(struct host_file){ handover_path(h, s->copy), text,
                                                                   ENGINE_USER, 0600 }));
        }
        return CTL_YES;
}

/* @hosts may be one, or several with commas between them. */
static const char *add_endpoints(struct handover *h, const char *list, const json_t *hosts)
{
        const char *protocol = text_at(etcd_section(h), "protocol");

        for (const char *host = handover_text(h, hosts); *(host += strspn(host, ", '\"[]"));) {
                const char *one = host_print(h->host, "%.*s", (int)strcspn(host, ", '\"]"), host);
                bool has_scheme = strstr(one, "://");

                list = host_print(h->host, "%s%s\"%s%s%s%s\"", list, list[0] ? ", " : "",
                                  has_scheme    ? ""
                                  : protocol[0] ? protocol
                                                : "http",
                                  has_scheme ? "" : "://", one,
                                  fnmatch("*:+([0-9])?(/)", one, FNM_EXTMATCH) == 0 ? "" : ":2379");
                host += strlen(one);
        }
        return list;
}

static void put_etcd(struct handover *h, struct setup_text *t, bool is_trial)
{
        const json_t *etcd = etcd_section(h), *hosts = value_at(etcd, "hosts"), *host;
        const char *list = add_endpoints(h, "", hosts);
        size_t i;

        json_array_foreach(hosts, i, host)
                list = add_endpoints(h, list, host);
        if (!list[0])
                list = add_endpoints(h, "",
                                     value_at(etcd, has_value(etcd, "url") ? "url" : "host"));
        if (!list[0] && is_trial)
                REFUSE(h, "--keep-etcd", "Patroni's settings name no etcd by host, hosts or url");
        setup_text_line(t, "# Patroni's etcd casts the deciding vote.");
        setup_text_line(t, "etcd {");
        setup_text_line(t, "endpoints = { %s }", list);
        setup_text_option(t, "prefix", h->terms.etcd_prefix);
        setup_text_option(t, "user", handover_text(h, value_at(etcd, "username")));
        put_secrets(h, t, "", is_trial);
        setup_text_line(t, "}\n");
}

static void put_cluster(struct handover *h, struct setup_text *t)
{
        setup_text_line(t, "node \"%s\" { patroni_metrics = true }\n", h->name);
        setup_text_line(t, "cluster \"%s\" {", h->terms.service);
        setup_text_line(
                t,
                "# This suits any network and disk. With lan, a failover takes a third of the time.");
        setup_text_line(t, "profile = cloud");
        config_put_members(t, h->terms.members);
        setup_text_line(t, "}\n");
        setup_text_line(t, "tls { }\n");
}

static bool has_watchdog_mode(struct handover *h, const char *pattern)
{
        return fnmatch(pattern, handover_text(h, handover_setting(h, "watchdog.mode")),
                       FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

bool configuration_requires_watchdog(struct handover *h)
{
        return has_watchdog_mode(h, "require?(d)");
}

/* Patroni's default is automatic, but most machines do not let its user open the device. */
const char *configuration_watchdog(struct handover *h)
{
        const char *named = text_at(handover_setting(h, "watchdog.device"), "");
        const char *device = named[0] ? named : "/dev/watchdog";
        bool is_used = configuration_requires_watchdog(h) ||
                       (has_watchdog_mode(h, "auto?(matic)") && file_exists(device));

        if (has_watchdog_mode(h, "") && handover_has_server(h) && file_exists(device))
                is_used = !h->state || HOST_RUN(h->host, h->process.user, "test", "-w", device);
        if (!is_used)
                return NULL;
        return streq(device, "/dev/watchdog") ? "/dev/watchdog0" /* the same one */ : device;
}

static const char *watchdog_block(struct handover *h)
{
        _cleanup_(setup_text_done) struct setup_text t = { 0 };
        const char *device = configuration_watchdog(h);

        if (!device)
                return "";
        setup_text_line(&t, "watchdog {");
        setup_text_line(&t, "mode = %s",
                        configuration_requires_watchdog(h) ? "required" : "automatic");
        setup_text_option(&t, "device", device);
        setup_text_line(&t, "}\n");
        return host_print(h->host, "%s", setup_text_get(&t));
}

static void put_callbacks(struct handover *h, struct setup_text *t)
{
        const json_t *callbacks = handover_setting(h, "postgresql.callbacks");
        const char *command = text_at(callbacks, "on_role_change");

        if (!command[0])
                command = text_at(
                        json_object_iter_value(json_object_iter((json_t *)(uintptr_t)callbacks)),
                        "");
        if (!command[0])
                return;
        setup_text_line(
                t,
                "# A draft for Patroni's callback. Check that the script needs nothing of Patroni.");
        for (unsigned i = 0; i < 2; i++)
                setup_text_line(
                        t,
                        "# handler \"%s\" { command = '%.*s on_role_change %s %s'  user = \"%s\" }",
                        i == 0 ? "promoted" : "standby", (int)strcspn(command, "\n"), command,
                        i > 0                                              ? "replica"
                        : handover_major(h) == 2 || handover_major(h) == 3 ? "master"
                                                                           : "primary",
                        h->terms.service, h->server.db.user);
}

bool configuration_can_copy_tag(struct handover *h, const json_t *value)
{
        return !json_is_object(value) && !json_is_array(value) &&
               !strpbrk(handover_text(h, value), UNQUOTABLE);
}

static void put_gossip(struct handover *h, struct setup_text *t)
{
        const char *key, *list = "";
        json_t *value;

        json_object_foreach(value_at(h->local, "tags"), key, value) {
                bool is_flag = json_is_boolean(value) || strcmp(key, "noloadbalance") == 0;
                const char *text = !is_flag                ? handover_text(h, value)
                                   : document_is_on(value) ? "true"
                                                           : "false";
                const char *tag = host_print(h->host, "%s=%s", key, text);

                if (fnmatch("@(nofailover|nosync|nostream|clonefrom|replicatefrom|*_priority|noloadbalance=false)?(=*)",
                            tag, FNM_EXTMATCH) != 0 &&
                    configuration_can_copy_tag(h, value) && !strpbrk(key, UNQUOTABLE))
                        list = host_print(h->host, "%s%s\"%s\"", list, list[0] ? ", " : "", tag);
        }
        if (!list[0] && json_object_size(handover_setting(h, "postgresql.callbacks")) == 0)
                return;
        setup_text_line(t, "gossip {");
        if (list[0])
                setup_text_line(t, "tags = { %s }", list);
        put_callbacks(h, t);
        setup_text_line(t, "}\n");
}

/* As for pg_basebackup, it is in KiB without a unit. The options are a mapping, or a list of them. */
static void put_clone_rate(struct handover *h, struct setup_text *t)
{
        const json_t *options = handover_setting(h, "postgresql.basebackup"), *option;
        const json_t *rate = json_object_get(options, "max-rate");
        unsigned long kib;
        char *unit;
        size_t i;

        json_array_foreach(options, i, option)
                rate = has_value(option, "max-rate") ? value_at(option, "max-rate") : rate;
        kib = strtoul(handover_text(h, rate), &unit, 10);
        if (kib > 0)
                setup_text_line(t, "clone_max_rate = %lu%s", kib,
                                strchr(unit, 'M') ? "MiB" : "KiB");
}

static void put_postgres(struct handover *h, struct setup_text *t)
{
        const struct database *db = &h->server.db;
        bool has_server = handover_has_server(h);
        const json_t *account = handover_setting(h, "postgresql.authentication.replication");
        const char *sslmode = text_at(account, "sslmode");

        setup_text_line(t, "postgres {");
        setup_text_option(t, "data_dir", has_server ? db->data_dir : h->terms.data_dir);
        setup_text_option(t, "bin_dir", db->bin_dir);
        setup_text_option(t, "config_file", db->config_file);
        setup_text_option(t, "socket_dir", db->socket);
        setup_text_option(t, "listen", db->listen);
        setup_text_line(t, "port = %d", (int)h->terms.port);
        if (!streq(db->user, "postgres"))
                setup_text_option(t, "user", db->user);
        setup_text_option(t, "passfile", handover_path(h, "pgpass"));
        setup_text_option(t, "sslmode", strcmp(sslmode, "allow") == 0 ? "prefer" : sslmode);
        setup_text_option(t, "sslrootcert", text_at(account, "sslrootcert"));
        setup_text_line(t, "service_settings = true");
        if (has_server && !document_is_on(handover_setting(h, "postgresql.use_pg_rewind")))
                setup_text_line(t, "rejoin = clone");
        put_clone_rate(h, t);
        setup_text_line(t, "}");
}

static void put_service(struct handover *h, struct setup_text *t)
{
        const json_t *tags = value_at(h->local, "tags");
        int64_t priority = document_number(value_at(tags, "failover_priority"), 1);

        setup_text_line(t, "service \"%s\" {", h->terms.service);
        setup_text_line(t, "replication = %s", h->terms.replication);
        if (!streq(h->terms.replication, "async"))
                setup_text_line(t,
                                h->terms.any ? "sync_standbys = \"ANY %d\"" : "sync_standbys = %d",
                                (int)h->terms.count);
        setup_text_line(t, "max_loss = %lld", (long long)h->terms.max_loss);
        if (has_value(tags, "nofailover") ? document_is_on(value_at(tags, "nofailover"))
                                          : priority <= 0)
                setup_text_line(t, "may_be_promoted = false");
        if (document_is_on(value_at(tags, "nosync")) ||
            document_number(value_at(tags, "sync_priority"), 1) <= 0)
                setup_text_line(t, "may_be_synchronous = false");
        if (priority > 1) /* Patroni's default is 1, and ours 100 */
                setup_text_line(t, "priority = %lld", 99 + (long long)priority);
        put_postgres(h, t);
        for (const struct moved_address *vip = h->terms.vips; vip; vip = vip->next) {
                const struct moved_address *own = vip_managers_find(h->mover.vips, vip->address);

                setup_text_line(t, "vip {");
                setup_text_line(t, "address = \"%s/%d\"", vip->address, (int)vip->prefix);
                setup_text_option(t, "interface", own ? own->interface : "");
                setup_text_option(t, "label", own ? own->label : "");
                setup_text_line(t, "}");
        }
        setup_text_line(t, "}");
}

static const char *main_text(struct handover *h, bool is_trial, const char *watchdog)
{
        _cleanup_(setup_text_done) struct setup_text t = { 0 };

        setup_text_line(
                &t,
                "# Written by \"failoverctl from-patroni\". From now on, this file is yours.\n");
        put_cluster(h, &t);
        if (h->terms.etcd_prefix[0])
                put_etcd(h, &t, is_trial);
        put_gossip(h, &t);
        buffer_put_text(&t.lines, watchdog);
        put_service(h, &t);
        return host_print(h->host, "%s", setup_text_get(&t));
}

const char *configuration_main(struct handover *h, bool is_trial)
{
        return main_text(h, is_trial, watchdog_block(h));
}

const char *configuration_without_watchdog(struct handover *h)
{
        return main_text(h, false, "");
}

enum ctl_exit configuration_add_watchdog(struct handover *h)
{
        const char *after = host_print(h->host, "\n%s" SERVICE_BLOCK, watchdog_block(h));

        return config_edit(h->host,
                           &(struct config_edit){ "\n" SERVICE_BLOCK, after, "\nwatchdog {" });
}

const char *configuration_port(struct handover *h)
{
        _cleanup_(setup_text_done) struct setup_text t = { 0 };
        char listen[ADDRESS_SIZE] = "";
        struct endpoint at;

        if (rest_find_endpoint(h, &at))
                endpoint_print(&at, listen, sizeof(listen));
        setup_text_line(&t,
                        "# Load balancers and monitoring find failoverd where they found Patroni.");
        setup_text_line(&t, "patroni_api {");
        setup_text_option(&t, "listen", listen);
        setup_text_option(&t, "version", text_at(h->state, "patroni.version"));
        put_secrets(h, &t, "restapi", false);
        if (has_text(h->local, "restapi.certfile"))
                setup_text_line(&t, "require_tls = true");
        setup_text_line(&t, "}");
        return host_print(h->host, "%s", setup_text_get(&t));
}

enum ctl_exit configuration_stand_back(struct handover *h, bool stands_back)
{
        static const struct config_edit add = { POSTGRES_BLOCK, STANDS_BACK POSTGRES_BLOCK,
                                                "may_be_synchronous" };
        static const struct config_edit take_out = { STANDS_BACK, "", NULL };

        return config_edit(h->host, stands_back ? &add : &take_out);
}
