/* While auditing is on, the kernel records each change of the packet filter, without any rule. */
#include <linux/audit.h>
#include <poll.h>
#include <unistd.h>

#include "netlink/internal.h"

enum { ANSWER_MSEC = 2000 }; /* unlike other answers of netlink, these come from a thread */

static bool ask(int fd, uint16_t type)
{
        const struct nlmsghdr h = { .nlmsg_len = sizeof(h),
                                    .nlmsg_type = type,
                                    .nlmsg_flags = NLM_F_REQUEST };

        return send(fd, &h, sizeof(h), 0) >= 0;
}

/* Returns the type of the next message, or 0. What does not fit into @ret is dropped. */
static unsigned hear(int fd, void *ret, size_t size)
{
        struct nlmsghdr h = { 0 };
        struct iovec parts[] = { { &h, sizeof(h) }, { ret, size } };

        if (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, ANSWER_MSEC) <= 0 ||
            recvmsg(fd, &(struct msghdr){ .msg_iov = parts, .msg_iovlen = 2 }, 0) < 0)
                return 0;
        return h.nlmsg_type;
}

/* The action of a rule in the list "exclude" does not matter. */
static bool excludes_filter(const struct audit_rule_data *rule)
{
        if ((rule->flags & ~(unsigned)AUDIT_FILTER_PREPEND) != AUDIT_FILTER_EXCLUDE)
                return false;
        for (unsigned i = 0; i < rule->field_count && i < AUDIT_MAX_FIELDS; i++)
                if (rule->fields[i] == AUDIT_MSGTYPE && rule->fieldflags[i] == AUDIT_EQUAL &&
                    rule->values[i] == AUDIT_NETFILTER_CFG)
                        return true;
        return false;
}

bool audit_records_filter(int fd)
{
        struct audit_status status = { 0 };
        struct audit_rule_data rule = { 0 };

        if (!ask(fd, AUDIT_GET) || hear(fd, &status, sizeof(status)) != AUDIT_GET ||
            !status.enabled || !ask(fd, AUDIT_LIST_RULES))
                return false;
        while (hear(fd, &rule, sizeof(rule)) == AUDIT_LIST_RULES)
                if (excludes_filter(&rule))
                        return false;
        return true;
}

bool netlink_gate_is_audited(void)
{
        int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_AUDIT);
        bool is;

        if (fd < 0)
                return false;
        is = audit_records_filter(fd);
        (void)close(fd); /* only asked */
        return is;
}
