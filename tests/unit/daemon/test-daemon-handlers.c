/* Which handlers an event is for, and what they are told, byte by byte as serf does it. */
#include "daemon/engine/handlers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/base/message-bytes.h"
#include "system/clock.h"
#include "tests/lib/deadline.h"

enum {
        WAIT_MSEC = 8000,
        MESSAGES_MAX = 4096,
};

#define FILTERS(...) ((char *[]){ __VA_ARGS__, NULL })
#define TAGS(...) ((const struct gossip_tag[]){ __VA_ARGS__ })

struct fixture {
        struct event_base *base;
        struct conf conf;
        struct conf_handler handlers[CONF_HANDLERS_MAX];
        struct link *ours;
        struct link *theirs; /* the executor's end */
        struct handlers *h;
        json_t *messages[MESSAGES_MAX]; /* that the executor got */
        size_t n_messages;
        size_t n_wanted;
        size_t n_answers;
        char answer[64];
};

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct fixture *f = userdata;

        (void)l;
        assert_string_equal(type, "handler");
        assert_true(f->n_messages < MESSAGES_MAX);
        f->messages[f->n_messages++] = json_incref(message);
}

static void on_closed(struct link *l, int r, void *userdata)
{
        (void)l;
        (void)userdata;
        fail_msg("the link is closed: %d", r);
}

static int setup(void **state)
{
        static const struct link_events events = { .message = on_message, .closed = on_closed };
        struct fixture *f = calloc(1, sizeof(*f));
        int fds[2];

        assert_non_null(f);
        f->base = event_base_new();
        f->conf.node.name = (char *)"db1";
        assert_int_equal(link_pair(fds), 0);
        assert_int_equal(link_new(f->base, fds[0], 0, &events, f, &f->ours), 0);
        assert_int_equal(link_new(f->base, fds[1], 0, &events, f, &f->theirs), 0);
        f->h = handlers_new(f->base, &f->conf, f->ours);
        *state = f;
        return 0;
}

static int teardown(void **state)
{
        struct fixture *f = *state;

        handlers_free(f->h);
        link_free(f->ours);
        link_free(f->theirs);
        for (size_t i = 0; i < f->n_messages; i++)
                json_decref(f->messages[i]);
        event_base_free(f->base);
        free(f);
        return 0;
}

static void add(struct fixture *f, char **events)
{
        struct conf_handler *h = &f->handlers[f->conf.gossip.n_handlers];

        *h = (struct conf_handler){ .name = (char *)"test", .events = events };
        f->conf.gossip.handlers[f->conf.gossip.n_handlers++] = h;
}

static struct raw raw(const char *text)
{
        return (struct raw){ (const uint8_t *)text, strlen(text) };
}

static bool has_messages(void *userdata)
{
        struct fixture *f = userdata;

        assert_true(event_base_loop(f->base, EVLOOP_NONBLOCK) >= 0);
        return f->n_messages >= f->n_wanted;
}

static void wait_for_messages(struct fixture *f, size_t n)
{
        f->n_wanted = n;
        if (!deadline_wait(has_messages, f, WAIT_MSEC))
                fail_msg("%zu messages instead of %zu", f->n_messages, n);
        assert_int_equal(f->n_messages, n);
}

static const char *variable(const struct fixture *f, size_t i, const char *name)
{
        return message_get_string(json_object_get(f->messages[i], "environment"), name);
}

static size_t n_variables(const struct fixture *f, size_t i)
{
        return json_object_size(json_object_get(f->messages[i], "environment"));
}

static uint64_t handler_of(const struct fixture *f, size_t i)
{
        uint64_t handler = UINT64_MAX;

        assert_true(message_get_u64(f->messages[i], "handler", &handler));
        return handler;
}

static void assert_input(const struct fixture *f, size_t i, const char *expected)
{
        struct buffer input = { 0 };

        assert_true(message_get_bytes(f->messages[i], "input", &input));
        buffer_put_u8(&input, '\0');
        assert_string_equal((char *)input.bytes, expected);
        buffer_done(&input);
}

/* The executor's answer about the message @i. */
static void end(struct fixture *f, size_t i, int status, const char *output)
{
        json_t *message = json_pack("{s:s, s:O, s:i, s:s, s:s}", "type", "handled", "id",
                                    json_object_get(f->messages[i], "id"), "status", status,
                                    "reason", "", "output", output);

        handlers_done(f->h, message);
        json_decref(message);
}

