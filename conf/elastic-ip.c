/* The block elastic_ip: its kinds of values, and which provider takes which option. */
#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#include "conf/checks/check.h"
#include "conf/options.h"

#define HTTP " instance credentials endpoint metadata_endpoint ca_file release "
#define ALWAYS " provider address user interval timeout budget "

/* Lists of options have a blank on both sides of each. */
static const struct provider_rules {
        const char *name;
        const char *options;
        const char *required;
        bool has_v6;
        const char *instance; /* a pattern, */
        const char *instance_words; /* and what it stands for */
} rules[] = {
        /* clang-format off */
        { "aws",            HTTP "region private_address ", NULL,           false, "eni-+([0-9a-f])", "the id of a network interface, eni-..." },
        { "aws-private-ip", HTTP "region ",                 NULL,           false, "eni-+([0-9a-f])", "the id of a network interface, eni-..." },
        { "aws-route",      HTTP "region route_tables ",    "route_tables", true,  "eni-+([0-9a-f])", "the id of a network interface, eni-..." },
        { "hetzner",        HTTP,                           NULL,           true,  "[1-9]*([0-9])",   "the number of the server" },
        { "digitalocean",   HTTP,                           NULL,           false, "[1-9]*([0-9])",   "the number of the droplet" },
        { "openstack",      HTTP "region private_address ", NULL,           false, "+([-0-9a-f])",    "the id of a port" },
        { "gcp-alias",      HTTP,                           NULL,           false, "projects/?*/zones/?*/instances/?*", "projects/PROJECT/zones/ZONE/instances/NAME" },
        { "gcp-route",      HTTP,                           NULL,           false, "projects/?*/zones/?*/instances/?*", "projects/PROJECT/zones/ZONE/instances/NAME" },
        { "azure-ip",       HTTP "public_ip_id ",           NULL,           false, "/subscriptions/*/network[Ii]nterfaces/?*", "the resource id of a network interface, /subscriptions/..." },
        { "azure-probe",    " probe_port ",                 NULL,           true,  "*", "" },
        { "command",        " instance credentials release command ", "command", true, "*", "" },
        /* clang-format on */
};

static const struct provider_rules *rules_of(const char *name)
{
        for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
                if (strcmp(rules[i].name, name) == 0)
                        return &rules[i];
        return NULL;
}

static bool is_empty_or_like(const char *value, const char *pattern)
{
        return !value[0] || fnmatch(pattern, value, FNM_EXTMATCH) == 0;
}

static int parse_provider(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return rules_of(value) ? text_set(value, field) : -EINVAL;
}

/* Kept as clouds print it. */
static int parse_address_text(const struct conf_option *o, const char *value, void *field)
{
        char text[ADDRESS_SIZE];
        struct address address;

        if (!value[0] && o->defaults[0])
                return text_set(value, field);
        if (address_parse(value, &address) < 0)
                return -EINVAL;
        address_print(&address, text, sizeof(text));
        return text_set(text, field);
}

static int parse_url(const struct conf_option *o, const char *value, void *field)
{
        const char *form = strstr(value, ":/") ? "http?(s)://[!/]*" : "[!/:]*";

        (void)o;
        return is_empty_or_like(value, form) && !strpbrk(value, " \t?#@") ? text_set(value, field)
                                                                          : -EINVAL;
}

static int parse_route_table(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return is_empty_or_like(value, "rtb-+([0-9a-f])") ? add_text(value, field) : -EINVAL;
}

/* clang-format off */
const struct conf_type type_provider = {
        .noun = "a provider",
        .accepted = "aws, aws-private-ip, aws-route, hetzner, digitalocean, openstack, gcp-alias, gcp-route, azure-ip, azure-probe or command",
        .size = sizeof(char *), .parse = parse_provider, .print = text_print, .release = text_release,
};
const struct conf_type type_address_text = {
        .noun = "an address", .accepted = "one without a prefix length, for example \"203.0.113.10\"",
        .size = sizeof(char *), .parse = parse_address_text, .print = text_print, .release = text_release,
};
const struct conf_type type_url = {
        .noun = "a URL", .accepted = "one without user or query, for example \"https://api.example.com/v1\"",
        .size = sizeof(char *), .parse = parse_url, .print = text_print, .release = text_release,
};
const struct conf_type type_route_tables = {
        .noun = "an id of a route table", .accepted = "for example \"rtb-0a1b2c3d\"",
        .size = sizeof(char **), .parse = parse_route_table, .print = text_print, .release = release_texts, .list_max = CONF_TEXTS_MAX,
};
/* clang-format on */

static bool is_listed(const char *list, const char *key)
{
        char word[CONF_SETTING_SIZE];

        (void)snprintf(word, sizeof(word), " %s ", key); /* fits */
        return strstr(list, word) != NULL;
}

