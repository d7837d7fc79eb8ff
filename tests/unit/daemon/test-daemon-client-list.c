/* The list of a virtual IP's connections: what is written is read back, and damage is noticed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>

#include "daemon/base/client-list.h"
#include "election/base/random.h"

static struct endpoint random_endpoint(struct random *r, int family)
{
        struct endpoint e = { .address.family = family, .port = (uint16_t)random_below(r, 65536) };

        for (size_t i = 0; i < address_size(&e.address); i++)
                e.address.v6.s6_addr[i] = (uint8_t)random_below(r, 256);
        return e;
}

static struct client_entry random_entry(struct random *r)
{
        int family = random_below(r, 2) ? AF_INET : AF_INET6;
        struct client_entry entry = { .vip = random_endpoint(r, family) };

        entry.client = random_endpoint(r, family);
        return entry;
}

static void entries_come_back_and_one_too_many_is_refused(void **state)
{
        struct random writing = { 1 }, reading = { 1 };
        struct buffer b = { 0 };
        struct client_entry found, wanted;
        struct reader r;

        (void)state;
        for (unsigned i = 0; i < CLIENT_LIST_MAX; i++) {
                wanted = random_entry(&writing);
                client_list_put(&b, &wanted);
        }
        r = reader_of(b.bytes, b.n);
        assert_int_equal(client_list_count(r), CLIENT_LIST_MAX);
        while (client_list_next(&r, &found)) {
                wanted = random_entry(&reading);
                assert_true(endpoint_equal(&found.vip, &wanted.vip));
                assert_true(endpoint_equal(&found.client, &wanted.client));
        }
        client_list_put(&b, &wanted);
        assert_int_equal(client_list_count(reader_of(b.bytes, b.n)), -EBADMSG);
        buffer_done(&b);
}

static void damaged_list_is_refused_or_codes_back_to_the_same_bytes(void **state)
{
        struct random random = { 2 };
        unsigned n_refused = 0;

        (void)state;
        for (unsigned round = 0; round < 20000; round++) {
                struct buffer b = { 0 }, again = { 0 };
                struct client_entry entry;
                struct reader r;

                for (unsigned i = 0; i < 4; i++) {
                        entry = random_entry(&random);
                        client_list_put(&b, &entry);
                }
                b.bytes[random_below(&random, b.n)] = (uint8_t)random_below(&random, 20);
                b.n -= random_below(&random, 2) * random_below(&random, 40);
                r = reader_of(b.bytes, b.n);
                if (client_list_count(r) < 0) {
                        n_refused++;
                } else {
                        while (client_list_next(&r, &entry))
                                client_list_put(&again, &entry);
                        assert_int_equal(again.n, b.n);
                        assert_memory_equal(again.bytes, b.bytes, b.n);
                }
                buffer_done(&b);
                buffer_done(&again);
        }
        assert_in_range(n_refused, 5000, 15000);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(entries_come_back_and_one_too_many_is_refused),
                cmocka_unit_test(damaged_list_is_refused_or_codes_back_to_the_same_bytes),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
