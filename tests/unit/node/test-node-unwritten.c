/* Events of the history that the store has not taken yet. */
#include "tests/unit/node/lone-node.h"

struct found {
        unsigned n_of_cluster, n_of_service;
        uint64_t first_wall;
};

static void collect(const struct history_event *event, void *userdata)
{
        struct found *f = userdata;

        assert_string_equal(event->kind, "note");
        if (f->first_wall == 0)
                f->first_wall = event->wall;
        if (event->service)
                assert_string_equal(event->service, "db");
        ++*(event->service ? &f->n_of_service : &f->n_of_cluster);
}

static void add(struct node *n, const char *service)
{
        service_history_add(n->services, &(struct history_event){
                                                 .service = service, .kind = "note", .text = "" });
        settle(n);
}

/* The first one may be in the store already, so it stays until that is known. */
static void process_that_ends_can_save_what_waits(void **state)
{
        struct node *n = as_standby(begin(state));
        uint64_t wall = n->wall;
        struct found f = { 0 };

        assert_false(service_history_is_pending(n->services));
        n->loses_writes = true;
        for (unsigned i = 0; i < 2 * HISTORY_KIND_MAX; i++) {
                add(n, "db");
                n->wall++;
                move_clock(n, 0);
        }
        add(n, NULL);
        assert_true(service_history_is_pending(n->services));
        service_history_visit_unwritten(n->services, collect, &f);
        assert_int_equal(f.n_of_service, 1 + HISTORY_KIND_MAX);
        assert_int_equal(f.n_of_cluster, 1);
        assert_int_equal(f.first_wall, wall);
}

static void idle_witness_wakes_to_write_an_event_again(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].failover.members[0] = 3;
        as_standby(n)->loses_writes = true;
        add(n, NULL);
        assert_int_equal(instant_until(service_deadline(n->services), n->now), 2 * USEC_PER_SEC);
}

static void damaged_event_is_refused(void **state)
{
        char values[][16] = { "n1  2 text", "n1 x 2 text", "n1 1 x text" };
        struct history_event event;

        (void)state;
        for (size_t i = 0; i < LENGTH(values); i++)
                assert_false(history_event_parse(values[i], &event));
}

static void details_that_do_not_fit_are_left_out_whole(void **state)
{
        char details[HISTORY_DETAILS_SIZE + 1] = "", *value;

        (void)state;
        memset(details, 'x', HISTORY_DETAILS_SIZE);
        value = history_event_print(
                &(struct history_event){ .node = "n1", .text = "", .details = details });
        assert_null(strchr(value, '\n'));
        free(value);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(process_that_ends_can_save_what_waits),
                cmocka_unit_test(idle_witness_wakes_to_write_an_event_again),
                cmocka_unit_test(damaged_event_is_refused),
                cmocka_unit_test(details_that_do_not_fit_are_left_out_whole),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
