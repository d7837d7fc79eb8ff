/* Whether a restart of failoverd begins with a switchover. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/failoverctl/machine/drain.h"

static json_t *service(const char *holder, int ttl_ms, const char *mode, bool is_paused)
{
        return json_pack("{s:s, s:i, s:s, s:b}", "holder", holder, "ttl_ms", ttl_ms, "mode", mode,
                         "paused", (int)is_paused);
}

static bool needs_drain(json_t *first, json_t *second)
{
        json_t *status = json_pack("{s:s, s:[o, o*]}", "node", "a", "services", first, second);
        bool needs;

        assert_non_null(status);
        needs = ctl_restart_needs_drain(status);
        json_decref(status);
        return needs;
}

static void only_the_master_of_a_short_lease_switches_over(void **state)
{
        json_t *secured = service("a", 500, "automatic", false);

        (void)state;
        assert_int_equal(json_object_set_new(secured, "restart_secured", json_true()), 0);
        assert_false(needs_drain(secured, NULL));
        assert_true(needs_drain(service("a", 999, "automatic", false), NULL));
        assert_false(needs_drain(service("a", 1000, "automatic", false), NULL));
        assert_false(needs_drain(service("b", 500, "automatic", false), NULL));
        assert_false(ctl_restart_needs_drain(NULL));
}

static void a_restart_moves_nothing_against_the_operator(void **state)
{
        (void)state;
        assert_false(needs_drain(service("a", 500, "automatic", true), NULL));
        assert_false(needs_drain(service("a", 500, "automatic", false),
                                 service("a", 3000, "manual", false)));
        assert_true(needs_drain(service("a", 500, "automatic", false),
                                service("b", 3000, "manual", false)));
}

static bool abandons(const struct conf *next, int standby_age_ms)
{
        json_auto_t *status = json_pack("{s:s, s:[{s:s, s:s, s:i, s:[{s:s, s:b, s:i}]}]}", "node",
                                        "a", "services", "name", "web", "holder", "a", "ttl_ms",
                                        3000, "nodes", "node", "b", "known", 1, "age_ms",
                                        standby_age_ms);
        char list[CTL_SERVICE_LIST_SIZE];

        assert_non_null(status);
        ctl_list_abandoned(status, next, list);
        if (list[0])
                assert_string_equal(list, "web");
        return list[0] != '\0';
}

static void a_master_hands_over_a_service_that_it_would_no_longer_run(void **state)
{
        char name[] = "web";
        struct conf_service web = { .name = name, .members = { 1, 2 }, .n_members = 2 };
        struct conf next = { .self = 1, .services = { &web }, .n_services = 1 };

        (void)state;
        assert_false(abandons(&next, 0));
        next.self = 3;
        assert_true(abandons(&next, 3001));
        next.n_services = 0;
        assert_true(abandons(&next, 0));
        assert_false(abandons(&next, 3001)); /* the standby has dropped it already */
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_the_master_of_a_short_lease_switches_over),
                cmocka_unit_test(a_restart_moves_nothing_against_the_operator),
                cmocka_unit_test(a_master_hands_over_a_service_that_it_would_no_longer_run),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
