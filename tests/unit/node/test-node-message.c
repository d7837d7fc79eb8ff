/* What a broken or hostile member sends is told and dropped: the node goes on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/random.h"
#include "tests/lib/node-rig.h"

/* One message of @type that is well formed, as far as it goes. */
static struct buffer message_of(uint8_t type)
{
        const struct failover_report report = { .state = FAILOVER_MASTER, .reason = "x" };
        struct buffer b = { 0 };

        buffer_put_u8(&b, type);
        switch (type) {
        case NODE_MESSAGE_PROPOSE:
                buffer_put_u64(&b, 5);
                buffer_put_blob(&b, "\1\1\2", 3);
                break;
        case NODE_MESSAGE_READ_INDEX:
                buffer_put_u64(&b, 5);
                buffer_put_u8(&b, 1);
                buffer_put_u64(&b, 9);
                break;
        case NODE_MESSAGE_ATTEST:
                buffer_put_u64(&b, 5);
                buffer_put_u32(&b, 1);
                buffer_put_u8(&b, STORE_LEASE_MASTER);
                buffer_put_string(&b, "service0");
                buffer_put_u64(&b, 5);
                buffer_put_u64(&b, 6);
                break;
        case NODE_MESSAGE_ATTESTED:
                buffer_put_u64(&b, 5);
                buffer_put_u64(&b, UINT64_MAX);
                buffer_put_u64(&b, UINT64_MAX);
                break;
        case NODE_MESSAGE_REPORT:
                buffer_put_string(&b, "service0");
                service_report_put(&b, &report);
                break;
        default:
                buffer_put_u64(&b, 5);
                break;
        }
        return b;
}

static void damaged_messages_stop_nobody(void **state)
{
        struct random random = { .state = 7 };
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        bench_master(&b, 1);
        for (unsigned i = 0; i < 4000; i++) {
                uint8_t type = (uint8_t)(NODE_MESSAGE_PROPOSE +
                                         random_below(&random, NODE_MESSAGES));
                struct buffer message = message_of(type);
                unsigned n_flips = (unsigned)random_below(&random, 4);

                for (unsigned k = 0; k < n_flips; k++)
                        message.bytes[1 + random_below(&random, message.n - 1)] =
                                (uint8_t)random_next(&random);
                bench_message(&b, (node_id)(1 + random_below(&random, 3)),
                              (node_id)(1 + random_below(&random, 3)), message.bytes,
                              random_below(&random, 4) ? message.n
                                                       : random_below(&random, message.n + 1));
                buffer_done(&message);
                if (i % 100 == 0)
                        bench_wait(&b, BENCH_HEARTBEAT / 10);
        }
        bench_wait(&b, 2 * BENCH_TTL);
        assert_true(bench_view(&b, 1).state == FAILOVER_MASTER ||
                    bench_view(&b, 2).state == FAILOVER_MASTER);
        bench_done(&b);
}

static void proposal_without_a_command_is_refused(void **state)
{
        struct bench b;
        struct buffer message = { 0 };
        uint64_t last;

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        bench_lead(&b, 1);
        bench_forget(&b);
        last = raft_index_last(node_raft(b.machines[1].node));
        buffer_put_u8(&message, NODE_MESSAGE_PROPOSE);
        buffer_put_u64(&message, 5);
        buffer_put_blob(&message, NULL, 0);
        bench_message(&b, 2, 1, message.bytes, message.n);
        assert_int_equal(bench_count_notes(&b, 1, NODE_NOTE_BAD_MESSAGE), 1);
        assert_int_equal(raft_index_last(node_raft(b.machines[1].node)), last);
        buffer_done(&message);
        bench_done(&b);
}

static void messages_of_strangers_are_not_read(void **state)
{
        struct bench b;
        struct buffer message = message_of(NODE_MESSAGE_READ);

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        bench_lead(&b, 1);
        bench_forget(&b);
        bench_message(&b, 4, 1, message.bytes, message.n);
        bench_message(&b, 1, 1, message.bytes, message.n);
        bench_message(&b, NODE_NOBODY, 1, message.bytes, message.n);
        assert_int_equal(b.n_seen, 0);
        buffer_done(&message);
        bench_done(&b);
}

static void expect_to_survive(const struct failover_report *report)
{
        struct failover_report back;
        struct buffer b = { 0 }, again = { 0 };
        struct reader r;

        service_report_put(&b, report);
        r = reader_of(b.bytes, b.n);
        service_report_get(&r, &back);
        assert_true(reader_done(&r));
        assert_true(back.known && back.closed && back.healthy && !back.writable);
        assert_string_equal(back.reason, report->reason);
        service_report_put(&again, &back);
        assert_int_equal(again.n, b.n);
        assert_memory_equal(again.bytes, b.bytes, b.n);
        buffer_done(&again);
        buffer_done(&b);
}