static void a_user_event_looks_as_in_serf(void **state)
{
        struct fixture *f = *state;

        add(f, FILTERS((char *)"user"));
        handlers_set_tags(
                f->h, TAGS({ "role", "db" }, { "data-center", "a b" }, { "zoné.1", "\xff!" }), 3);
        handlers_event(f->h, "deploy", raw("v1"), 42, false);
        handlers_event(f->h, "deploy", raw("v2\n"), 43, false);
        handlers_event(f->h, "x", raw(""), 44, false);
        wait_for_messages(f, 3);
        assert_string_equal(variable(f, 0, "SERF_EVENT"), "user");
        assert_string_equal(variable(f, 0, "SERF_USER_EVENT"), "deploy");
        assert_string_equal(variable(f, 0, "SERF_USER_LTIME"), "42");
        assert_string_equal(variable(f, 0, "SERF_SELF_NAME"), "db1");
        assert_string_equal(variable(f, 0, "SERF_SELF_ROLE"), "db");
        assert_string_equal(variable(f, 0, "SERF_TAG_ROLE"), "db");
        assert_string_equal(variable(f, 0, "SERF_TAG_DATA_CENTER"), "a b");
        assert_string_equal(variable(f, 0, "SERF_TAG_ZON__1"), "\ufffd!");
        assert_int_equal(n_variables(f, 0), 8);
        assert_input(f, 0, "v1\n");
        assert_input(f, 1, "v2\n");
        assert_input(f, 2, "");
        handlers_set_tags(f->h, NULL, 0);
        handlers_event(f->h, "x", raw(""), 45, false);
        wait_for_messages(f, 4);
        assert_string_equal(variable(f, 3, "SERF_SELF_ROLE"), "");
        assert_int_equal(n_variables(f, 3), 5);
}

static void members_are_lines_and_wait_for_each_other(void **state)
{
        struct fixture *f = *state;
        struct gossip_member m = { .name = "web\t1",
                                   .tags = TAGS({ "dc", "a,b" }, { "role", "a\nb" }),
                                   .n_tags = 2 };
        uint64_t begun = deadline_now_msec();

        assert_int_equal(endpoint_parse("10.0.0.1:7946", 0, &m.endpoint), 0);
        add(f, FILTERS((char *)"member-failed", (char *)"member-join"));
        handlers_member(f->h, GOSSIP_MEMBER_JOINED, &m);
        m = (struct gossip_member){ .name = "db2" };
        assert_int_equal(endpoint_parse("fd00::1", 1, &m.endpoint), 0);
        handlers_member(f->h, GOSSIP_MEMBER_JOINED, &m);
        m.name = "db3";
        handlers_member(f->h, GOSSIP_MEMBER_LEFT, &m);
        wait_for_messages(f, 1);
        assert_true(deadline_now_msec() - begun >= 990); /* two clocks */
        assert_string_equal(variable(f, 0, "SERF_EVENT"), "member-join");
        assert_input(f, 0,
                     "web\\t1\t10.0.0.1\ta\\nb\tdc=a,b,role=a\\nb\n"
                     "db2\tfd00::1\t\t\n");
}

static void many_members_come_in_several_runs_of_whole_lines(void **state)
{
        struct fixture *f = *state;
        struct gossip_member m = { .name = "x" };
        size_t n_lines = 0;
        char name[GOSSIP_NAME_SIZE];

        assert_int_equal(endpoint_parse("10.0.0.1", 1, &m.endpoint), 0);
        add(f, FILTERS((char *)"*"));
        for (unsigned i = 0; i < 500; i++) {
                (void)snprintf(name, sizeof(name), "%0100u", i);
                m.name = name;
                handlers_member(f->h, GOSSIP_MEMBER_JOINED, &m);
        }
        wait_for_messages(f, 3);
        for (size_t i = 0; i < 3; i++) {
                struct buffer input = { 0 };

                assert_true(message_get_bytes(f->messages[i], "input", &input));
                assert_true(input.n <= HANDLERS_INPUT_MAX);
                assert_int_equal(input.bytes[input.n - 1], '\n');
                for (size_t j = 0; j < input.n; j++)
                        n_lines += input.bytes[j] == '\n';
                buffer_done(&input);
        }
        assert_int_equal(n_lines, 500);
}

static void filters_are_those_of_serf_and_ours_are_named(void **state)
{
        struct fixture *f = *state;
        static const uint64_t expected[] = { 0, 1, 3, /* deploy */
                                             0, 3, /* deploy2 */
                                             2, 3, 5, /* load */
                                             3, /* other */
                                             4 /* fenced */ };

        add(f, FILTERS((char *)"user"));
        add(f, FILTERS((char *)"member-join", (char *)"user:deploy"));
        add(f, FILTERS((char *)"query:load"));
        add(f, FILTERS((char *)"*"));
        add(f, FILTERS((char *)"promoted", (char *)"fenced"));
        add(f, FILTERS((char *)"query:load", (char *)"query:load"));
        handlers_event(f->h, "deploy", raw(""), 1, false);
        handlers_event(f->h, "deploy2", raw(""), 1, false);
        handlers_query(f->h, "load", raw(""), 1, INSTANT_FOREVER, NULL, NULL, 1);
        handlers_query(f->h, "other", raw(""), 1, INSTANT_FOREVER, NULL, NULL, 1);
        handlers_failover(f->h, "fenced", json_object());
        handlers_failover(f->h, "demoted", json_object());
        wait_for_messages(f, sizeof(expected) / sizeof(expected[0]));
        for (size_t i = 0; i < f->n_messages; i++)
                assert_int_equal(handler_of(f, i), expected[i]);
}

