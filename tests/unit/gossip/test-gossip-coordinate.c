/* Members find their places in the network, whatever others say of theirs. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "election/gossip/coordinate.h"
#include "tests/lib/gossip-rig.h"

enum { MEMBERS = 12, PAIRS = MEMBERS * (MEMBERS - 1) / 2 };

/* A pool whose ways are known. */
struct world {
        struct place places[MEMBERS];
        struct ping_times times[MEMBERS][MEMBERS];
        double ways[MEMBERS][MEMBERS]; /* in microseconds, there and back */
        struct random random;
};

static double draw(struct world *w, double from, double to)
{
        return from + (to - from) * (double)random_below(&w->random, 1 << 20) / (1 << 20);
}

/* Points on a map as large as @size, each behind a line that takes @line. */
static void build(struct world *w, double size, double line)
{
        double x[MEMBERS], y[MEMBERS], lines[MEMBERS];

        *w = (struct world){ .random = { 1 } };
        for (size_t i = 0; i < MEMBERS; i++) {
                place_init(&w->places[i], i);
                x[i] = draw(w, 0, size);
                y[i] = draw(w, 0, size);
                lines[i] = draw(w, line / 2, line);
        }
        for (size_t i = 0; i < MEMBERS; i++) {
                for (size_t k = 0; k < MEMBERS; k++)
                        w->ways[i][k] = hypot(x[i] - x[k], y[i] - y[k]) + lines[i] + lines[k];
        }
}

/* Each member pings another one in each round. Of a hundred answers, @n_late are held up. */
static void ping_all(struct world *w, unsigned n_rounds, unsigned n_late)
{
        for (size_t n = 0; n < n_rounds * MEMBERS; n++) {
                size_t i = n % MEMBERS,
                       k = (i + 1 + random_below(&w->random, MEMBERS - 1)) % MEMBERS;
                double took = w->ways[i][k] * draw(w, 0.97, 1.03);

                if (random_below(&w->random, 100) < n_late)
                        took += 200000;
                place_measured(&w->places[i], &w->times[i][k], &w->places[k].coordinate,
                               (usec_t)took);
        }
}

static int compare(const void *a, const void *b)
{
        double x = *(const double *)a, y = *(const double *)b;

        return (x > y) - (x < y);
}

/* By how much the estimates are wrong, as a part of the truth: the median, and the ninth in ten. */
static void judge(const struct world *w, double *ret_median, double *ret_ninth)
{
        double wrong[PAIRS];
        size_t n = 0;

        for (size_t i = 0; i < MEMBERS; i++) {
                for (size_t k = 0; k < i; k++) {
                        usec_t found = gossip_distance(&w->places[i].coordinate,
                                                       &w->places[k].coordinate);

                        wrong[n++] = fabs((double)found - w->ways[i][k]) / w->ways[i][k];
                }
        }
        qsort(wrong, n, sizeof(*wrong), compare);
        *ret_median = wrong[n / 2];
        *ret_ninth = wrong[n * 9 / 10];
        print_message("wrong by %.1f %%, one in ten by more than %.1f %%\n", *ret_median * 100,
                      *ret_ninth * 100);
}

static void expect_places(double size, double line, unsigned n_rounds, unsigned n_late)
{
        struct world *w = must_alloc(1, sizeof(*w));
        double median, ninth;

        build(w, size, line);
        ping_all(w, n_rounds, n_late);
        judge(w, &median, &ninth);
        assert_true(median < 0.05);
        assert_true(ninth < 0.2);
        free(w);
}

static void members_on_a_continent_find_their_places(void **state)
{
        (void)state;
        expect_places(50000, 3000, 120, 0);
        expect_places(50000, 3000, 3600, 0);
}

static void members_in_one_room_find_their_places(void **state)
{
        (void)state;
        expect_places(50, 100, 120, 0);
        expect_places(50, 100, 3600, 0);
}

