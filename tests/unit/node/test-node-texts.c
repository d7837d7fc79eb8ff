/* The copies that answers point to until the next step: election/node-keep.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "election/node-internal.h"

enum { BLOCK = 64 << 10, LARGE = 3 * BLOCK };

struct rig {
        struct node node;
        char text[LARGE];
};

static int start(void **state)
{
        struct rig *r = must_alloc(1, sizeof(*r));

        for (size_t i = 0; i < LARGE; i++)
                r->text[i] = (char)('a' + i % 23);
        *state = r;
        return 0;
}

static int stop(void **state)
{
        struct rig *r = *state;

        node_keep_free(&r->node);
        free(r);
        return 0;
}

static void copies_of_any_size_stay_whole_until_the_step_ends(void **state)
{
        static const size_t sizes[] = { 3, 0, BLOCK - 6, 1, BLOCK - 2, BLOCK, LARGE, LARGE, 5 };
        enum { N = sizeof(sizes) / sizeof(*sizes) };
        struct rig *r = *state;
        const char *copies[N];

        (void)node_keep(&r->node, r->text, BLOCK - 1); /* the next step finds a used block */
        node_keep_clear(&r->node);
        for (size_t i = 0; i < N; i++)
                copies[i] = node_keep(&r->node, r->text, sizes[i]);
        for (size_t i = 0; i < N; i++) {
                assert_int_equal(strlen(copies[i]), sizes[i]);
                assert_memory_equal(copies[i], r->text, sizes[i]);
        }
}

static void only_one_ordinary_block_outlives_a_step(void **state)
{
        struct rig *r = *state;
        struct node *n = &r->node;
        const char *first = node_keep(n, r->text, 1);

        (void)node_keep(n, r->text, BLOCK / 2);
        node_keep_clear(n);
        assert_non_null(n->kept);
        assert_ptr_equal(node_keep(n, r->text, BLOCK / 2), first);
        (void)node_keep(n, r->text, BLOCK / 2);
        node_keep_clear(n);
        assert_null(n->kept);
        (void)node_keep(n, r->text, LARGE);
        node_keep_clear(n);
        assert_null(n->kept);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start, stop)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(copies_of_any_size_stay_whole_until_the_step_ends),
                TEST(only_one_ordinary_block_outlives_a_step),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
