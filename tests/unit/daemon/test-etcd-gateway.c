/* What etcd's gateway is asked, and the advice for each of its errors. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "daemon/etcd/internal.h"

enum { UNAVAILABLE = 503 };

static bool blames_certificate(const char *endpoint, long status, const char *message)
{
        static const struct conf_etcd conf;
        struct etcd_trouble trouble;
        char body[ETCD_TEXT_SIZE];

        (void)snprintf(body, sizeof(body), "{\"message\": \"%s\"}", message);
        assert_int_equal(etcd_error_read(&conf, endpoint, status, body, &trouble),
                         ETCD_ERROR_OTHER);
        assert_non_null(strstr(trouble.text, message));
        return strstr(trouble.advice, "clientAuth");
}

static void any_broken_connection_of_the_gateway_may_be_a_refused_certificate(void **state)
{
        static const char *const messages[] = {
                "connection error: desc = remote error: tls: bad certificate",
                "connection closed",
                "use of closed network connection",
                "write tcp 127.0.0.1:40000->127.0.0.1:2379: write: broken pipe",
                "transport is closing",
        };

        (void)state;
        for (size_t i = 0; i < sizeof(messages) / sizeof(messages[0]); i++)
                assert_true(blames_certificate("https://etcd:2379", UNAVAILABLE, messages[i]));
}

static void other_errors_do_not_blame_the_certificate(void **state)
{
        (void)state;
        assert_false(blames_certificate("https://etcd:2379", UNAVAILABLE, "etcdserver: no leader"));
        assert_false(blames_certificate("https://etcd:2379", 504, "context deadline exceeded"));
        assert_false(blames_certificate("http://etcd:2379", UNAVAILABLE, "connection closed"));
}

/* Rule E1. */
static void head_is_compared_by_revision_and_by_value(void **state)
{
        const struct etcd_transaction t = { .expected = { .key = "head",
                                                          .value = (const uint8_t *)"abc",
                                                          .n = 3,
                                                          .revision = 7 } };
        json_t *request = etcd_transaction_json("/", &t);
        json_t *wanted = json_pack("[{s:s, s:s, s:s}, {s:s, s:s, s:s}]", "key",
                                   "L2hlYWQ=", "target", "MOD", "mod_revision", "7", "key",
                                   "L2hlYWQ=", "target", "VALUE", "value", "YWJj");

        (void)state;
        assert_true(json_equal(json_object_get(request, "compare"), wanted));
        json_decref(request);
        json_decref(wanted);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(any_broken_connection_of_the_gateway_may_be_a_refused_certificate),
                cmocka_unit_test(other_errors_do_not_blame_the_certificate),
                cmocka_unit_test(head_is_compared_by_revision_and_by_value),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