static void answers_that_are_held_up_do_not_count(void **state)
{
        (void)state;
        expect_places(50000, 3000, 300, 2);
}

/* What others say of their places. */

static bool is_taken(const struct gossip_coordinate *c)
{
        struct gossip_coordinate heard;
        struct buffer b = { 0 };
        bool is_good;

        coordinate_encode(c, &b);
        is_good = coordinate_decode(raw_of_buffer(&b), &heard);
        if (is_good)
                assert_memory_equal(&heard, c, sizeof(heard));
        for (size_t n = 0; n < b.n; n++)
                assert_false(coordinate_decode((struct raw){ b.bytes, n }, &heard));
        buffer_done(&b);
        return is_good;
}

static void impossible_places_are_not_believed(void **state)
{
        static const double lies[] = { 11, -11, 1e300, -1e300, INFINITY, -INFINITY, NAN };
        const struct gossip_coordinate good = {
                .vector = { 0.1, -0.2 }, .height = 1e-5, .adjustment = -0.001, .error = 0.3
        };
        struct gossip_coordinate c = good;

        (void)state;
        assert_true(is_taken(&good));
        for (size_t i = 0; i < sizeof(lies) / sizeof(*lies); i++) {
                double *const numbers[] = { &c.vector[0], &c.vector[GOSSIP_DIMENSIONS - 1],
                                            &c.height, &c.adjustment, &c.error };

                for (size_t k = 0; k < sizeof(numbers) / sizeof(*numbers); k++) {
                        c = good;
                        *numbers[k] = lies[i];
                        assert_false(is_taken(&c));
                }
        }
        c = good;
        c.height = -1e-9;
        assert_false(is_taken(&c));
}

static void coordinates_of_another_kind_are_not_taken(void **state)
{
        static const struct raw payloads[] = {
                { (const uint8_t *)"\x01\x80", 2 }, /* without a place */
                { (const uint8_t *)"\x01\x81\xa3Vec\x90", 7 },
                { (const uint8_t *)"\x01\x81\xa3Vec\x92\xca\0\0\0\0\xca\0\0\0\0", 17 },
                { (const uint8_t *)"\x01\xc0", 2 },
                { (const uint8_t *)"\x02\x80", 2 },
        };
        struct gossip_coordinate c;

        (void)state;
        for (size_t i = 0; i < sizeof(payloads) / sizeof(*payloads); i++)
                assert_false(coordinate_decode(payloads[i], &c));
}

/* Whatever it says within the limits: ours stays one that others take. */
static void a_liar_does_not_make_our_place_impossible(void **state)
{
        struct random random = { 1 };
        struct ping_times times = { 0 };
        struct place p;

        (void)state;
        place_init(&p, 1);
        for (unsigned i = 0; i < 10000; i++) {
                struct gossip_coordinate there = { .height = (double)random_below(&random, 11),
                                                   .error = (double)random_below(&random, 2) };

                for (size_t k = 0; k < GOSSIP_DIMENSIONS; k++)
                        there.vector[k] = (double)random_below(&random, 21) - 10;
                there.adjustment = (double)random_below(&random, 21) - 10;
                place_measured(&p, &times, &there,
                               random_below(&random, 2) ? 1 : UINT64_MAX >> i % 64);
                assert_true(is_taken(&p.coordinate));
        }
        assert_true(p.n_resets > 0);
}

/* In a pool. */

static int setup(void **state)
{
        struct gossip_rig *r = must_alloc(1, sizeof(*r));

        gossip_rig_init(r);
        gossip_rig_hear_alive(r, 2, 1);
        *state = r;
        return 0;
}

static int teardown(void **state)
{
        gossip_rig_done(*state);
        free(*state);
        return 0;
}

static const struct message *answer_to_ping(struct gossip_rig *r, uint32_t sequence)
{
        gossip_rig_hear(r, 2,
                        &(struct message){ .type = MESSAGE_PING,
                                           .ping = { .sequence = sequence,
                                                     .node = raw_of("n1"),
                                                     .source_node = raw_of("n2") } });
        return gossip_rig_sent(r, MESSAGE_ACK);
}

