/* The routes and rules of a vip block. They are kept as they were written. */
#include "election/base/routing.h"

#include <errno.h>

#include "conf/checks/check.h"
#include "conf/options.h"

static int parse_routing(const struct conf_option *o, const char *value, void *field)
{
        struct routing routing;

        if (value[0] && routing_parse(value, o->type == &type_rules, &routing) < 0)
                return -EINVAL;
        return add_text(value, field);
}

static const char *find_fault(const struct conf_option *o, const char *value)
{
        return routing_find_fault(value, o->type == &type_rules);
}

const struct conf_type type_routes = {
        .noun = "a route",
        .accepted = "\"NETWORK [via ADDRESS [onlink]] [dev INTERFACE] [src ADDRESS] [table NUMBER] "
                    "[metric NUMBER]\" or \"blackhole NETWORK\", with a NETWORK such as "
                    "10.1.0.0/16 or default",
        .size = sizeof(char **),
        .parse = parse_routing,
        .find_fault = find_fault,
        .print = text_print,
        .release = release_texts,
        .list_max = CONF_ROUTES_MAX,
};

const struct conf_type type_rules = {
        .noun = "a rule",
        .accepted = "\"[from NETWORK] [to NETWORK] [iif INTERFACE] [fwmark NUMBER] table NUMBER "
                    "[priority NUMBER]\", with at least one of the first four",
        .size = sizeof(char **),
        .parse = parse_routing,
        .find_fault = find_fault,
        .print = text_print,
        .release = release_texts,
        .list_max = CONF_ROUTES_MAX,
};

static int check_families(const struct loading *l, const struct conf_vip *vip, bool of_rules)
{
        const char *key = of_rules ? "rules" : "routes";
        struct routing r;

        for (char *const *text = of_rules ? vip->rules : vip->routes; *text; text++)
                if (routing_parse(*text, of_rules, &r) == 0 && r.family != 0 &&
                    r.family != vip->address.family)
                        return REFUSE(l, vip, key,
                                      "%s: \"%.120s\" is for IPv%d; write it in the vip block of "
                                      "such an address",
                                      key, *text, r.family == AF_INET ? 4 : 6);
        return 0;
}

int check_vip_routing(const struct loading *l, const struct conf_vip *vip)
{
        int r = check_families(l, vip, false);

        return r < 0 ? r : check_families(l, vip, true);
}
