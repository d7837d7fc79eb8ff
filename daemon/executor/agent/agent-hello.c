/* What an agent must know: its database, by the configuration, and the members that may have it. */
#include "daemon/executor/agent/agent-hello.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/files.h"
#include "daemon/executor/internal.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"

/* Null for an empty command. */
static json_t *words_of(const char *command)
{
        struct agent_program program;
        size_t n = agent_program_split(command, &program);
        json_t *words = n > 0 ? json_array() : json_null();

        for (size_t i = 0; i < n; i++)
                (void)json_array_append_new(
                        words, json_string(program.argv[i])); /* fails like the setting */
        return words;
}

/* What is not set is null: the agent takes its default. */
static void put_setting(const struct conf_setting *setting, void *userdata)
{
        json_t *config = userdata, *value;

        if (setting->form == CONF_TRUTH)
                value = json_boolean(setting->number);
        else if (setting->form == CONF_WORDS)
                value = words_of(setting->text);
        else if (setting->form == CONF_TEXT && setting->text[0])
                value = json_string(setting->text);
        else if (setting->form == CONF_NUMBER && setting->number)
                value = json_integer((json_int_t)setting->number);
        else
                value = json_null();
        (void)json_object_set_new(config, setting->name,
                                  value); /* fails for want of memory, or bad UTF-8 */
}

/* "config": all that the block in the configuration says. */
static json_t *config_of(const struct conf_database *d)
{
        json_t *config = json_object();

        conf_each_setting(d, put_setting, config);
        return config;
}

/* Who may have this database: by the cluster's own list, and by the files until that is known. */
static size_t list_members(const struct hello *h, struct hello_member ret[static MEMBERS_MAX])
{
        const struct conf_service *s = h->service;
        size_t n = 0;

        for (size_t i = 0; i < h->n_places; i++) {
                const struct conf_place *p = &h->places[i];
                bool is_named = conf_service_has_member(s, conf_member_id(h->conf, p->name));

                if (strcmp(p->role, "member") == 0 && (is_named || !s->has_member_list))
                        ret[n++] = (struct hello_member){ p->name, &p->api.address };
        }
        for (size_t i = 0; h->n_places == 0 && i < s->n_members; i++) {
                const struct conf_member *m = conf_member_by_id(h->conf, s->members[i]);

                if (m && m->address.family != AF_UNSPEC)
                        ret[n++] = (struct hello_member){ m->name, &m->address };
        }
        return n;
}

static json_t *members_of(const struct hello *h)
{
        struct hello_member list[MEMBERS_MAX];
        size_t n = list_members(h, list);
        json_t *members = json_array();
        char address[ADDRESS_SIZE];

        for (size_t i = 0; i < n; i++) {
                const struct conf_member *m = conf_member_by_name(h->conf, list[i].name);

                address_print(list[i].address, address, sizeof(address));
                (void)json_array_append_new(
                        members, json_pack("{s:s, s:s, s:i, s:s*}", "name", list[i].name, "address",
                                           address, "port", (int)h->database->port, "host_name",
                                           m && m->host_name[0] ? m->host_name : NULL));
        }
        return members;
}

static bool is_placed(const struct hello *h, const char *name)
{
        for (size_t i = 0; i < h->n_places; i++)
                if (strcmp(h->places[i].name, name) == 0)
                        return true;
        return false;
}

/* Those that the files name, but not the cluster's list, as after "member remove --keep-certificate". NULL: none. */
static json_t *returning_of(const struct hello *h)
{
        json_auto_t *names = json_array();

        for (size_t i = 0; h->n_places > 0 && i < h->conf->cluster.n_members; i++) {
                const char *name = h->conf->cluster.members[i]->name;

                if (!is_placed(h, name))
                        (void)json_array_append_new(names, json_string(name));
        }
        return json_array_size(names) > 0 ? json_incref(names) : NULL;
}

static void put_address(struct buffer *list, const char *text)
{
        struct address a;

        if (address_parse(text, &a) < 0)
                return;
        buffer_put_text(list, list->n > 0 ? "," : "");
        buffer_put_text(list, text);
}