/* What a serf agent answers that has just been started. */
static void an_ack_says_where_we_are_as_serf_does(void **state)
{
#define ZERO "\xcb\0\0\0\0\0\0\0\0"
        static const char expected[] = "\x02\x82\xa7Payload\xda\x00\x82\x01\x84\xaa"
                                       "Adjustment" ZERO "\xa5"
                                       "Error\xcb\x3f\xf8\0\0\0\0\0\0\xa6"
                                       "Height\xcb\x3e\xe4\xf8\xb5\x88\xe3\x68\xf1\xa3"
                                       "Vec\x98" ZERO ZERO ZERO ZERO ZERO ZERO ZERO ZERO "\xa5"
                                       "SeqNo\x01";
        const struct message *ack = answer_to_ping(*state, 1);

        assert_int_equal(ack->bytes.n, sizeof(expected) - 1);
        assert_memory_equal(ack->bytes.bytes, expected, sizeof(expected) - 1);
}

/* It would cost more than the rest of the answer, five times a second. */
static void whoever_asks_often_is_not_told_each_time(void **state)
{
        struct gossip_rig *r = *state;

        assert_true(answer_to_ping(r, 1)->ack.payload.n > 0);
        assert_int_equal(answer_to_ping(r, 2)->ack.payload.n, 0);
        r->now = instant_after(r->now, 900 * USEC_PER_MSEC);
        assert_true(answer_to_ping(r, 3)->ack.payload.n > 0);
}

/* n2 says for a minute with each answer where it is, and takes 10 ms for one; returns our place. */
static const struct gossip_coordinate *hear_place(struct gossip_rig *r, struct raw payload)
{
        struct gossip_member self;

        r->payload = payload;
        gossip_rig_advance(r, 60 * USEC_PER_SEC, 1 << 2);
        assert_true(gossip_member_by_name(r->gossip, "n1", &self));
        return self.coordinate;
}

static void pings_tell_how_far_others_are(void **state)
{
        const struct gossip_coordinate there = { .height = 1e-5, .error = 0.1 }, *here;
        struct gossip_rig *r = *state;
        struct gossip_member other;
        struct buffer b = { 0 };

        assert_null(hear_place(r, (struct raw){ 0 }));
        coordinate_encode(&there, &b);
        here = hear_place(r, raw_of_buffer(&b));
        buffer_done(&b);
        assert_non_null(here);
        assert_true(gossip_member_by_name(r->gossip, "n2", &other));
        assert_in_range(gossip_distance(here, other.coordinate), 9500, 10500);
}

static void a_lie_about_a_place_is_no_reason_to_take_its_teller_for_dead(void **state)
{
        struct gossip_rig *r = *state;
        struct gossip_stats s;

        assert_null(hear_place(r, raw_of("\x01\x81\xa3Vec\x90")));
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
        assert_int_equal(r->n_evidence[GOSSIP_IS_LATE], 0);
        gossip_stats(r->gossip, &s);
        assert_true(s.n_dropped[GOSSIP_DROP_MALFORMED] > 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(members_on_a_continent_find_their_places),
                cmocka_unit_test(members_in_one_room_find_their_places),
                cmocka_unit_test(answers_that_are_held_up_do_not_count),
                cmocka_unit_test(impossible_places_are_not_believed),
                cmocka_unit_test(coordinates_of_another_kind_are_not_taken),
                cmocka_unit_test(a_liar_does_not_make_our_place_impossible),
                cmocka_unit_test_setup_teardown(an_ack_says_where_we_are_as_serf_does, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(whoever_asks_often_is_not_told_each_time, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(pings_tell_how_far_others_are, setup, teardown),
                cmocka_unit_test_setup_teardown(
                        a_lie_about_a_place_is_no_reason_to_take_its_teller_for_dead, setup,
                        teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
