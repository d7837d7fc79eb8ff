/* AWS: a secondary private address goes from one network interface to another of the same subnet. */
#include "actions/cloud/aws.h"

#define ASSIGN "AssignPrivateIpAddresses&AllowReassignment=true"
#define UNASSIGN "UnassignPrivateIpAddresses"
#define IMPOSSIBLE "127.0.0.1" /* no subnet can have it */

static int look(struct cloud *c)
{
        int r = aws_describe_interface(c, &c->seen);

        if (r < 0)
                return r;
        if (find_by(at(c->seen, "privateIpAddressesSet"), "privateIpAddress", c->settings.address))
                return HELD;
        return cloud_say(c, NOT_HELD, "it is not assigned to %s", cloud_fact(c, "instance"));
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

static int prove(struct cloud *c)
{
        int r = try_in_vain(c, ASSIGN);

        if (r == 0 && c->settings.release)
                r = try_in_vain(c, UNASSIGN);
        return r < 0 ? r
                     : cloud_say(c, 0,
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