/* Where clients look for the master. */
static json_t *addresses_of(const struct conf_service *s)
{
        _cleanup_(buffer_done) struct buffer list = { 0 };
        char address[ADDRESS_SIZE];

        for (size_t i = 0; i < s->n_vips; i++) {
                address_print(&s->vips[i]->address, address, sizeof(address));
                put_address(&list, address);
        }
        for (size_t i = 0; i < s->n_elastic_ips; i++) {
                const struct conf_elastic_ip *e = s->elastic_ips[i];

                put_address(&list, e->private_address[0] ? e->private_address : e->address);
        }
        buffer_put_u8(&list, '\0');
        return json_string((const char *)list.bytes);
}

json_t *agent_hello_make(const struct hello *h)
{
        const struct conf_node *node = &h->conf->node;
        char state_dir[2 * CONF_VALUE_MAX];

        (void)snprintf(state_dir, sizeof(state_dir), "%s/" AGENTS_DIRECTORY "/%s", node->data_dir,
                       h->service->name); /* fits */
        return json_pack("{s:s, s:i, s:s, s:s, s:s, s:o, s:o, s:I, s:o, s:o*}", "type", "hello",
                         "protocol", AGENT_PROTOCOL, "service", h->service->name, "node",
                         node->name, "state_dir", state_dir, "config", config_of(h->database),
                         "members", members_of(h), "max_loss", (json_int_t)h->service->max_loss,
                         "service_addresses", addresses_of(h->service), "returning",
                         returning_of(h));
}

static struct hello hello_of(const struct agent *a)
{
        const struct service *s = a->holding.service;
        const struct executor *x = s->executor;

        return (struct hello){ .conf = x->conf,
                               .service = s->conf,
                               .database = a->conf,
                               .places = x->places,
                               .n_places = x->n_places };
}

json_t *agent_hello(const struct agent *a)
{
        const struct hello h = hello_of(a);

        return agent_hello_make(&h);
}

size_t agent_hello_members(const struct agent *a, struct hello_member ret[static MEMBERS_MAX])
{
        const struct hello h = hello_of(a);

        return list_members(&h, ret);
}

/* Whether @variable, "NAME=VALUE", is one that the tools of this provider's cloud read. */
static bool is_for(const char *provider, const char *variable)
{
        static const struct {
                const char *provider;
                const char *variable;
        } prefixes[] = {
                { "aws", "AWS_" },
                { "hetzner", "HCLOUD_" },
                { "digitalocean", "DIGITALOCEAN_" },
                { "openstack", "OS_" },
                { "gcp", "GOOGLE_" },
                { "azure-ip", "AZURE_" },
                { "", "HTTPS_PROXY=" },
                { "", "NO_PROXY=" },
        };

        for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
                if (strstr(provider, prefixes[i].provider) == provider &&
                    strstr(variable, prefixes[i].variable) == variable)
                        return true;
        return false;
}

json_t *agent_hello_elastic(const struct conf *conf, const struct conf_service *s,
                            const struct conf_elastic_ip *e)
{
        json_t *tables = json_array(), *environment = json_object();
        json_t *config = json_pack("{s:O}", "route_tables", tables);

        conf_each_elastic_setting(e, put_setting, config);
        for (char **table = e->route_tables; *table; table++)
                (void)json_array_append_new(tables, json_string(*table)); /* fails like a setting */
        json_decref(tables);
        for (char **v = environ; *v; v++) {
                const char *equals = strchr(*v, '=');
                _cleanup_(freep) char *name = equals ? strndup(*v, (size_t)(equals - *v)) : NULL;

                if (name && is_for(e->provider, *v))
                        (void)json_object_set_new(environment, name, json_string(equals + 1));
        }
        return json_pack("{s:s, s:s, s:s, s:I, s:o, s:o}", "type", "hello", "service", s->name,
                         "node", conf->node.name, "ttl_usec", (json_int_t)s->ttl, "config", config,
                         "environment", environment);
}
