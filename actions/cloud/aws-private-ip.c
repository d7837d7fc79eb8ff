/* AWS: a secondary private address goes from one network interface to another of the same subnet. */
#include "actions/cloud/provider.h"

#define ASSIGN "AssignPrivateIpAddresses&AllowReassignment=true"
#define UNASSIGN "UnassignPrivateIpAddresses"
#define IMPOSSIBLE "127.0.0.1" /* no subnet can have it */

/* EC2 lists the address before the move is complete. The metadata list it afterwards. */
static bool is_on_its_way(struct cloud *c)
{
        const char *list = aws_interface_metadata(c, c->seen, "local-ipv4s");

        return list[0] &&
               !strstr(cloud_text(c, "\n%s\n", list), cloud_text(c, "\n%s\n", c->settings.address));
}

static int look(struct cloud *c)
{
        TRY(aws_describe_interface(c, &c->seen));
        if (!find_by(at(c->seen, "privateIpAddressesSet"), "privateIpAddress", c->settings.address))
                return cloud_say(c, NOT_HELD, "it is not assigned to %s",
                                 cloud_fact(c, "instance"));
        if (c->epoch != 0 && c->pace.is_missing && is_on_its_way(c))
                return cloud_say(
                        c, -EAGAIN,
                        "it is assigned to this node, but the metadata do not list it yet");
        return HELD;
}

static const char *action(struct cloud *c, const char *name, const char *address)
{
        return cloud_text(c, "%s&NetworkInterfaceId=%s&PrivateIpAddress.1=%s", name,
                          cloud_fact(c, "instance"), address);
}

static int claim(struct cloud *c)
{
        return aws_change(c, action(c, ASSIGN, c->settings.address));
}

static int release(struct cloud *c)
{
        return aws_change(c, action(c, UNASSIGN, c->settings.address));
}

/* These actions have no dry run. */
static int try_in_vain(struct cloud *c, const char *name)
{
        struct call call = { .is_harmless = true };
        int r = aws_call(c, action(c, name, IMPOSSIBLE), &call);

        return strcmp(call.code, "InvalidParameterValue") == 0 ? 0 : r;
}

static int check_subnet(struct cloud *c)
{
        const char *cidr = aws_interface_metadata(c, c->seen, "subnet-ipv4-cidr-block");
        json_t *answer;
        int r;

        if (cidr[0])
                return provider_check_subnet(c, cidr);
        r = aws_describe(
                c, cloud_text(c, "DescribeSubnets&SubnetId.1=%s", text_at(c->seen, "subnetId")),
                &answer);
        return r < 0 ? provider_skips(c, r, "the subnet")
                     : provider_check_subnet(c, text_at(answer, "subnetSet.0.cidrBlock"));
}

static int prove(struct cloud *c)
{
        TRY(try_in_vain(c, ASSIGN));
        TRY(check_subnet(c));
        if (c->settings.release)
                TRY(try_in_vain(c, UNASSIGN));
        return cloud_say(c, 0,
                         "addresses may be assigned: a test request for " IMPOSSIBLE
                         " was rejected as invalid, not as forbidden");
}

const struct provider provider_aws_private_ip = {
        .name = "aws-private-ip",
        .prepare = aws_prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