static void report_survives_the_wire(void **state)
{
        struct failover_report report = {
                .known = true,
                .state = FAILOVER_SWITCHING,
                .database = FAILOVER_DATABASE_STOPPING,
                .role = FAILOVER_ROLE_PRIMARY,
                .healthy = true,
                .streaming = true,
                .closed = true,
                .round = 3,
                .epoch = UINT64_MAX,
                .position = { .system_id = 1, .timeline = 2, .lsn = 3 },
                .upstream = 2,
                .priority = 9,
                .reason = "the disk is full",
        };
        char error[GTID_ERROR_SIZE];

        (void)state;
        expect_to_survive(&report);
        report.vips_digest = UINT64_MAX;
        expect_to_survive(&report);
        report.vips_digest = 0;
        assert_int_equal(gtid_parse("0-1-3,0-2-5", &report.position.gtids, error), 0);
        expect_to_survive(&report);
}

static void each_fact_with_a_tag_survives_the_wire_and_no_other_changes(void **state)
{
        (void)state;
        for (const struct fact *f = fact_table; f->key; f++) {
                struct failover_report sent = { 0 }, back;
                struct buffer b = { 0 };
                struct reader r;

                if (f->tag == 0)
                        continue;
                if (f->type == FACT_TEXT)
                        fact_set_text(f, &sent.facts, "shared_buffers");
                else
                        fact_set_number(f, &sent.facts, UINT64_MAX);
                service_report_put(&b, &sent);
                r = reader_of(b.bytes, b.n);
                service_report_get(&r, &back);
                assert_false(r.failed);
                for (const struct fact *other = fact_table; other->key; other++)
                        assert_int_equal(fact_is_set(other, &back.facts), other == f);
                if (f->type == FACT_TEXT)
                        assert_string_equal(fact_text(f, &back.facts), fact_text(f, &sent.facts));
                else
                        assert_true(fact_number(f, &back.facts) == fact_number(f, &sent.facts));
                buffer_done(&b);
        }
}

static void findings_survive_the_wire_and_a_full_list_says_so(void **state)
{
        struct failover_report sent = { 0 }, back;
        struct buffer b = { 0 };
        struct reader r;

        (void)state;
        findings_add(&sent.facts.findings, NULL, false, "without a code");
        for (int i = 0; i < 4 * FINDINGS_MAX; i++) /* each text twice */
                findings_add(&sent.facts.findings, "disk", i == 0,
                             (char[]){ (char)('a' + i / 2), 0 });
        service_report_put(&b, &sent);
        r = reader_of(b.bytes, b.n);
        service_report_get(&r, &back);
        assert_false(r.failed);
        assert_memory_equal(&back.facts.findings, &sent.facts.findings,
                            sizeof(sent.facts.findings));
        assert_string_equal(back.facts.findings.list[1].text, "b");
        assert_string_equal(back.facts.findings.list[FINDINGS_MAX - 1].code, "more");
        buffer_done(&b);
}

static void facts_have_the_tags_that_earlier_members_know(void **state)
{
        static const uint8_t tail[] = {
                6, 8, 0, 0, 0, 2, 0, 0, 0, 0, 0,  0, 0, 12, 8, 0,
                0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 15, 1, 0, 0,  0, 'x',
        };
        const struct failover_report report = {
                .facts = { .failover_slots = 2, .delay = 5, .pending_restart = "x" }
        };
        struct buffer b = { 0 };

        (void)state;
        service_report_put(&b, &report);
        assert_memory_equal(b.bytes + b.n - sizeof(tail), tail, sizeof(tail));
        buffer_done(&b);
}

static void proofs_survive_the_wire(void **state)
{
        const struct proof sent = { PROOF_FAILED, COMMIT_WAIT_LOCK, 3, 15, "a backup", true, false };
        struct failover_report report = { .proofs[PROOF_COMMIT] = sent }, back;
        const struct proof *got = &back.proofs[PROOF_COMMIT];
        struct buffer b = { 0 };
        struct reader r;

        (void)state;
        /* As a later version might send them. */
        report.proofs[PROOF_SETTINGS].state = PROOF_STATES;
        report.proofs[PROOF_REPLAY] = (struct proof){ .state = PROOF_FAILED, .wait = COMMIT_WAITS };
        service_report_put(&b, &report);
        r = reader_of(b.bytes, b.n);
        service_report_get(&r, &back);
        assert_true(reader_done(&r));
        assert_true(got->state == sent.state && got->wait == sent.wait);
        assert_true(got->age == sent.age && got->ttl == sent.ttl);
        assert_string_equal(got->text, sent.text);
        assert_true(got->is_server_full && !back.proofs[PROOF_REPLAY].is_server_full);
        assert_int_equal(back.proofs[PROOF_SETTINGS].state, PROOF_NOT_OFFERED);
        assert_int_equal(back.proofs[PROOF_REPLAY].wait, COMMIT_WAIT_UNKNOWN);
        buffer_done(&b);
}