static void on_answer(void *userdata, uint64_t time, uint32_t id, struct raw answer)
{
        struct fixture *f = userdata;

        assert_int_equal(time, 9);
        assert_int_equal(id, 77);
        f->n_answers++;
        (void)snprintf(f->answer, sizeof(f->answer), "%.*s", (int)answer.n, (char *)answer.bytes);
}

static void the_first_output_of_success_answers_a_query(void **state)
{
        struct fixture *f = *state;
        char too_long[GOSSIP_QUERY_MAX - GOSSIP_ANSWER_FRAME], **query = FILTERS((char *)"query");

        memset(too_long, 'x', sizeof(too_long));
        too_long[sizeof(too_long) - 1] = '\0';
        for (size_t i = 0; i < 5; i++)
                add(f, query);
        handlers_query(f->h, "load", raw("a"), 9, INSTANT_FOREVER, on_answer, f, 77);
        wait_for_messages(f, 5);
        assert_string_equal(variable(f, 0, "SERF_EVENT"), "query");
        assert_string_equal(variable(f, 0, "SERF_QUERY_NAME"), "load");
        assert_string_equal(variable(f, 0, "SERF_QUERY_LTIME"), "9");
        assert_input(f, 0, "a\n");
        end(f, 2, 1, "failed");
        end(f, 0, 0, "");
        end(f, 4, 0, too_long);
        assert_int_equal(f->n_answers, 0);
        end(f, 3, 0, "0.5\n");
        end(f, 1, 0, "late");
        end(f, 1, 0, "again");
        assert_int_equal(f->n_answers, 1);
        assert_string_equal(f->answer, "0.5\n");
}

static void past_its_deadline_a_query_has_no_answer(void **state)
{
        struct fixture *f = *state;

        add(f, FILTERS((char *)"query"));
        handlers_query(f->h, "load", raw(""), 9, clock_now(), on_answer, f, 77);
        wait_for_messages(f, 1);
        end(f, 0, 0, "0.5\n");
        assert_int_equal(f->n_answers, 0);
}

static void failover_is_told_as_variables_and_json(void **state)
{
        struct fixture *f = *state;

        add(f, FILTERS((char *)"master-changed"));
        handlers_failover(f->h, "master-changed",
                          json_pack("{s:s, s:I, s:b, s:n, s:s}", "service", "orders", "epoch",
                                    (json_int_t)7, "is_us", 1, "old", "new-master", "db2"));
        wait_for_messages(f, 1);
        assert_string_equal(variable(f, 0, "FAILOVER_EVENT"), "master-changed");
        assert_string_equal(variable(f, 0, "FAILOVER_SERVICE"), "orders");
        assert_string_equal(variable(f, 0, "FAILOVER_EPOCH"), "7");
        assert_string_equal(variable(f, 0, "FAILOVER_IS_US"), "true");
        assert_string_equal(variable(f, 0, "FAILOVER_NEW_MASTER"), "db2");
        assert_int_equal(n_variables(f, 0), 5);
        assert_input(f, 0,
                     "{\"service\":\"orders\",\"epoch\":7,\"is_us\":true,\"old\":null,"
                     "\"new-master\":\"db2\",\"event\":\"master-changed\"}\n");
}

/* Holds must find room on the link, however much happens in the pool. */
static void a_flood_of_events_leaves_room_for_others(void **state)
{
        struct fixture *f = *state;
        char payload[401];
        size_t n;

        memset(payload, 'x', sizeof(payload) - 1);
        payload[sizeof(payload) - 1] = '\0';
        add(f, FILTERS((char *)"user"));
        for (unsigned i = 0; i < MESSAGES_MAX; i++)
                handlers_event(f->h, "flood", raw(payload), i, false);
        handlers_event(f->h, "flood", raw(payload), 1, false);
        f->n_wanted = MESSAGES_MAX;
        (void)deadline_wait(has_messages, f, 100); /* as many as there are */
        n = f->n_messages;
        assert_true(n > 300 && n < HANDLERS_UNANSWERED_MAX / 400);
        end(f, 0, 0, "");
        handlers_event(f->h, "flood", raw(payload), 1, false); /* there is room again */
        wait_for_messages(f, n + 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(a_user_event_looks_as_in_serf),
                TEST(members_are_lines_and_wait_for_each_other),
                TEST(many_members_come_in_several_runs_of_whole_lines),
                TEST(filters_are_those_of_serf_and_ours_are_named),
                TEST(the_first_output_of_success_answers_a_query),
                TEST(past_its_deadline_a_query_has_no_answer),
                TEST(failover_is_told_as_variables_and_json),
                TEST(a_flood_of_events_leaves_room_for_others),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
