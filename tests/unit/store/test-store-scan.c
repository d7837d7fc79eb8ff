/* Listings that go on while the tree changes, and the end of large trees. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/random.h"
#include "tests/lib/store-rig.h"

enum {
        SCANS = 6,
        CHANGES = 3000,
        KEYS = 300,
        SEEDS = 5,
};

/* A listing that is under way, and what it has to show. */
struct under_way {
        struct store_scan *scan;
        struct buffer shown;
        struct buffer expected;
};

static void put_view(struct buffer *b, enum store_scan_step step, const struct store_view *v)
{
        buffer_put_u8(b, (uint8_t)step);
        buffer_put_string(b, v->path);
        if (step != STORE_SCAN_END)
                buffer_put_blob(b, v->value, v->n_value);
        buffer_put_u8(b, v->directory);
        buffer_put_u64(b, v->created);
        buffer_put_u64(b, v->modified);
        buffer_put_u64(b, v->has_ttl ? v->ttl : 0);
}

/* Goes on by at most @n steps; false at the end. */
static bool go_on(struct store_scan *scan, struct buffer *b, size_t n)
{
        struct store_view v;

        for (; n > 0; n--) {
                enum store_scan_step step = store_scan_next(scan, &v);

                if (step == STORE_SCAN_OVER)
                        return false;
                assert_int_not_equal(step, STORE_SCAN_LOST);
                if (step != STORE_SCAN_WAIT)
                        put_view(b, step, &v);
        }
        return true;
}

static struct store_scan *scan_of(struct store_rig *f, const char *path, struct store_listing l)
{
        const struct store_node *n;

        assert_int_equal(store_get(f->store, path, &n), STORE_OK);
        return store_scan_new(f->store, n, l);
}

static void begin(struct under_way *u, struct store_rig *f, const char *path, unsigned kind)
{
        const struct store_listing l = { .recursive = kind & 1, .sorted = kind & 2 };
        struct store_scan *at_once = scan_of(f, path, l);

        *u = (struct under_way){ .scan = scan_of(f, path, l) };
        assert_false(go_on(at_once, &u->expected, SIZE_MAX));
        store_scan_free(at_once);
}

static void end(struct under_way *u)
{
        assert_false(go_on(u->scan, &u->shown, SIZE_MAX));
        assert_int_equal(u->shown.n, u->expected.n);
        assert_memory_equal(u->shown.bytes, u->expected.bytes, u->expected.n);
        store_scan_free(u->scan);
        buffer_done(&u->shown);
        buffer_done(&u->expected);
        u->scan = NULL;
}

/* Any change of a key or a directory; many fail. */
static void change(struct store_rig *f, struct random *random)
{
        const uint64_t n = random_next(random) % KEYS;
        char path[64], value[32];
        struct store_command c = { .type = STORE_KEY, .key = { .path = path, .value = value } };
        struct store_key_command *k = &c.key;

        (void)snprintf(value, sizeof(value), "%u", (unsigned)f->log_index);
        (void)snprintf(path, sizeof(path), "/d%u/e%u/%u", (unsigned)(n % 3), (unsigned)(n % 7),
                       (unsigned)n);
        switch (random_next(random) % 12) {
        case 0:
                *strrchr(path, '/') = '\0'; /* a directory goes with all in it */
                k->action = STORE_DELETE;
                k->recursive = true;
                break;
        case 1:
        case 2:
                k->action = STORE_DELETE;
                break;
        case 3:
                k->has_ttl = true;
                k->ttl = 1000000 * (n + 1);
                break;
        case 4:
                k->condition = STORE_MUST_EXIST;
                break;
        case 5:
                *strrchr(path, '/') = '\0';
                k->value = NULL;
                k->directory = true;
                k->has_ttl = true;
                k->ttl = 5000000;
                k->condition = STORE_MUST_EXIST;
                break;
        case 6:
                k->value = NULL; /* a key becomes a directory */
                k->directory = true;
                break;
        default:
                break;
        }
        store_rig_apply(f, &c);
}

static void change_among_listings(struct store_rig *f, uint64_t seed)
{
        struct random random = { .state = seed };
        struct under_way list[SCANS] = { 0 };

        for (int i = 0; i < KEYS; i++)
                change(f, &random);
        for (unsigned i = 0; i < CHANGES; i++) {
                struct under_way *u = &list[random_next(&random) % SCANS];
                const struct store_node *n;

                change(f, &random);
                (void)store_release(f->store, random_next(&random) % 4);
                if (u->scan)
                        (void)go_on(u->scan, &u->shown, random_next(&random) % 20);
                if (u->scan && random_next(&random) % 8 == 0)
                        end(u);
                else if (!u->scan)
                        begin(u, f,
                              store_get(f->store, "/d1", &n) == STORE_OK && i % 2 ? "/d1" : "/",
                              (unsigned)(random_next(&random) % 4));
        }
        for (unsigned i = 0; i < SCANS; i++)
                if (list[i].scan)
                        end(&list[i]);
        while (store_release(f->store, 10))
                ;
}

static void a_listing_shows_one_state_whatever_changes(void **state)
{
        for (uint64_t seed = 1; seed <= SEEDS; seed++)
                change_among_listings(*state, seed);
}

