/* Events are gathered as serf's agent gathers them; time is what the test says. */
#include "daemon/engine/handlers-coalesce.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/buffer.h"

#define AT(msec) ((struct instant){ USEC_PER_SEC + (msec)*USEC_PER_MSEC })

struct fixture {
        struct coalesce *c;
        struct buffer said; /* "KIND LINES;" one after the other */
};

static void say(struct fixture *f, const char *text)
{
        buffer_put(&f->said, text, strlen(text));
}

static void on_members(void *userdata, enum gossip_change change, struct raw lines)
{
        struct fixture *f = userdata;

        say(f, gossip_change_name(change) + strlen("member-"));
        say(f, " ");
        buffer_put(&f->said, lines.bytes, lines.n);
        say(f, ";");
}

static void on_event(void *userdata, struct raw name, struct raw payload, uint64_t time)
{
        struct fixture *f = userdata;
        char text[128];

        (void)snprintf(text, sizeof(text), "%.*s=%.*s at %d;", (int)name.n, (char *)name.bytes,
                       (int)payload.n, (char *)payload.bytes, (int)time);
        say(f, text);
}

static int setup(void **state)
{
        static const struct coalesce_events events = { on_members, on_event };
        static struct fixture f;

        f = (struct fixture){ .c = coalesce_new(&events, &f) };
        *state = &f;
        return 0;
}

static int teardown(void **state)
{
        struct fixture *f = *state;

        coalesce_free(f->c);
        buffer_done(&f->said);
        return 0;
}

static void member(struct fixture *f, unsigned msec, enum gossip_change change, const char *name)
{
        coalesce_member(f->c, AT(msec), change, name,
                        (struct raw){ (const uint8_t *)name, strlen(name) });
}

static void event(struct fixture *f, unsigned msec, const char *name, const char *payload,
                  uint64_t time)
{
        coalesce_event(f->c, AT(msec), (struct raw){ (const uint8_t *)name, strlen(name) },
                       (struct raw){ (const uint8_t *)payload, strlen(payload) }, time);
}

/* What was said since the last call. */
static void assert_said(struct fixture *f, const char *expected)
{
        buffer_put_u8(&f->said, '\0');
        assert_string_equal((char *)f->said.bytes, expected);
        buffer_clear(&f->said);
}

static void assert_deadline(const struct fixture *f, unsigned msec)
{
        assert_int_equal(coalesce_deadline(f->c).usec, AT(msec).usec);
}

static void members_of_one_kind_are_one_event_after_a_quiet_second(void **state)
{
        struct fixture *f = *state;

        assert_int_equal(coalesce_deadline(f->c).usec, UINT64_MAX);
        member(f, 0, GOSSIP_MEMBER_JOINED, "a");
        member(f, 400, GOSSIP_MEMBER_FAILED, "b");
        member(f, 900, GOSSIP_MEMBER_JOINED, "c");
        assert_deadline(f, 1900);
        coalesce_flush(f->c, AT(1899));
        assert_said(f, "");
        coalesce_flush(f->c, AT(1900));
        assert_said(f, "join ac;failed b;");
        assert_int_equal(coalesce_deadline(f->c).usec, UINT64_MAX);
}

static void nobody_waits_longer_than_three_seconds(void **state)
{
        struct fixture *f = *state;

        for (unsigned msec = 0; msec < 3000; msec += 500)
                member(f, msec, GOSSIP_MEMBER_JOINED, msec ? "b" : "a");
        assert_deadline(f, 3000);
        coalesce_flush(f->c, AT(3000));
        assert_said(f, "join ab;");
        member(f, 3100, GOSSIP_MEMBER_JOINED, "c");
        assert_deadline(f, 4100);
}

static void only_the_latest_counts_and_only_if_it_is_news(void **state)
{
        struct fixture *f = *state;

        member(f, 0, GOSSIP_MEMBER_JOINED, "a");
        member(f, 0, GOSSIP_MEMBER_JOINED, "b");
        coalesce_flush(f->c, AT(1000));
        assert_said(f, "join ab;");
        member(f, 2000, GOSSIP_MEMBER_FAILED, "a"); /* and back at once: nothing has happened */
        member(f, 2100, GOSSIP_MEMBER_JOINED, "a");
        member(f, 2200, GOSSIP_MEMBER_FAILED, "b");
        coalesce_flush(f->c, AT(3200));
        assert_said(f, "failed b;");
        for (unsigned i = 0; i < 2; i++) { /* an update is always news, once */
                member(f, 4000 + i * 2000, GOSSIP_MEMBER_UPDATED, "a");
                coalesce_flush(f->c, AT(5000 + i * 2000));
                assert_said(f, "update a;");
        }
        member(f, 8000, GOSSIP_MEMBER_LEFT, "b");
        coalesce_flush(f->c, AT(9000));
        assert_said(f, "leave b;");
}

