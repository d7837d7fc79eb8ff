/*
 * Watchers that stay: they get each event once and in order, until they fall behind; and how watchers
 * go on when a snapshot takes the place of the store.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/store/store.h"
#include "tests/lib/store-rig.h"

static void wakes_nobody(struct store_rig *f)
{
        assert_int_equal(f->result.n_woken, 0);
}

static uint64_t stream(struct store_rig *f, const char *path, bool recursive, uint64_t since)
{
        uint64_t watcher = 0;

        assert_int_equal(store_watch_stream(f->store, path, recursive, since, &watcher), STORE_OK);
        assert_true(watcher != 0);
        return watcher;
}

static uint64_t watch(struct store_rig *f, const char *path, bool recursive, uint64_t since)
{
        const struct store_event *e = NULL;
        uint64_t watcher = 0;

        assert_int_equal(store_watch_add(f->store, path, recursive, since, &e, &watcher), STORE_OK);
        assert_null(e);
        return watcher;
}

/* The index of the next event that waits, or 0. */
static uint64_t take(struct store_rig *f, uint64_t watcher)
{
        const struct store_event *e = store_watch_take(f->store, watcher);

        return e ? e->index : 0;
}

static bool is_over(struct store_rig *f, uint64_t watcher)
{
        return store_watch_is_over(f->store, watcher);
}

static void stream_hears_every_event_in_order(void **state)
{
        struct store_rig *f = *state;
        uint64_t watcher = stream(f, "/a", true, 0);

        for (int i = 0; i < 5; i++) {
                store_rig_set(f, "/a/b");
                assert_int_equal(f->result.n_woken, 1);
                assert_true(f->result.woken[0] == watcher);
                store_rig_set(f, "/b");
                wakes_nobody(f);
        }
        for (uint64_t i = 0; i < 5; i++)
                assert_true(take(f, watcher) == 1 + 2 * i);
        assert_true(take(f, watcher) == 0);
        assert_false(is_over(f, watcher));
        store_rig_set(f, "/a/c");
        assert_true(take(f, watcher) == 11);
}

static void stream_begins_in_the_history(void **state)
{
        struct store_rig *f = *state;
        uint64_t watcher;

        for (int i = 0; i < 10; i++)
                store_rig_set(f, i % 2 ? "/a" : "/b");
        watcher = stream(f, "/a", false, 3);
        store_rig_set(f, "/a");
        for (uint64_t i = 4; i <= 10; i += 2)
                assert_true(take(f, watcher) == i);
        assert_true(take(f, watcher) == 11);
        assert_true(take(f, watcher) == 0);
}

static void stream_from_a_later_index_passes_over_earlier_events(void **state)
{
        struct store_rig *f = *state;
        uint64_t watcher = stream(f, "/a", false, 3);

        store_rig_set(f, "/a");
        store_rig_set(f, "/a");
        wakes_nobody(f);
        store_rig_set(f, "/a");
        assert_true(take(f, watcher) == 3);
}

static void stream_from_before_the_history_is_refused(void **state)
{
        struct store_rig *f = *state;
        uint64_t watcher = 7;

        for (int i = 0; i < STORE_HISTORY_MAX + 5; i++)
                store_rig_set(f, "/a");
        assert_int_equal(store_watch_stream(f->store, "/a", false, 5, &watcher),
                         STORE_INDEX_CLEARED);
        assert_int_equal(watcher, 7);
        watcher = stream(f, "/a", false, 6);
        for (uint64_t i = 6; i < STORE_HISTORY_MAX + 6; i++)
                assert_true(take(f, watcher) == i);
        assert_true(take(f, watcher) == 0);
}

static void stream_that_falls_behind_is_cut_off_after_what_waits(void **state)
{
        struct store_rig *f = *state;
        uint64_t watcher = stream(f, "/a", false, 0);

        for (int i = 0; i < STORE_STREAM_MAX; i++) {
                assert_false(is_over(f, watcher));
                store_rig_set(f, "/a");
        }
        store_rig_set(f, "/a");
        wakes_nobody(f);
        for (uint64_t i = 1; i <= STORE_STREAM_MAX; i++) {
                assert_false(is_over(f, watcher));
                assert_true(take(f, watcher) == i);
        }
        assert_true(is_over(f, watcher));
        assert_true(take(f, watcher) == 0);
        store_watch_remove(f->store, watcher);
        assert_false(is_over(f, watcher));
}

static void stream_that_reads_now_and_then_goes_on(void **state)
{
        struct store_rig *f = *state;
        uint64_t watcher = stream(f, "/a", false, 0), next = 1;

        for (int round = 0; round < 20; round++) {
                for (int i = 0; i < STORE_STREAM_MAX - 10; i++)
                        store_rig_set(f, "/a");
                for (int i = 0; i < STORE_STREAM_MAX - 10; i++)
                        assert_true(take(f, watcher) == next++);
        }
        assert_false(is_over(f, watcher));
}

/* What was there before it came is no lag of its own. */
static void stream_with_a_long_history_is_not_behind(void **state)
{
        struct store_rig *f = *state;
        uint64_t watcher;

        for (int i = 0; i < 500; i++)
                store_rig_set(f, "/a");
        watcher = stream(f, "/a", false, 1);
        for (int i = 0; i < STORE_STREAM_MAX - 1; i++)
                store_rig_set(f, "/a");
        for (uint64_t i = 1; i <= 500 + STORE_STREAM_MAX - 1; i++)
                assert_true(take(f, watcher) == i);
        store_rig_set(f, "/a");
        assert_true(take(f, watcher) == 500 + STORE_STREAM_MAX);
        assert_true(take(f, watcher) == 0);
        assert_false(is_over(f, watcher));
}

