/* The kernel's gate in what status and preflight print. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "election/base/status/gate-state.h"
#include "netlink/gate.h"
#include "netlink/netlink.h"

static void print_note(const json_t *service, enum gate_state state, const char *why)
{
        const json_t *node;
        size_t i, n = 0;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (gate_state_by_name(text_at(node, "gate")) == state)
                        printf("%s%s", n++ == 0 ? "  no gate on " : ", ", text_at(node, "node"));
        if (n > 0)
                printf(" (%s): a master that cannot renew its lease is shut down instead of suspended; if all of failoverd hangs there, clients are not cut off in time\n",
                       why);
}

void ctl_print_gates(const json_t *service)
{
        print_note(service, GATE_OFF, "gate = off");
        print_note(service, GATE_UNAVAILABLE, "the kernel does not allow it");
}

static int probe(void)
{
        _cleanup_(netlink_filter_freep) struct netlink_filter *filter = NULL;
        int r = netlink_filter_new(&filter);

        return r < 0 ? r : netlink_filter_probe(filter);
}

bool ctl_check_gate(const struct conf_service *service, char *ret, size_t size)
{
        int r;

        if (service->gate == CONF_GATE_OFF) {
                (void)snprintf(
                        ret, size,
                        "the gate is off: a master that cannot renew its lease is shut down instead of suspended; "
                        "if all of failoverd hangs here, clients are not cut off in time");
                return false;
        }
        r = probe();
        if (r == 0)
                (void)snprintf(ret, size, "the kernel can cut clients off when the lease ends");
        else
                (void)snprintf(ret, size, "the kernel does not allow the gate (%s): it needs %s",
                               strerror(-r),
                               r == -EPERM ? "root with CAP_NET_ADMIN"
                                           : "nftables for inet and arp, and INET_DIAG_DESTROY");
        return r == 0;
}

bool ctl_gate_is_audited(const struct conf_service *service, char *ret, size_t size)
{
        (void)snprintf(
                ret, size,
                "each renewal of the gate goes into the kernel's audit log; write \"-a never,exclude -F msgtype=NETFILTER_CFG "
                "-F exe=/usr%s/sbin/failoverd\" into /etc/audit/rules.d/failoverd.rules, and run: augenrules --load",
                access("/usr/sbin/failoverd", F_OK) == 0 ? "" : "/local");
        return service->gate != CONF_GATE_OFF && netlink_gate_is_audited();
}
