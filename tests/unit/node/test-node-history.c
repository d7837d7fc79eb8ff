/* Events of the history: they arrive, once, and no kind takes the room of another. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/charset.h"
#include "tests/lib/node-rig.h"

struct kept {
        unsigned n;
        uint64_t oldest;
};

static struct kept kept_of(struct bench *b, const char *kind)
{
        struct kept kept = { .oldest = UINT64_MAX };
        const struct store_node *directory;
        char path[HISTORY_PATH_SIZE];

        (void)snprintf(path, sizeof(path), "/_failoverd/events/_cluster/%s", kind);
        if (store_get(node_store(b->machines[1].node), path, &directory) != STORE_OK)
                return kept;
        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c)) {
                char *value = strdup(store_node_view(c).value);
                struct history_event event;

                assert_true(history_event_parse(value, &event));
                kept.n++;
                if (event.wall < kept.oldest)
                        kept.oldest = event.wall;
                free(value);
        }
        return kept;
}

static void add(struct bench *b, node_id node, const char *kind, uint64_t wall)
{
        node_history_add(b->machines[node].node,
                         &(struct history_event){ .kind = kind, .wall = wall, .text = "x" });
}

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ 0 });
        bench_lead(b, 1);
}

static void event_without_a_quorum_arrives_later_and_once(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        bench_isolate(&b, 3, true);
        add(&b, 3, "hook", 1);
        add(&b, 3, "hook", 1);
        bench_wait(&b, 3 * BENCH_REQUEST);
        assert_int_equal(kept_of(&b, "hook").n, 0);
        bench_isolate(&b, 3, false);
        bench_wait(&b, 2 * BENCH_REQUEST);
        assert_int_equal(kept_of(&b, "hook").n, 1);
        bench_done(&b);
}

static void flood_pushes_out_only_the_oldest_of_its_kind(void **state)
{
        const uint64_t last = 1000;
        struct bench b;

        (void)state;
        start(&b);
        for (uint64_t wall = 1; wall <= last; wall++) {
                add(&b, 2, "audit", wall);
                if (wall == 2)
                        add(&b, 2, "lost", wall);
        }
        bench_wait(&b, BENCH_REQUEST);
        assert_int_equal(kept_of(&b, "audit").oldest, last - HISTORY_KIND_MAX + 1);
        for (node_id node = 1; node <= 3; node++)
                add(&b, node, "audit", last + 1);
        bench_wait(&b, BENCH_REQUEST);
        assert_int_equal(kept_of(&b, "audit").n, HISTORY_KIND_MAX);
        assert_int_equal(kept_of(&b, "lost").n, 1);
        bench_done(&b);
}

static void any_text_becomes_one_line_of_utf8(void **state)
{
        unsigned seed = 1;

        (void)state;
        for (size_t n = 0; n < 1000; n++) {
                char text[1000] = "", *value;
                struct history_event read, event = {
                        .node = "a", .wall = n, .took = 7, .text = text, .details = "{}"
                };

                for (size_t i = 0; i < n; i++)
                        text[i] = (char)(1 + rand_r(&seed) % 255);
                value = history_event_print(&event);
                assert_true(history_event_parse(value, &read));
                assert_true(read.wall == n && read.took == 7 &&
                            strlen(read.text) < HISTORY_TEXT_SIZE);
                assert_string_equal(read.details, "{}");
                while (*read.text) {
                        struct character c = character_read(read.text, strlen(read.text));

                        assert_true(!c.is_invalid && c.code >= ' ');
                        read.text += c.n;
                }
                assert_false(history_event_parse(text, &read));
                free(value);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(event_without_a_quorum_arrives_later_and_once),
                cmocka_unit_test(flood_pushes_out_only_the_oldest_of_its_kind),
                cmocka_unit_test(any_text_becomes_one_line_of_utf8),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