static void removal_of_a_tree_is_heard_once(void **state)
{
        struct store_rig *f = *state;
        uint64_t above, below;

        store_rig_set(f, "/a/b/c");
        store_rig_set(f, "/a/b/d");
        above = stream(f, "/", true, 0);
        below = stream(f, "/a/b", true, 0);
        store_rig_delete_tree(f, "/a");
        assert_int_equal(f->result.n_woken, 2);
        assert_true(take(f, above) == 3);
        assert_true(take(f, above) == 0);
        assert_true(take(f, below) == 3);
        assert_true(take(f, below) == 0);
}

static void command_with_several_events_wakes_once(void **state)
{
        struct store_rig *f = *state;
        struct store_expiry expiries[] = { { .kind = STORE_LEASE_KEY, .name = (char *)"/a" },
                                           { .kind = STORE_LEASE_KEY, .name = (char *)"/b" } };
        uint64_t watcher;

        for (size_t i = 0; i < 2; i++) {
                store_rig_change(
                        f, (struct store_key_command){ .path = expiries[i].name, .has_ttl = true });
                expiries[i].renewed = f->log_index;
        }
        watcher = stream(f, "/", true, 0);
        store_rig_apply(
                f, &(struct store_command){ .type = STORE_EXPIRE, .expiries = expiries, .n = 2 });
        assert_int_equal(f->result.n_woken, 1);
        assert_true(take(f, watcher) == 3);
        assert_true(take(f, watcher) == 4);
}

static int feed(void *userdata, const uint8_t *bytes, size_t n)
{
        return store_restore_feed(userdata, bytes, n);
}

/* What a replica looks like that went on while this one stood still. */
static struct store_rig ahead_of(struct store_rig *f)
{
        struct store_restore *r = store_restore_new();
        struct store_rig ahead = { .log_index = f->log_index };

        assert_int_equal(store_snapshot_write(f->store, feed, r), 0);
        ahead.store = store_restore_finish(r, (struct instant){ 1 });
        assert_non_null(ahead.store);
        return ahead;
}

/* The store of @ahead takes the place of that of @f; returns how many were woken. */
static size_t replace(struct store_rig *f, struct store_rig *ahead)
{
        const uint64_t *woken;
        size_t n = store_watch_move(ahead->store, f->store, &woken);

        store_free(f->store);
        *f = *ahead;
        return n;
}

static void watchers_find_what_changed_while_the_store_was_replaced(void **state)
{
        struct store_rig *f = *state, ahead;
        uint64_t plain, quiet, steady, taken;

        store_rig_set(f, "/a");
        plain = watch(f, "/a", false, 0);
        quiet = watch(f, "/quiet", false, 0);
        steady = stream(f, "/", true, 0);
        taken = watch(f, "/b", false, 0);
        store_rig_set(f, "/b");
        ahead = ahead_of(f);
        store_rig_set(&ahead, "/a");
        store_rig_set(&ahead, "/a");
        assert_int_equal(replace(f, &ahead), 3);
        assert_true(take(f, taken) == 2);
        assert_true(take(f, plain) == 3);
        assert_true(take(f, plain) == 0);
        assert_true(take(f, steady) == 2);
        assert_true(take(f, steady) == 3);
        assert_true(take(f, steady) == 4);
        assert_true(take(f, quiet) == 0);
        assert_false(is_over(f, quiet));
        store_rig_set(f, "/quiet");
        assert_true(take(f, quiet) == 5);
        assert_true(take(f, steady) == 5);
}

static void watchers_that_missed_too_much_are_over(void **state)
{
        struct store_rig *f = *state, ahead;
        uint64_t plain, steady, later;

        store_rig_set(f, "/a");
        plain = watch(f, "/a", false, 0);
        steady = stream(f, "/b", false, 0);
        later = watch(f, "/a", false, STORE_HISTORY_MAX + 50);
        ahead = ahead_of(f);
        for (int i = 0; i < STORE_HISTORY_MAX + 1; i++)
                store_rig_set(&ahead, "/a");
        assert_int_equal(replace(f, &ahead), 2);
        assert_true(take(f, plain) == 0);
        assert_true(is_over(f, plain));
        assert_true(is_over(f, steady));
        assert_false(is_over(f, later));
        assert_int_equal(store_stats(f->store).watchers, 3);
        store_watch_remove(f->store, plain);
        assert_int_equal(store_stats(f->store).watchers, 2);
}

/* Numbers of watchers are never used twice, also when the store was replaced. */
static void new_watchers_get_new_numbers_after_a_replacement(void **state)
{
        struct store_rig *f = *state, ahead = ahead_of(f);
        uint64_t first = watch(f, "/a", false, 0);

        store_watch_remove(f->store, first);
        (void)replace(f, &ahead);
        assert_true(watch(f, "/a", false, 0) > first);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, store_rig_setup, store_rig_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(stream_hears_every_event_in_order),
                TEST(stream_begins_in_the_history),
                TEST(stream_from_a_later_index_passes_over_earlier_events),
                TEST(stream_from_before_the_history_is_refused),
                TEST(stream_that_falls_behind_is_cut_off_after_what_waits),
                TEST(stream_that_reads_now_and_then_goes_on),
                TEST(stream_with_a_long_history_is_not_behind),
                TEST(removal_of_a_tree_is_heard_once),
                TEST(command_with_several_events_wakes_once),
                TEST(watchers_find_what_changed_while_the_store_was_replaced),
                TEST(watchers_that_missed_too_much_are_over),
                TEST(new_watchers_get_new_numbers_after_a_replacement),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
