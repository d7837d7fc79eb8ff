/* What preflight says about the running kernel. The gate has its own check, in services/gate.c. */
#include <errno.h>
#include <linux/close_range.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "netlink/netlink.h"
#include "system/files.h"
#include "system/io.h"

static void find(json_t *findings, const char *verdict, json_t *text)
{
        (void)json_array_append_new(
                findings, /* fails for want of memory */
                json_pack("{s:s, s:o, s:s}", "verdict", verdict, "text", text, "run", ""));
}

static void need_call(json_t *findings, const char *name, long result)
{
        if (result < 0)
                find(findings, "missing",
                     json_sprintf(
                             "the kernel refuses %s (%s): failoverd needs Linux 5.14 or later, "
                             "and a container must allow that call",
                             name, strerror(errno)));
}

static bool lacks_address_tags(void)
{
        _cleanup_(netlink_freep) struct netlink *nl = NULL;

        return netlink_new(&nl) == 0 && !netlink_keeps_tags(nl);
}

static bool selinux_enforces(void)
{
        _cleanup_(freep) char *mode = NULL;

        return file_read("/sys/fs/selinux/enforce", &mode) == 0 && mode[0] == '1';
}

void ctl_check_kernel(bool has_vips, json_t *findings)
{
        _cleanup_(closep) int pidfd = (int)syscall(SYS_pidfd_open, getpid(), 0);

        need_call(findings, "pidfd_open", pidfd);
        need_call(findings, "close_range", close_range(~0U, ~0U, CLOSE_RANGE_CLOEXEC));
        if (has_vips && lacks_address_tags())
                find(findings, "warn", json_string("the kernel " CTL_LACKS_ADDRESS_TAGS));
        if (selinux_enforces())
                find(findings, "warn",
                     json_string(
                             "SELinux is enforcing; failoverd is tested only with PostgreSQL under "
                             "Debian's policy: see start/install.md#selinux"));
}
