/* What the core notes for the journal becomes an event for handlers, or none. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <event2/event.h>

#include "daemon/engine/handlers.h"
#include "daemon/engine/internal.h"
#include "tests/lib/deadline.h"
#include "tests/lib/node-rig.h"

enum {
        WAIT_MSEC = 30000,
        ELECTION_TIMEOUT_MSEC = 10,
        TICK_MSEC = 10, /* the longest that kernels have */
};

struct fixture {
        struct engine e;
        struct bench bench;
        struct conf conf;
        struct conf_member self, other;
        struct conf_service service;
        struct conf_handler handler;
        struct link *theirs; /* the executor's end */
        size_t n_told;
        char told[256]; /* "EVENT NODE EPOCH;" one after the other */
};

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct fixture *f = userdata;
        const json_t *environment = json_object_get(message, "environment");
        const char *epoch = message_get_string(environment, "FAILOVER_EPOCH");
        size_t n = strlen(f->told);

        (void)l;
        assert_string_equal(type, "handler");
        (void)snprintf(f->told + n, sizeof(f->told) - n, "%s %s %s;",
                       message_get_string(environment, "FAILOVER_EVENT"),
                       message_get_string(environment, "FAILOVER_NODE"), epoch ? epoch : "-");
        f->n_told++;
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
        static char *filters[] = { (char *)"master-changed",  (char *)"promoted",
                                   (char *)"demoted",         (char *)"fenced",
                                   (char *)"split-suspected", (char *)"quorum-lost",
                                   (char *)"quorum-back",     NULL };
        struct fixture *f = calloc(1, sizeof(*f));
        int fds[2];

        assert_non_null(f);
        f->self = (struct conf_member){ .id = 1, .name = (char *)"db1" };
        f->other = (struct conf_member){ .id = 2, .name = (char *)"db2" };
        assert_int_equal(address_parse("10.0.0.1", &f->self.address), 0);
        assert_int_equal(address_parse("10.0.0.2", &f->other.address), 0);
        f->service.name = (char *)"orders";
        f->handler = (struct conf_handler){ .name = (char *)"all", .events = filters };
        f->conf = (struct conf){
                .node.name = (char *)"db1",
                .self = 1,
                .cluster = { .name = (char *)"prod",
                             .election_timeout = ELECTION_TIMEOUT_MSEC * USEC_PER_MSEC,
                             .members = { &f->self, &f->other },
                             .n_members = 2 },
                .gossip = { .handlers = { &f->handler }, .n_handlers = 1 },
                .services = { &f->service },
                .n_services = 1,
        };
        bench_start(&f->bench, &(struct bench_setup){ 0 });
        f->e.node = f->bench.machines[1].node;
        f->e.conf = &f->conf;
        f->e.base = event_base_new();
        assert_int_equal(link_pair(fds), 0);
        assert_int_equal(link_new(f->e.base, fds[0], 0, &events, f, &f->e.link), 0);
        assert_int_equal(link_new(f->e.base, fds[1], 0, &events, f, &f->theirs), 0);
        engine_handlers_start(&f->e);
        *state = f;
        return 0;
}

static int teardown(void **state)
{
        struct fixture *f = *state;

        engine_handlers_done(&f->e);
        link_free(f->e.link);
        link_free(f->theirs);
        event_base_free(f->e.base);
        bench_done(&f->bench);
        free(f);
        return 0;
}

static void turn(struct fixture *f)
{
        assert_true(event_base_loop(f->e.base, EVLOOP_NONBLOCK) >= 0);
}

static bool was_told(void *userdata)
{
        struct fixture *f = userdata;

        turn(f);
        return f->n_told > 0;
}

/* What was told since the last call; all of it is there after one turn of the loop. */
static void assert_told(struct fixture *f, const char *expected)
{
        turn(f);
        assert_string_equal(f->told, expected);
        f->told[0] = '\0';
        f->n_told = 0;
}

