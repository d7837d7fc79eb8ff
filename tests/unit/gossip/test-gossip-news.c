/* What waits to be told: what was told least goes first, and newer news replace older ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "election/gossip/intents.h"
#include "election/gossip/lamport.h"
#include "election/gossip/news.h"

enum { LIMIT = 3 };

/* One packet with room for some letters. */
struct packet {
        char text[64];
        size_t room;
};

static enum news_answer take(void *userdata, struct raw message)
{
        struct packet *p = userdata;
        size_t n = strlen(p->text);

        if (n == p->room)
                return NEWS_FULL;
        if (n + message.n > p->room)
                return NEWS_TOO_LONG;
        memcpy(p->text + n, message.bytes, message.n);
        return NEWS_TAKEN;
}

static void assert_told(struct news *w, size_t room, const char *text)
{
        struct packet p = { .room = room };

        news_tell(w, LIMIT, take, &p);
        assert_string_equal(p.text, text);
}

static void what_was_told_least_goes_first(void **state)
{
        struct news w = { 0 };

        (void)state;
        assert_true(news_are_none(&w));
        assert_true(news_add(&w, NEWS_OF_MEMBERS, NULL, raw_of("a")));
        assert_told(&w, 1, "a");
        assert_true(news_add(&w, NEWS_OF_MEMBERS, NULL, raw_of("b")));
        assert_told(&w, 1, "b");
        assert_true(news_add(&w, NEWS_OF_MEMBERS, NULL, raw_of("long")));
        assert_told(&w, 2, "ba"); /* it does not fit, and holds nobody up */
        assert_told(&w, 9, "longba"); /* the third time for two of them */
        assert_told(&w, 9, "long");
        assert_told(&w, 9, "long");
        assert_true(news_are_none(&w));
}

static void newer_news_replace_older_ones(void **state)
{
        struct news_item *about = NULL;
        struct news w = { 0 };

        (void)state;
        assert_true(news_add(&w, NEWS_OF_MEMBERS, &about, raw_of("alive")));
        assert_true(news_add(&w, NEWS_OF_MEMBERS, &about, raw_of("dead")));
        assert_told(&w, 20, "dead");
        news_forget(&w, &about);
        assert_null(about);
        assert_true(news_are_none(&w));
        news_forget(&w, &about);
}

static void too_many_push_out_what_was_told_most(void **state)
{
        struct news_item *first = NULL;
        struct news w = { 0 };

        (void)state;
        assert_true(news_add(&w, NEWS_OF_EVENTS, &first, raw_of("x")));
        assert_told(&w, 1, "x");
        for (size_t i = 1; i < NEWS_MAX; i++)
                assert_true(news_add(&w, NEWS_OF_EVENTS, NULL, raw_of("y")));
        assert_non_null(first);
        assert_false(news_add(&w, NEWS_OF_EVENTS, NULL, raw_of("y")));
        assert_null(first);
        news_done(&w);
        assert_true(news_are_none(&w));
}

static void event_is_new_once(void **state)
{
        static struct lamport l;

        (void)state;
        lamport_init(&l, 10, 42);
        assert_int_equal(lamport_hear(&l, 10, raw_of("a")),
                         LAMPORT_OLD); /* an earlier process of ours has heard it */
        assert_true(lamport_witness(&l.now, 20));
        assert_int_equal(l.now, 21);
        assert_int_equal(lamport_hear(&l, 20, raw_of("a")), LAMPORT_NEW);
        assert_int_equal(lamport_hear(&l, 20, raw_of("b")), LAMPORT_NEW);
        assert_int_equal(lamport_hear(&l, 20, raw_of("a")), LAMPORT_KNOWN);
        assert_int_equal(lamport_hear(&l, 21, raw_of("a")), LAMPORT_NEW);
        assert_false(lamport_witness(&l.now, UINT64_MAX)); /* or all others would be too old */
        assert_true(lamport_witness(&l.now, 20 + SEEN_MAX));
        assert_int_equal(lamport_hear(&l, 20, raw_of("c")), LAMPORT_OLD);
        lamport_done(&l);
}

static void intent_waits_for_its_member_for_a_while(void **state)
{
        static struct intents l;
        struct instant now = { 1000 * USEC_PER_SEC };
        struct message_intent i = { .time = 5, .node = raw_of("db1") };
        struct intent found;

        (void)state;
        assert_true(intents_remember(&l, &i, true, now));
        assert_false(intents_remember(&l, &i, false, now)); /* no later than what is known */
        assert_false(intents_recall(&l, "db2", now, &found));
        assert_true(intents_recall(&l, "db1", now, &found));
        assert_true(found.is_leave && found.time == 5);
        assert_false(intents_recall(&l, "db1", now, &found));
        assert_true(intents_remember(&l, &i, true, now));
        assert_false(intents_recall(&l, "db1", instant_after(now, 3600 * USEC_PER_SEC), &found));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(what_was_told_least_goes_first),
                cmocka_unit_test(newer_news_replace_older_ones),
                cmocka_unit_test(too_many_push_out_what_was_told_most),
                cmocka_unit_test(event_is_new_once),
                cmocka_unit_test(intent_waits_for_its_member_for_a_while),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