/* By its value, because a dump of the configuration writes all options. */
static bool is_changed(const struct conf_option *o, const struct conf_elastic_ip *e)
{
        const void *field = (const char *)e + o->offset;

        if (o->type == &type_bool)
                return *(const bool *)field;
        if (o->type == &type_port)
                return *(const uint16_t *)field != strtoul(o->defaults[0], NULL, 10);
        if (o->type->list_max > 0)
                return **(char **const *)field != NULL;
        return strcmp(*(char *const *)field, o->defaults[0]) != 0;
}

static int check_options(const struct loading *l, const struct conf_elastic_ip *e,
                         const struct provider_rules *p)
{
        for (const struct conf_option *o = NULL;
             (o = conf_option_next(conf_section_find("elastic_ip"), o));)
                if (!is_listed(ALWAYS, o->key) && !is_listed(p->options, o->key) &&
                    is_changed(o, e))
                        return REFUSE(l, e, o->key,
                                      "%s: provider %s does not use this option; leave it out",
                                      o->key, p->name);
        if (p->required && !is_changed(conf_option_find("elastic_ip", p->required), e))
                return REFUSE(l, e, p->required, "%s: provider %s needs it; write %s", p->required,
                              p->name, conf_option_find("elastic_ip", p->required)->type->accepted);
        if (!is_empty_or_like(e->instance, p->instance))
                return REFUSE(l, e, "instance",
                              "instance: \"%s\" is not valid for provider %s; write %s",
                              e->instance, p->name, p->instance_words);
        if (!p->has_v6 && strchr(e->address, ':'))
                return REFUSE(l, e, "address", "address: provider %s moves IPv4 addresses only",
                              p->name);
        if (e->timeout > e->budget)
                return REFUSE(l, e, "timeout",
                              "timeout: %s is longer than budget = %s; raise budget too",
                              duration(e->timeout).s, duration(e->budget).s);
        return 0;
}

/* Whether both would take the one public address that a droplet, or a private address, can have. */
static bool compete(const struct conf_elastic_ip *a, const struct conf_elastic_ip *b)
{
        return a != b && is_listed(" aws digitalocean openstack ", a->provider) &&
               strcmp(a->provider, b->provider) == 0 && strcmp(a->instance, b->instance) == 0 &&
               strcmp(a->region, b->region) == 0 &&
               strcmp(a->private_address, b->private_address) == 0;
}

/*
 * No refusal: it would keep failoverd from starting after an upgrade, with all its services. Also,
 * two services work while they have different masters, and OpenStack allows one floating IP from
 * each external network.
 */
static void warn_of_rivals(const struct loading *l, const struct conf_elastic_ip *e,
                           const struct conf_service *s)
{
        const char *limit =
                strcmp(e->provider, "digitalocean") == 0
                        ? "a droplet can have one reserved IP; remove one of them"
                        : "a private address can have one public address; give each its own private_address";

        for (size_t i = 0; i < s->n_elastic_ips; i++)
                if (compete(e, s->elastic_ips[i]))
                        WARN(l, e, "address",
                             "address: a node may be unable to have both %s and %s of service \"%s\": %s",
                             e->address, s->elastic_ips[i]->address, s->name, limit);
}

static int check_differ(const struct loading *l, const struct conf_elastic_ip *e,
                        const struct conf_service *s)
{
        for (size_t i = 0; i < s->n_elastic_ips; i++) {
                const struct conf_elastic_ip *other = s->elastic_ips[i];

                if (other == e || strcmp(other->provider, e->provider) != 0)
                        continue;
                if (strcmp(e->provider, "azure-probe") != 0) {
                        if (strcmp(other->address, e->address) == 0 &&
                            strcmp(other->region, e->region) == 0)
                                return REFUSE_CLASH(
                                        l, e, other, "address",
                                        "address: %s is also an elastic IP of service \"%s\"; write it once",
                                        e->address, s->name);
                } else if (other->port == e->port) {
                        return REFUSE_CLASH(
                                l, e, other, "probe_port",
                                "probe_port: %u is already a probe port of service \"%s\"; write "
                                "another port",
                                e->port, s->name);
                }
        }
        return 0;
}

int check_elastic_ip(const struct loading *l, const void *block)
{
        const struct conf_elastic_ip *e = block;
        int r = check_options(l, e, rules_of(e->provider));

        for (size_t i = 0; r == 0 && i < l->conf->n_services; i++)
                r = check_differ(l, e, l->conf->services[i]);
        for (size_t i = 0; r == 0 && i < l->conf->n_services; i++)
                warn_of_rivals(l, e, l->conf->services[i]);
        if (r == 0 && strncmp(e->endpoint, "http:", 5) == 0)
                WARN(l, e, "endpoint",
                     "endpoint: without https, tokens cross the network in plaintext");
        return r;
}
