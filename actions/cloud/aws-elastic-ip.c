/*
 * AWS: an Elastic IP is associated with a network interface. One call could take it from whoever has it, and so could a
 * late call of a former master. These two cannot: one ends the association that was seen, the other needs it free.
 */
#include "actions/cloud/aws.h"

static int look(struct cloud *c)
{
        const char *inner = c->settings.private_address;
        json_t *answer;
        int r = aws_describe(
                c, cloud_text(c, "DescribeAddresses&PublicIp.1=%s", c->settings.address), &answer);

        if (r < 0)
                return r;
        c->seen = find_by(at(answer, "addressesSet"), "publicIp", c->settings.address);
        if (!c->seen)
                return provider_misses(c, "such address");
        r = provider_found_at(c, text_at(c->seen, "networkInterfaceId"));
        if (r == HELD && inner[0] && !is_at(c->seen, "privateIpAddress", inner))
                return cloud_say(c, NOT_HELD, "it maps to %s",
                                 text_at(c->seen, "privateIpAddress"));
        return r;
}

static const char *associate(struct cloud *c)
{
        const char *inner = c->settings.private_address;

        return cloud_text(
                c,
                "AssociateAddress&AllocationId=%s&NetworkInterfaceId=%s&AllowReassociation=false%s%s",
                text_at(c->seen, "allocationId"), cloud_fact(c, "instance"),
                inner[0] ? "&PrivateIpAddress=" : "", inner);
}

static const char *disassociate(struct cloud *c)
{
        return cloud_text(c, "DisassociateAddress&AssociationId=%s",
                          text_at(c->seen, "associationId"));
}

static bool is_free(const struct cloud *c)
{
        return is_at(c->seen, "associationId", "");
}

static int release(struct cloud *c)
{
        return aws_change(c, disassociate(c));
}

static int claim(struct cloud *c)
{
        int r = is_free(c) ? 0 : release(c);

        return r < 0 ? r : aws_change(c, associate(c));
}

static int prove(struct cloud *c)
{
        int r = aws_dry_run(c, associate(c));

        if (r == 0 && is_free(c))
                return cloud_say(
                        c, 0,
                        "a dry run of AssociateAddress succeeded; "
                        "DisassociateAddress cannot be tested until the address is associated");
        if (r == 0)
                r = aws_dry_run(c, disassociate(c));
        return r < 0 ? r
                     : cloud_say(c, 0,
                                 "dry runs of AssociateAddress and DisassociateAddress succeeded");
}

const struct provider provider_aws = {
        .name = "aws",
        .prepare = aws_prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