static void move(struct fixture *f, enum failover_state from, enum failover_state to)
{
        engine_handlers_noted(&f->e, &(struct node_note){ .type = NODE_NOTE_MOVED,
                                                          .epoch = 7,
                                                          .state_from = from,
                                                          .state_to = to });
}

static void note(struct fixture *f, enum node_note_type type, uint64_t epoch, node_id member)
{
        engine_handlers_noted(
                &f->e, &(struct node_note){ .type = type, .epoch = epoch, .member = member });
}

static void only_what_others_notice_is_told_of_a_role(void **state)
{
        struct fixture *f = *state;

        move(f, FAILOVER_STANDBY, FAILOVER_CANDIDATE);
        move(f, FAILOVER_CAMPAIGNING, FAILOVER_PROMOTING);
        assert_told(f, "");
        move(f, FAILOVER_PROMOTING, FAILOVER_MASTER);
        assert_told(f, "promoted db1 7;");
        move(f, FAILOVER_MASTER, FAILOVER_RESTARTING);
        move(f, FAILOVER_RESTARTING, FAILOVER_MASTER);
        move(f, FAILOVER_MASTER, FAILOVER_DEMOTING);
        assert_told(f, "");
        move(f, FAILOVER_DEMOTING, FAILOVER_FENCED);
        assert_told(f, "fenced db1 7;");
        move(f, FAILOVER_FENCED, FAILOVER_RELEASING);
        move(f, FAILOVER_RELEASING, FAILOVER_RELEASING);
        move(f, FAILOVER_RELEASING, FAILOVER_STANDBY);
        assert_told(f, "demoted db1 7;");
}

static void each_mastership_is_told_once(void **state)
{
        struct fixture *f = *state;

        note(f, NODE_NOTE_LEASE_GRANTED, 7, 2);
        note(f, NODE_NOTE_LEASE_GRANTED, 7, 2);
        note(f, NODE_NOTE_LEASE_EXPIRED, 7, 2);
        note(f, NODE_NOTE_LEASE_GRANTED, 9, 1);
        note(f, NODE_NOTE_EXPIRY_EARLY, 9, 1);
        assert_told(f, "master-changed db2 7;master-changed db1 9;split-suspected db1 9;");
}

static void an_election_is_no_loss_of_the_quorum(void **state)
{
        struct fixture *f = *state;
        uint64_t end = deadline_now_msec() + 20 * ELECTION_TIMEOUT_MSEC;

        note(f, NODE_NOTE_ROLE, 0, NODE_NOBODY); /* at the start there was nothing to lose */
        for (node_id leader = 1; deadline_now_msec() < end; leader = leader % 2 + 1) {
                turn(f);
                note(f, NODE_NOTE_ROLE, 0, leader);
                note(f, NODE_NOTE_ROLE, 0, NODE_NOBODY);
                note(f, NODE_NOTE_ROLE, 0, leader);
        }
        assert_told(f, "");
}

static void a_long_time_without_a_leader_is_told_with_its_end(void **state)
{
        struct fixture *f = *state;
        uint64_t begun = deadline_now_msec();

        note(f, NODE_NOTE_ROLE, 0, 2);
        note(f, NODE_NOTE_ROLE, 0, NODE_NOBODY);
        assert_true(deadline_wait(was_told, f, WAIT_MSEC));
        /* The loop counts from the last tick of the kernel's clock. */
        assert_true(deadline_now_msec() - begun >= 10 * ELECTION_TIMEOUT_MSEC - TICK_MSEC);
        note(f, NODE_NOTE_ROLE, 0, NODE_NOBODY); /* another term without one */
        assert_told(f, "quorum-lost db1 -;");
        note(f, NODE_NOTE_ROLE, 0, 1);
        note(f, NODE_NOTE_ROLE, 0, 1);
        assert_told(f, "quorum-back db1 -;");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(only_what_others_notice_is_told_of_a_role),
                TEST(each_mastership_is_told_once),
                TEST(an_election_is_no_loss_of_the_quorum),
                TEST(a_long_time_without_a_leader_is_told_with_its_end),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
