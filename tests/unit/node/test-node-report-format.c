/* A report as bytes: all that the others need arrives, and what is damaged or unknown misleads nobody. */
#include <string.h>

#include "election/service/service.h"
#include "tests/lib/failover-rig.h"

enum { TAG_SITE = 1, TAG_COLOR = 3, TAG_ELASTIC = 5, TAG_YIELDED = 9, TAG_PROOF = 16 };
enum { TAG_SUSPENDED = 24, TAG_KEPT = 31, TAG_CAN_FOLLOW = 32, TAG_CAN_LEAVE = 48 };
enum { TAG_FINDING = 87, TAG_TRIGGER = 96, TAG_CRASHED = 98, TAG_REACH = 111, TAG_UPGRADE = 134 };

/* Frees @b. */
static bool decode(struct buffer b, struct failover_report *ret)
{
        struct reader r = reader_of(b.bytes, b.n);

        service_report_get(&r, ret);
        buffer_done(&b);
        return reader_done(&r);
}

static struct buffer encode(struct failover_report report)
{
        struct buffer b = { 0 };

        service_report_put(&b, &report);
        return b;
}

/* A report with one more extension, and a site behind that to show that the reader has kept its place. */
static bool decode_with(uint8_t tag, const void *bytes, size_t n, struct failover_report *ret)
{
        struct buffer b = encode((struct failover_report){ .wall = 1 });

        buffer_put_u8(&b, tag);
        buffer_put_blob(&b, bytes, n);
        buffer_put_u8(&b, TAG_SITE);
        buffer_put_string(&b, "west");
        return decode(b, ret) && strcmp(ret->site, "west") == 0;
}

static struct failover_report with_number(uint8_t tag, uint8_t number)
{
        struct failover_report r;

        assert_true(decode_with(tag, (uint8_t[8]){ number }, 8, &r));
        return r;
}

static void what_others_decide_by_or_tell_about_loss_arrives(void **state)
{
        struct failover_report sent = {
                .state = FAILOVER_SUSPENDED,
                .wall = 1,
                .sync_id = 2,
                .followed = 3,
                .vips_digest = 4,
                .option_digests = { { 7, UINT32_MAX, 9 } },
                .escape = "synchronous_commit is off for a role",
                .departure = { TRIGGER_DATABASE, true, "it crashed" },
                .reach = { .is_tested = true },
                .upgrade = { .joined = 6, .left = 5 },
        };
        struct failover_report back;

        (void)state;
        for (unsigned is_on_trial = 0; is_on_trial <= 1; is_on_trial++) {
                sent.reach.is_on_trial = is_on_trial;
                assert_true(decode(encode(sent), &back));
                assert_int_equal(back.reach.is_on_trial, is_on_trial);
        }
        assert_int_equal(back.state, sent.state);
        assert_int_equal(back.wall, sent.wall);
        assert_int_equal(back.sync_id, sent.sync_id);
        assert_int_equal(back.followed, sent.followed);
        assert_int_equal(back.vips_digest, sent.vips_digest);
        assert_memory_equal(&back.option_digests, &sent.option_digests,
                            sizeof(sent.option_digests));
        assert_string_equal(back.escape, sent.escape);
        assert_true(back.departure.crashed);
        assert_string_equal(back.departure.detail, sent.departure.detail);
        assert_memory_equal(&back.upgrade, &sent.upgrade, sizeof(sent.upgrade));
}

static void report_with_an_impossible_state_is_refused(void **state)
{
        struct failover_report r;

        (void)state;
        for (size_t at = 0; at < 3; at++) { /* of the node, of its database, and the role */
                struct buffer b = encode(standby(2, 5000));

                b.bytes[at] = 99;
                assert_false(decode(b, &r));
        }
        assert_false(decode(encode((struct failover_report){ .elastic.state = 99 }), &r));
        r = (struct failover_report){ .reach = { .is_tested = true,
                                                 .returns_to = MEMBERS_MAX + 1 } };
        assert_false(decode(encode(r), &r));
}

static void extension_of_the_wrong_length_spoils_the_report(void **state)
{
        static const uint8_t tags[] = { TAG_ELASTIC, TAG_PROOF, TAG_FINDING, TAG_REACH,
                                        TAG_UPGRADE };
        struct failover_report r;

        (void)state;
        for (size_t i = 0; i < sizeof(tags); i++)
                assert_false(decode_with(tags[i], "\1", 1, &r));
        /* A number, and then what looks like an empty extension. */
        assert_false(decode_with(TAG_KEPT, (uint8_t[13]){ 0 }, 13, &r));
}

static void what_a_later_version_adds_is_skipped_or_counts_as_unknown(void **state)
{
        struct failover_report r;

        (void)state;
        assert_true(decode_with(250, "new", 3, &r));
        assert_true(decode_with(0, "new", 3, &r));
        assert_true(decode_with(TAG_PROOF, (uint8_t[23]){ PROOF_KINDS, PROOF_FAILED }, 23, &r));
        assert_int_equal(r.yielded, FAILOVER_CAUSE_NONE);
        assert_int_equal(with_number(TAG_COLOR, 99).checks.color, FAILOVER_UNDECIDED);
        assert_int_equal(with_number(TAG_YIELDED, 99).yielded, FAILOVER_CAUSE_NONE);
        assert_int_equal(with_number(TAG_TRIGGER, 99).departure.trigger, TRIGGER_UNKNOWN);
}

static void flag_that_is_sent_as_zero_is_not_set(void **state)
{
        (void)state;
        assert_int_equal(with_number(TAG_SUSPENDED, 0).state, FAILOVER_STANDBY);
        assert_false(with_number(TAG_KEPT, 0).is_kept);
        assert_false(with_number(TAG_CAN_FOLLOW, 0).can_follow);
        assert_false(with_number(TAG_CAN_LEAVE, 0).can_leave);
        assert_false(with_number(TAG_CRASHED, 0).departure.crashed);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(what_others_decide_by_or_tell_about_loss_arrives),
                cmocka_unit_test(report_with_an_impossible_state_is_refused),
                cmocka_unit_test(extension_of_the_wrong_length_spoils_the_report),
                cmocka_unit_test(what_a_later_version_adds_is_skipped_or_counts_as_unknown),
                cmocka_unit_test(flag_that_is_sent_as_zero_is_not_set),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