static void a_forgotten_member_is_told_at_once_and_may_come_back(void **state)
{
        struct fixture *f = *state;

        member(f, 0, GOSSIP_MEMBER_JOINED, "a");
        coalesce_flush(f->c, AT(1000));
        member(f, 2000, GOSSIP_MEMBER_REAPED, "a");
        assert_said(f, "join a;reap a;");
        assert_int_equal(coalesce_deadline(f->c).usec, UINT64_MAX);
        member(f, 2000, GOSSIP_MEMBER_JOINED, "a");
        coalesce_flush(f->c, AT(3000));
        assert_said(f, "join a;");
        coalesce_member(f->c, AT(4000), GOSSIP_MEMBER_REAPED, "a", (struct raw){ 0 });
        assert_said(f, "reap a;"); /* as it was last */
        member(f, 5000, GOSSIP_MEMBER_FAILED, "b");
        member(f, 5001, GOSSIP_MEMBER_REAPED, "b");
        coalesce_flush(f->c, AT(9000));
        assert_said(f, "reap b;");
}

static void of_events_of_one_name_the_newest_counts(void **state)
{
        struct fixture *f = *state;

        event(f, 0, "deploy", "one", 5);
        event(f, 100, "other", "x", 1);
        event(f, 200, "deploy", "three", 7);
        event(f, 300, "deploy", "two", 6);
        event(f, 400, "deploy", "four", 7); /* of the same time: both */
        assert_deadline(f, 1400);
        coalesce_flush(f->c, AT(1400));
        assert_said(f, "other=x at 1;deploy=three at 7;deploy=four at 7;");
        event(f, 2000, "deploy", "old", 3); /* what was told is not remembered */
        coalesce_flush(f->c, AT(3000));
        assert_said(f, "deploy=old at 3;");
}

static void members_and_events_do_not_wait_for_each_other(void **state)
{
        struct fixture *f = *state;

        member(f, 0, GOSSIP_MEMBER_JOINED, "a");
        event(f, 500, "e", "", 1);
        assert_deadline(f, 1000);
        coalesce_flush(f->c, AT(1000));
        assert_said(f, "join a;");
        assert_deadline(f, 1500);
}

static size_t count(const struct fixture *f, char c)
{
        size_t n = 0;

        for (size_t i = 0; i < f->said.n; i++)
                n += f->said.bytes[i] == c;
        return n;
}

static void a_flood_of_names_is_told_early_and_forgotten(void **state)
{
        struct fixture *f = *state;
        char name[16];

        for (unsigned i = 0; i <= COALESCE_MEMBERS_MAX; i++) {
                (void)snprintf(name, sizeof(name), ".%u", i);
                member(f, 0, GOSSIP_MEMBER_JOINED, name);
        }
        assert_int_equal(count(f, '.'), COALESCE_MEMBERS_MAX);
        coalesce_flush(f->c, AT(1000));
        assert_int_equal(count(f, '.'), COALESCE_MEMBERS_MAX + 1);
        for (unsigned i = 0; i <= COALESCE_EVENTS_MAX; i++) {
                (void)snprintf(name, sizeof(name), "!%u", i);
                event(f, 2000, name, "", 1);
        }
        assert_int_equal(count(f, '!'), COALESCE_EVENTS_MAX);
        coalesce_flush(f->c, AT(3000));
        assert_int_equal(count(f, '!'), COALESCE_EVENTS_MAX + 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(members_of_one_kind_are_one_event_after_a_quiet_second),
                TEST(nobody_waits_longer_than_three_seconds),
                TEST(only_the_latest_counts_and_only_if_it_is_news),
                TEST(a_forgotten_member_is_told_at_once_and_may_come_back),
                TEST(of_events_of_one_name_the_newest_counts),
                TEST(members_and_events_do_not_wait_for_each_other),
                TEST(a_flood_of_names_is_told_early_and_forgotten),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
