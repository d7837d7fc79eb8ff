/* Which etcd a node chooses when its names and its saved addresses lead to different ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/etcd/etcd.h"

enum { N = 3, HTTPS = 1, STARTING = 2, UNSAVED = 4 };

static struct address old, new;
static const char *at_old, *at_new;

static void look(const struct conf_etcd *conf, uint64_t disk, struct etcd_sighting *s)
{
        char what = (address_equal(&s->address, &old) ? at_old : at_new)[s->endpoint];

        (void)conf;
        (void)disk;
        s->place = what == '-' ? 0 : (uint64_t)what;
        s->has_log = what == 'o' || what == 'r';
}

/*
 * One letter per endpoint, for what is at its @saved and its @named address: ours, restored, empty, or
 * nothing (-). With =, the name leads to the saved address. @moves has an m for each that must move.
 */
static void expect(unsigned flags, const char *saved, const char *named, char place,
                   const char *moves)
{
        char *plain[] = { "http://a.test:1", "http://b.test:2", "http://c.test:3", NULL };
        char *tls[] = { "https://a.test:1", "https://b.test:2", "https://c.test:3", NULL };
        const struct conf_etcd conf = { .endpoints = flags & HTTPS ? tls : plain };
        struct lookup_answer answers[N];
        struct etcd_search s = {
                .conf = &conf, .answers = answers, .is_starting = flags & STARTING, .look = look
        };
        struct etcd_addresses a;

        assert_int_equal(address_parse("127.0.0.1", &old), 0);
        assert_int_equal(address_parse("127.0.0.2", &new), 0);
        at_old = saved;
        at_new = named;
        if (!(flags & UNSAVED))
                s.proven = (struct etcd_addresses){ { old, old, old }, 'o' };
        for (size_t i = 0; i < N; i++)
                answers[i] = (struct lookup_answer){ { named[i] == '=' ? old : new }, 1, "" };
        a = etcd_locate(&s);
        assert_int_equal(a.place, place);
        for (size_t i = 0; i < N; i++)
                assert_true(address_equal(&a.list[i], moves[i] == 'm' ? &new : &s.proven.list[i]));
}

static void the_first_name_does_not_decide(void **state)
{
        (void)state;
        expect(STARTING | UNSAVED, "---", "eeo", 'o', "..m");
        expect(STARTING | UNSAVED, "---", "Eee", 'e', ".mm");
}

static void a_stranger_at_the_old_address_is_left(void **state)
{
        (void)state;
        expect(0, "eoo", "o==", 'o', "m..");
        expect(0, "eee", "ooo", 'o', "mmm");
        expect(0, "eee", "---", 'o', "...");
        expect(0, "e--", "===", 'o', "...");
}

static void a_wrong_name_is_not_followed(void **state)
{
        (void)state;
        expect(HTTPS, "--o", "ee=", 'o', "...");
        expect(HTTPS, "--o", "rr=", 'o', "...");
        expect(HTTPS | STARTING, "---", "e==", 'o', "...");
        expect(0, "---", "eee", 'o', "...");
}

static void a_replaced_etcd_is_followed(void **state)
{
        (void)state;
        expect(0, "r--", "===", 'r', "...");
        expect(0, "---", "r==", 'r', "m..");
        expect(0, "ee-", "===", 'e', "...");
        expect(HTTPS, "---", "ee-", 'e', "mm.");
        expect(STARTING, "---", "eee", 'e', "mmm");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_first_name_does_not_decide),
                cmocka_unit_test(a_stranger_at_the_old_address_is_left),
                cmocka_unit_test(a_wrong_name_is_not_followed),
                cmocka_unit_test(a_replaced_etcd_is_followed),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