/* Replicas list nothing, or something else: what they keep for that is no difference. */
static void listings_change_nothing(void **state)
{
        struct store_rig *f = *state, *other;
        struct random random = { .state = 7 }, same = random;
        struct under_way u;
        void *others_state;

        assert_int_equal(store_rig_setup(&others_state), 0);
        other = others_state;
        for (unsigned i = 0; i < CHANGES; i++) {
                if (i % 100 == 50)
                        begin(&u, f, "/", i % 4);
                change(f, &random);
                change(other, &same);
                if (i % 10 == 0)
                        assert_int_equal(store_checksum(f->store), store_checksum(other->store));
                if (i % 100 == 99)
                        end(&u);
        }
        assert_int_equal(store_rig_teardown(&others_state), 0);
}

static void what_was_removed_is_not_found_while_its_memory_goes(void **state)
{
        struct store_rig *f = *state;
        const struct store_node *n;
        struct store_expiry due;
        char path[64];

        for (int i = 0; i < 5000; i++) {
                (void)snprintf(path, sizeof(path), "/d/e/%d", i);
                store_rig_change(
                        f, (struct store_key_command){ .path = path, .has_ttl = true, .ttl = 5 });
        }
        store_rig_delete_tree(f, "/d");
        assert_true(store_release(f->store, 1));
        assert_int_equal(store_get(f->store, "/d/e/4999", &n), STORE_KEY_NOT_FOUND);
        assert_int_equal(store_leases_due(f->store, instant_after(f->now, 10), &due, 1), 0);

        store_rig_set(f, "/d/e/4999");
        assert_int_equal(store_get(f->store, "/d/e/4999", &n), STORE_OK);
        assert_null(store_node_next(n));
        while (store_release(f->store, 100))
                ;
        assert_int_equal(store_get(f->store, "/d/e/4999", &n), STORE_OK);
        assert_int_equal(store_next_due(f->store, INSTANT_NEVER).usec, INSTANT_FOREVER.usec);
}

/* One command removes one of them: what a step costs is counted by commands. */
static void directories_that_are_full_expire_one_by_one(void **state)
{
        struct store_rig *f = *state;
        struct store_expiry due[STORE_BATCH_MAX];
        const char *const full[] = { "/a", "/b" };

        for (int i = 0; i < 2; i++) {
                char path[8];

                store_rig_change(
                        f, (struct store_key_command){
                                   .path = full[i], .directory = true, .has_ttl = true, .ttl = 5 });
                (void)snprintf(path, sizeof(path), "%s/x", full[i]);
                store_rig_set(f, path);
        }
        assert_int_equal(
                store_leases_due(f->store, instant_after(f->now, 10), due, STORE_BATCH_MAX), 1);
        store_rig_delete_tree(f, "/a/x");
        assert_int_equal(
                store_leases_due(f->store, instant_after(f->now, 10), due, STORE_BATCH_MAX), 2);
}

/* Whoever is slow does not make the others run out of memory. */
static void the_oldest_listing_is_lost_when_too_much_changes(void **state)
{
        static char value[500000];
        struct store_rig *f = *state;
        struct store_scan *old, *young;
        struct store_view v;

        memset(value, 'x', sizeof(value) - 1);
        store_rig_change(f, (struct store_key_command){ .path = "/a/b", .value = value });
        old = scan_of(f, "/a", (struct store_listing){ 0 });
        for (int i = 0; i < 400; i++) {
                char path[16];

                (void)snprintf(path, sizeof(path), "/a/%d", i);
                store_rig_change(f, (struct store_key_command){ .path = path, .value = value });
                store_rig_change(
                        f, (struct store_key_command){ .path = path, .action = STORE_DELETE });
        }
        young = scan_of(f, "/a", (struct store_listing){ 0 });
        assert_int_equal(store_scan_next(old, &v), STORE_SCAN_LOST);
        assert_int_equal(store_scan_next(young, &v), STORE_SCAN_DIRECTORY);
        store_scan_free(young);
        store_scan_free(old);
}

static void a_listing_outlives_its_store(void **state)
{
        struct store_rig *f = *state;
        struct store_scan *scan;
        struct store_view v;

        store_rig_set(f, "/a/b");
        scan = scan_of(f, "/", (struct store_listing){ .recursive = true });
        assert_int_equal(store_scan_next(scan, &v), STORE_SCAN_DIRECTORY);
        store_free(f->store);
        f->store = store_new();
        assert_int_equal(store_scan_next(scan, &v), STORE_SCAN_LOST);
        store_scan_free(scan);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(a_listing_shows_one_state_whatever_changes,
                                                store_rig_setup, store_rig_teardown),
                cmocka_unit_test_setup_teardown(listings_change_nothing, store_rig_setup,
                                                store_rig_teardown),
                cmocka_unit_test_setup_teardown(what_was_removed_is_not_found_while_its_memory_goes,
                                                store_rig_setup, store_rig_teardown),
                cmocka_unit_test_setup_teardown(directories_that_are_full_expire_one_by_one,
                                                store_rig_setup, store_rig_teardown),
                cmocka_unit_test_setup_teardown(the_oldest_listing_is_lost_when_too_much_changes,
                                                store_rig_setup, store_rig_teardown),
                cmocka_unit_test_setup_teardown(a_listing_outlives_its_store, store_rig_setup,
                                                store_rig_teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
