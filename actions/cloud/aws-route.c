/* AWS: an address outside of the VPC's networks has a route in several tables. It is held when all of them lead here. */
#include "actions/cloud/provider.h"

static bool is_v6(const struct cloud *c)
{
        return c->settings.parsed_address.family == AF_INET6;
}

/* NULL behind the last. */
static const char *table_id(const struct cloud *c, size_t i)
{
        return json_string_value(json_array_get(c->settings.route_tables, i));
}

static const json_t *route_in(struct cloud *c, const char *table)
{
        return find_by(at(find_by(c->seen, "routeTableId", table), "routeSet"),
                       is_v6(c) ? "destinationIpv6CidrBlock" : "destinationCidrBlock",
                       cloud_prefix(c));
}

static bool leads_here(struct cloud *c, const char *table)
{
        return is_at(route_in(c, table), "networkInterfaceId", cloud_fact(c, "instance"));
}

static int look(struct cloud *c)
{
        const char *action = "DescribeRouteTables", *table;
        json_t *answer;

        for (size_t i = 0; (table = table_id(c, i)); i++)
                action = cloud_text(c, "%s&RouteTableId.%zu=%s", action, i + 1, table);
        TRY(aws_describe(c, action, &answer));
        c->seen = at(answer, "routeTableSet");
        for (size_t i = 0; (table = table_id(c, i)); i++) {
                if (!find_by(c->seen, "routeTableId", table))
                        return provider_misses(c, table);
                if (!leads_here(c, table))
                        return cloud_say(c, NOT_HELD, "%s routes it to %s", table,
                                         either(text_at(route_in(c, table), "networkInterfaceId"),
                                                "no interface"));
        }
        return HELD;
}

static const char *action_on(struct cloud *c, const char *name, const char *table)
{
        return cloud_text(c, "%s&RouteTableId=%s&Destination%sCidrBlock=%s", name, table,
                          is_v6(c) ? "Ipv6" : "", call_escape(c, cloud_prefix(c)));
}

static const char *lead_here(struct cloud *c, const char *table)
{
        return cloud_text(c, "%s&NetworkInterfaceId=%s",
                          action_on(c, route_in(c, table) ? "ReplaceRoute" : "CreateRoute", table),
                          cloud_fact(c, "instance"));
}

/* A table that is refused does not keep the clients of the others waiting. */
static int claim(struct cloud *c)
{
        const char *table;
        int refusal = 0;

        for (size_t i = 0; (table = table_id(c, i)); i++) {
                int r = leads_here(c, table) ? 0 : aws_change(c, lead_here(c, table));

                if (r == -EACCES)
                        refusal = r;
                else if (r < 0)
                        return r;
        }
        return refusal;
}

static int release(struct cloud *c)
{
        const char *table;

        for (size_t i = 0; (table = table_id(c, i)); i++)
                TRY(aws_change(c, action_on(c, "DeleteRoute", table)));
        return 0;
}

static int prove(struct cloud *c)
{
        json_t *interface = NULL;
        const char *table;

        TRY(aws_describe_interface(c, &interface));
        if (is_at(interface, "sourceDestCheck", "true"))
                return cloud_say(c, -EACCES,
                                 "%s would drop the packets: turn its source/destination check off",
                                 cloud_fact(c, "instance"));
        for (size_t i = 0; (table = table_id(c, i)); i++) {
                if (!is_at(find_by(c->seen, "routeTableId", table), "vpcId",
                           text_at(interface, "vpcId")))
                        return cloud_say(c, -EACCES,
                                         "%s belongs to another VPC, not to that of this node",
                                         table);
                TRY(aws_dry_run(c, lead_here(c, table)));
                if (c->settings.release && route_in(c, table))
                        TRY(aws_dry_run(c, action_on(c, "DeleteRoute", table)));
        }
        return cloud_say(c, 0, "a dry run succeeded in each route table");
}

const struct provider provider_aws_route = {
        .name = "aws-route",
        .prepare = aws_prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
