/* The order in which the API lists the changes of master. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/api/status/history.h"
#include "election/service/keys.h"
#include "tests/lib/store-rig.h"

static struct store *store;

/* The linker puts this in the place of api_store(), so that no engine is needed. */
struct store *test_store(struct api *a) __asm__("__wrap_api_store");

struct store *test_store(struct api *a)
{
        (void)a;
        return store;
}

static void record(struct store_rig *r, struct service_change change)
{
        char path[SERVICE_KEY_PATH_SIZE], value[SERVICE_KEY_VALUE_SIZE];

        service_key_path(SERVICE_KEY_HISTORY, "db", path);
        service_change_print(&change, value);
        store_rig_change(r, (struct store_key_command){ .action = STORE_CREATE,
                                                        .system = true,
                                                        .path = path,
                                                        .value = value,
                                                        .n_value = strlen(value) });
}

/* Node a undoes a switchover while it is cut off, and b takes over before that entry arrives. */
static void record_late_entry(struct store_rig *r)
{
        record(r, (struct service_change){ .epoch = 8,
                                           .node = "a",
                                           .cause = FAILOVER_CAUSE_FIRST,
                                           .text = "the first master" });
        record(r,
               (struct service_change){ .epoch = 10,
                                        .node = "b",
                                        .cause = FAILOVER_CAUSE_EXPIRED,
                                        .text = "the lease ran out",
                                        .account = { .from = "a", .certainty = CERTAINTY_SYNC } });
        record(r, (struct service_change){
                          .epoch = 9,
                          .node = "a",
                          .cause = FAILOVER_CAUSE_UNDONE,
                          .text = "a switchover was undone",
                          .account = { .from = "a", .certainty = CERTAINTY_SAME_NODE } });
}

static struct recent_history read_history(const struct store_rig *r)
{
        static struct conf_database database;
        static struct conf_service service = { .name = "db", .database = &database };
        static const struct conf conf = { .services = { &service }, .n_services = 1 };
        static struct api api = { .conf = &conf };
        struct recent_history recent = { 0 };

        store = r->store;
        api_update_recent_history(&api, "db", &recent);
        return recent;
}

static void expect_no_doubt(const struct store_rig *r)
{
        struct recent_history recent = read_history(r);
        const json_t *doubts = json_object_get(recent.summary, "doubts");

        assert_true(json_is_array(doubts));
        assert_int_equal(json_array_size(doubts), 0);
        json_decref(recent.json);
        json_decref(recent.summary);
        json_decref(recent.events);
}

/* The list has each epoch from its first one to @last, in order. */
static void expect_no_gap(const struct store_rig *r, uint64_t last)
{
        struct recent_history recent = read_history(r);
        const json_t *changes = json_object_get(recent.json, "history"), *change;
        size_t i, n = json_array_size(changes);

        assert_true(n >= 3);
        json_array_foreach(changes, i, change)
                assert_int_equal(json_integer_value(json_object_get(change, "epoch")),
                                 last - (n - 1 - i));
        json_decref(recent.json);
        json_decref(recent.summary);
        json_decref(recent.events);
}

static void late_entry_is_no_failover_in_doubt(void **state)
{
        record_late_entry(*state);
        expect_no_doubt(*state);
}

/* The status lists only what has arrived last, which at some point ends between the two. */
static void late_entry_keeps_its_place_as_it_ages(void **state)
{
        record_late_entry(*state);
        expect_no_gap(*state, 10);
        for (uint64_t epoch = 11; epoch < 50; epoch++) {
                record(*state, (struct service_change){ .epoch = epoch,
                                                        .node = "b",
                                                        .cause = FAILOVER_CAUSE_UNDONE,
                                                        .text = "a switchover was undone" });
                expect_no_gap(*state, epoch);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(late_entry_is_no_failover_in_doubt, store_rig_setup,
                                                store_rig_teardown),
                cmocka_unit_test_setup_teardown(late_entry_keeps_its_place_as_it_ages,
                                                store_rig_setup, store_rig_teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