/* Members of earlier versions read what they know, and leave the rest. */
static void names_of_transactions_stand_behind_what_all_members_know(void **state)
{
        struct failover_report report = { 0 }, back;
        struct buffer without = { 0 }, with = { 0 };
        char error[GTID_ERROR_SIZE];
        struct reader r;

        (void)state;
        service_report_put(&without, &report);
        assert_int_equal(gtid_parse("0-1-3", &report.position.gtids, error), 0);
        service_report_put(&with, &report);
        assert_true(with.n > without.n);
        assert_memory_equal(with.bytes, without.bytes, without.n);
        with.bytes[with.n - 9] = 0x80; /* a number that does not end */
        r = reader_of(with.bytes, with.n);
        service_report_get(&r, &back);
        assert_true(r.failed);
        buffer_done(&without);
        buffer_done(&with);
}

static unsigned conditions_received(const struct failover_report *report, size_t n_dropped)
{
        struct failover_report back;
        struct buffer b = { 0 };
        struct reader r;

        service_report_put(&b, report);
        r = reader_of(b.bytes, b.n - n_dropped);
        service_report_get(&r, &back);
        assert_true(reader_done(&r));
        buffer_done(&b);
        return back.conditions;
}

static void conditions_do_not_depend_on_the_wording(void **state)
{
        const struct failover_report reworded = {
                .reason = "eth0 is down",
                .conditions = CONDITION_ADDRESS | CONDITION_BARRED,
        };
        const struct failover_report lookalike = { .reason = "address already in use" };

        (void)state;
        assert_int_equal(conditions_received(&reworded, 0), reworded.conditions);
        assert_int_equal(conditions_received(&lookalike, 0), 0);
}

/* The extension as earlier members send it: its tag, its length, the state, "stuck" and no reason. */
static void elastic_proofs_travel_and_may_be_missing(void **state)
{
        struct failover_report sent = {
                .elastic = { .state = FAILOVER_ELASTIC_UNKNOWN, .is_in_place = true, .obstacle = "refused" }
        }, back;
        struct buffer b = { 0 }, earlier = { 0 };
        struct reader r;

        (void)state;
        service_report_put(&b, &sent);
        r = reader_of(b.bytes, b.n);
        service_report_get(&r, &back);
        assert_true(reader_done(&r) && back.elastic.is_in_place && !back.elastic.is_proved);
        assert_string_equal(back.elastic.obstacle, "refused");

        buffer_clear(&b);
        service_report_put(&b, &(struct failover_report){ .site = "east" });
        buffer_put_u8(&earlier, FAILOVER_ELASTIC_HELD);
        buffer_put_u8(&earlier, 0);
        buffer_put_string(&earlier, "");
        buffer_put_u8(&b, 5);
        buffer_put_blob(&b, earlier.bytes, earlier.n);
        r = reader_of(b.bytes, b.n);
        service_report_get(&r, &back);
        assert_true(reader_done(&r) && back.elastic.state == FAILOVER_ELASTIC_HELD);
        assert_string_equal(back.elastic.obstacle, "");
        buffer_done(&b);
        buffer_done(&earlier);
}

static enum gate_state gate_received(enum gate_state sent)
{
        struct failover_report report = { .gate = sent }, back;
        struct buffer b = { 0 };
        struct reader r;

        service_report_put(&b, &report);
        r = reader_of(b.bytes, b.n);
        service_report_get(&r, &back);
        assert_true(reader_done(&r));
        buffer_done(&b);
        return back.gate;
}

static void state_of_the_gate_is_sent_and_a_later_one_is_unknown(void **state)
{
        (void)state;
        for (enum gate_state gate = 0; gate < GATE_STATES; gate++)
                assert_int_equal(gate_received(gate), gate);
        assert_int_equal(gate_received(GATE_STATES), GATE_UNKNOWN);
}

static void members_hear_of_a_refused_reload_and_of_disk_space(void **state)
{
        const struct node_faults *heard;
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        node_set_faults(b.machines[1].node, &(struct node_faults){ .has_refused_reload = true,
                                                                   .disk_size = 1000,
                                                                   .disk_free = 7 });
        bench_wait(&b, 2 * USEC_PER_SEC);
        heard = node_faults_of(b.machines[2].node, 1);
        assert_true(heard->has_refused_reload && !heard->lacks_address_tags);
        assert_true(heard->disk_size == 1000 && heard->disk_free == 7);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(members_hear_of_a_refused_reload_and_of_disk_space),
                cmocka_unit_test(damaged_messages_stop_nobody),
                cmocka_unit_test(proposal_without_a_command_is_refused),
                cmocka_unit_test(messages_of_strangers_are_not_read),
                cmocka_unit_test(report_survives_the_wire),
                cmocka_unit_test(state_of_the_gate_is_sent_and_a_later_one_is_unknown),
                cmocka_unit_test(each_fact_with_a_tag_survives_the_wire_and_no_other_changes),
                cmocka_unit_test(findings_survive_the_wire_and_a_full_list_says_so),
                cmocka_unit_test(facts_have_the_tags_that_earlier_members_know),
                cmocka_unit_test(proofs_survive_the_wire),
                cmocka_unit_test(conditions_do_not_depend_on_the_wording),
                cmocka_unit_test(elastic_proofs_travel_and_may_be_missing),
                cmocka_unit_test(names_of_transactions_stand_behind_what_all_members_know),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
