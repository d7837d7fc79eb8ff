/*
 * AWS: an Elastic IP is associated with a network interface. One call takes it from whoever has it,
 * so a refusal leaves it where it is. A late call of a former master can take it back; the next
 * round corrects that. If the caller has seen the address free, its late call fails instead.
 */
#include "actions/cloud/provider.h"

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

static bool is_free(const struct cloud *c)
{
        return is_at(c->seen, "associationId", "");
}

static const char *associate(struct cloud *c)
{
        const char *inner = c->settings.private_address;

        return cloud_text(
                c,
                "AssociateAddress&AllocationId=%s&NetworkInterfaceId=%s&AllowReassociation=%s%s%s",
                text_at(c->seen, "allocationId"), cloud_fact(c, "instance"),
                is_free(c) ? "false" : "true", inner[0] ? "&PrivateIpAddress=" : "", inner);
}

static const char *disassociate(struct cloud *c)
{
        return cloud_text(c, "DisassociateAddress&AssociationId=%s",
                          text_at(c->seen, "associationId"));
}

static int release(struct cloud *c)
{
        return aws_change(c, disassociate(c));
}

static int claim(struct cloud *c)
{
        return aws_change(c, associate(c));
}

/* EC2 would accept the move, and take away the Elastic IP that the private address has. */
static int check_vacancy(struct cloud *c)
{
        const char *inner = c->settings.private_address;
        json_t *answer, *others, *interface;
        const json_t *other;
        int r = aws_describe(
                c,
                cloud_text(
                        c,
                        "DescribeAddresses&Filter.1.Name=network-interface-id&Filter.1.Value.1=%s",
                        cloud_fact(c, "instance")),
                &answer);

        if (r < 0)
                return r;
        others = cloud_keep(c,
                            all_but(at(answer, "addressesSet"), "publicIp", c->settings.address));
        if (json_array_size(others) == 0)
                return 0;
        if (!inner[0]) {
                r = aws_describe_interface(c, &interface);
                if (r < 0 && r != -EACCES)
                        return r;
                /* Without the right to ask, assume the usual: the other one is on the primary address. */
                inner = r == 0 ? text_at(interface, "privateIpAddress")
                               : text_at(others, "0.privateIpAddress");
        }
        other = find_by(others, "privateIpAddress", inner);
        return other ? provider_is_taken(c, text_at(other, "publicIp")) : 0;
}

static int prove(struct cloud *c)
{
        TRY(aws_dry_run(c, associate(c)));
        if (c->settings.release && !is_free(c))
                TRY(aws_dry_run(c, disassociate(c)));
        TRY(check_vacancy(c));
        return cloud_say(c, 0, "a dry run of AssociateAddress succeeded");
}

const struct provider provider_aws = {
        .name = "aws",
        .prepare = aws_prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
