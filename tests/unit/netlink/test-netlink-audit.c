/* Auditing has no namespaces, so a socket pair stands for the kernel. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <linux/audit.h>
#include <sys/uio.h>
#include <unistd.h>

#include "netlink/internal.h"

static void answer(int fd, uint16_t type, void *body, size_t n)
{
        struct nlmsghdr h = { .nlmsg_type = type };

        assert_true(writev(fd, (struct iovec[]){ { &h, sizeof(h) }, { body, n } }, 2) > 0);
}

static bool is_recorded(unsigned enabled, unsigned list, unsigned type)
{
        struct audit_status status = { .enabled = enabled };
        struct audit_rule_data rule = { .flags = list,
                                        .field_count = 2,
                                        .fields = { AUDIT_EXE, AUDIT_MSGTYPE },
                                        .values = { 0, type },
                                        .fieldflags = { AUDIT_EQUAL, AUDIT_EQUAL } };
        int fds[2];
        bool is;

        assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fds), 0);
        answer(fds[1], AUDIT_GET, &status, sizeof(status));
        answer(fds[1], AUDIT_LIST_RULES, &rule, sizeof(rule));
        answer(fds[1], NLMSG_DONE, NULL, 0);
        is = audit_records_filter(fds[0]);
        assert_int_equal(close(fds[0]) | close(fds[1]), 0);
        return is;
}

static void only_an_exclusion_keeps_the_gate_out_of_an_enabled_log(void **state)
{
        (void)state;
        assert_false(is_recorded(0, AUDIT_FILTER_EXCLUDE, AUDIT_CWD));
        assert_true(is_recorded(1, AUDIT_FILTER_EXCLUDE, AUDIT_CWD));
        assert_true(is_recorded(2, AUDIT_FILTER_USER, AUDIT_NETFILTER_CFG));
        assert_false(is_recorded(1, AUDIT_FILTER_EXCLUDE, AUDIT_NETFILTER_CFG));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_an_exclusion_keeps_the_gate_out_of_an_enabled_log),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
