/* Whose a user's slot is: the tags, the ledger, and the rules. The master is "m", and the standby is "s". */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "actions/postgres/jobs/slots/slots.h"

enum { NEW_ID = 0xee };

/* A server with at most one slot, which is called x. */
struct side {
        const char
                *tag; /* "ROLE x NODE ID TURN READER LIMIT 0"; "": none; NULL: there is no slot */
        const char *ledger; /* NULL: only that tag */
        uint64_t restart; /* 0: 0x10 */
        uint64_t reader; /* 0: it is not being read */
        bool keeps_no_wal;
};

struct example {
        const char *what;
        struct side master, standby;
        enum slot_fate fate;
        const char *tag; /* how it begins afterwards */
};

#define OF_MASTER "original x * a 1 7 0 0\n"
#define COPY "copy x * a 1 7 10 0\n"
#define OWN "original x s a 2 7 0 0\n"
#define HEIR_OF_OWN "heir x s a 2 7 10 0\n"
#define OTHER "original x * b 1 0 0 0\n"

/* clang-format off */
static const struct example on_standby[] = {
        { "a copy follows",             { .tag = OF_MASTER }, { .tag = COPY }, SLOT_FOLLOWS, "copy" },
        { "a copy ends with its model", { 0 }, { .tag = COPY }, SLOT_GOES, "copy" },
        { "an offer is a copy",         { .tag = OF_MASTER, .ledger = OF_MASTER "offered x s 0 0 0 0 0\n" },
                                        { .tag = "", .keeps_no_wal = true }, SLOT_FOLLOWS, "copy x * a" },
        { "so is one of version 1.1",   { .tag = "" }, { .tag = "", .keeps_no_wal = true }, SLOT_FOLLOWS, "copy x * 1" },
        { "so is one of a cut-off job", { .tag = OF_MASTER }, { .tag = "", .ledger = "offered x s 0 0 0 1 0\n" },
                                        SLOT_FOLLOWS, "copy x * a" },
        { "a user has replaced a copy", { .tag = OF_MASTER, .ledger = OF_MASTER "offered x s 0 0 0 0 0\n" },
                                        { .tag = "" }, SLOT_STAYS, "original x s ee" },
        { "a name alone is no link",    { .tag = OF_MASTER }, { .tag = "", .keeps_no_wal = true }, SLOT_STAYS, "original x s ee" },
        { "the reader has come",        { .tag = OF_MASTER }, { .tag = COPY, .reader = 7 }, SLOT_STAYS, "original x s a 2" },
        { "another reader has come",    { .tag = OF_MASTER }, { .tag = COPY, .reader = 8 }, SLOT_STAYS, "original x s ee" },
        { "two read at once",           { .tag = OF_MASTER, .reader = 7 }, { .tag = COPY, .reader = 7 }, SLOT_STAYS, "original x s ee" },
        { "a reader came and went",     { 0 }, { .tag = COPY, .restart = 0x11 }, SLOT_STAYS, "original x s" },
        { "its reader is absent",       { .tag = HEIR_OF_OWN }, { .tag = OWN }, SLOT_STAYS, OWN },
        { "its reader has moved on",    { .tag = "original x * a 3 7 0 0" }, { .tag = OWN }, SLOT_FOLLOWS, "" },
        { "another has taken its heir", { .tag = "original x * a 3 8 0 0" }, { .tag = OWN }, SLOT_STAYS, "original x s ee" },
        { "its heir was dropped",       { .ledger = HEIR_OF_OWN }, { .tag = OWN }, SLOT_STAYS, OWN },
        { "moved on, and dropped",      { .ledger = "original x * a 3 7 0 0" }, { .tag = OWN }, SLOT_GOES, "" },
        { "a former master's follows",  { .tag = "heir x * a 1 7 10 0" }, { .tag = OF_MASTER }, SLOT_FOLLOWS, "" },
        { "unless only it has the WAL", { .tag = "heir x * a 1 7 0 0", .keeps_no_wal = true }, { .tag = OF_MASTER }, SLOT_STAYS, "" },
        { "dropped while it was away",  { .ledger = COPY }, { .tag = OF_MASTER }, SLOT_GOES, "" },
        { "but not under a reader",     { .ledger = COPY }, { .tag = OF_MASTER, .reader = 7 }, SLOT_STAYS, "original x s a" },
        { "dropped and made again",     { .tag = OTHER, .ledger = OTHER COPY }, { .tag = OF_MASTER }, SLOT_FOLLOWS, "" },
        { "the master never had it",    { 0 }, { .tag = OF_MASTER }, SLOT_STAYS, OF_MASTER },
        { "and has a namesake",         { .tag = OTHER }, { .tag = OF_MASTER }, SLOT_STAYS, OF_MASTER },
        { "which the reader uses",      { .tag = OTHER, .reader = 7 }, { .tag = OF_MASTER }, SLOT_FOLLOWS, "" },
        { "version 1.1 has copied it",  { .tag = "heir x * 1 0 0 10 0" }, { .tag = OF_MASTER }, SLOT_FOLLOWS, "" },
        { "and that copy was dropped",  { .ledger = "heir x * 1 0 0 0 0" }, { .tag = OF_MASTER }, SLOT_GOES, "" },
        { "long before this was made",  { .ledger = "dropped x * 1 0 0 0 0" },
                                        { .tag = OF_MASTER, .ledger = OF_MASTER "dropped x * 1 0 0 0 0" }, SLOT_STAYS, "" },
        { "dropped on a 1.1 master",    { 0 }, { .tag = OF_MASTER, .ledger = OF_MASTER "offered x m 0 0 0 0 0\n" }, SLOT_GOES, "" },
};

static const struct example on_master[] = {
        { "a new slot is the master's", { .tag = "" }, { 0 }, SLOT_STAYS, "original x * ee" },
        { "a copy was dropped",         { .tag = OF_MASTER }, { .ledger = COPY }, SLOT_STAYS, OF_MASTER },
        { "the original was dropped",   { .tag = COPY }, { .ledger = OF_MASTER }, SLOT_GOES, "heir" },
        { "also for a copy by 1.1",     { .tag = "copy x * 1 0 0 10 0" }, { .ledger = OF_MASTER }, SLOT_GOES, "heir" },
        { "but its reader has come",    { .tag = COPY, .reader = 7 }, { .ledger = OF_MASTER }, SLOT_STAYS, "original x * a 2" },
        { "or came and went",           { .tag = COPY, .restart = 0x11 }, { .ledger = OF_MASTER }, SLOT_STAYS, "original x * a 2" },
        { "or it was made again",       { .tag = COPY }, { .tag = "copy x * b 1 0 10 0", .ledger = OF_MASTER }, SLOT_STAYS, "heir" },
        { "its reader is on a standby", { .tag = OF_MASTER }, { .tag = OWN }, SLOT_FOLLOWS, "heir x s a 2" },
        { "on one of version 1.1",      { .tag = COPY }, { .tag = "", .reader = 7 }, SLOT_FOLLOWS, "heir" },
        { "the owner has dropped it",   { .tag = HEIR_OF_OWN }, { .ledger = OWN }, SLOT_GOES, "" },
        { "somebody has moved an heir", { .tag = HEIR_OF_OWN, .restart = 0x11 }, { .tag = OWN }, SLOT_STAYS, "original x * ee" },
        { "both were read unseen",      { .tag = "original x * a 2 7 0 0" }, { .tag = OWN }, SLOT_STAYS, "original x * a 2" },
        { "and the reader is back",     { .tag = "original x * a 2 7 0 0", .reader = 7 }, { .tag = OWN }, SLOT_STAYS, "original x * a 3" },
        { "a standby has a namesake",   { .tag = OTHER }, { .tag = OWN, .reader = 7 }, SLOT_STAYS, OTHER },
};
/* clang-format on */

static void make(struct slots *s, const struct side *side, bool is_master)
{
        *s = (struct slots){ .node = { is_master ? 'm' : 's' } };
        if (side->tag) {
                struct slot *slot = slots_add(s, "x");

                assert_int_equal(slot_tag_parse(side->tag, &slot->tag), side->tag[0] != '\0');
                slot->restart = side->keeps_no_wal ? 0 : side->restart ? side->restart : 0x10;
                slot->reader = side->reader;
                slot->is_read = side->reader != 0;
        }
        slots_take_ledger(s, side->ledger ? side->ledger : side->tag ? side->tag : "", is_master);
}

static void check(const struct example *e, bool is_master)
{
        struct slots master, standby;
        struct slot_case c = { is_master ? &master : &standby, is_master ? &standby : &master,
                               .new_id = NEW_ID };
        struct buffer b = { 0 };
        enum slot_fate fate;

        make(&master, &e->master, true);
        make(&standby, &e->standby, false);
        c.slot = slots_find(c.ours, "x");
        if (is_master)
                slot_tag_on_master(c.slot, NEW_ID);
        fate = is_master ? slot_judge_on_master(&c) : slot_judge_on_standby(&c);
        slot_tag_put(&b, &c.slot->tag);
        buffer_put_u8(&b, '\0');
        if (fate != e->fate || strncmp((const char *)b.bytes, e->tag, strlen(e->tag)) != 0)
                fail_msg("%s: fate %d, tag %s", e->what, (int)fate, (const char *)b.bytes);
        buffer_done(&b);
        slots_done(&master);
        slots_done(&standby);
}

static void standby_follows_only_what_is_not_its_own(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(on_standby) / sizeof(on_standby[0]); i++)
                check(&on_standby[i], false);
}

static void master_yields_only_to_the_owner(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(on_master) / sizeof(on_master[0]); i++)
                check(&on_master[i], true);
}

static void damaged_line_is_no_tag(void **state)
{
        static const char *const lines[] = { "",
                                             "copy x",
                                             "copy x * a 1 7 10\n0",
                                             "copy x'; * a 1 7 10 0",
                                             "copy ../x * a 1 7 10 0",
                                             "later x * a 1 7 10 0" };
        struct slot_tag tag;

        (void)state;
        for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
                assert_false(slot_tag_parse(lines[i], &tag));
        assert_true(slot_tag_parse("copy x * a 1 7 10 0 more", &tag));
}

static void ledger_forgets_the_oldest_drops(void **state)
{
        struct buffer b = { 0 };
        struct slots s = { 0 };
        struct slot_tag tag;

        (void)state;
        assert_true(slot_tag_parse(OF_MASTER, &tag));
        for (tag.id = 1000; tag.id > 0; tag.id--)
                slot_tag_put(&b, &tag);
        for (int round = 0; round < 2; round++) {
                buffer_put_u8(&b, '\0');
                slots_done(&s);
                s = (struct slots){ 0 };
                slots_take_ledger(&s, (const char *)b.bytes, true);
                b.n = 0;
                slots_put_ledger(&b, &s);
        }
        assert_null(slots_find_drop(&s, &(struct slot_tag){ .name = "x", .id = 1 }));
        assert_non_null(slots_find_drop(&s, &(struct slot_tag){ .name = "x", .id = 1000 }));
        buffer_done(&b);
        slots_done(&s);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(standby_follows_only_what_is_not_its_own),
                cmocka_unit_test(master_yields_only_to_the_owner),
                cmocka_unit_test(damaged_line_is_no_tag),
                cmocka_unit_test(ledger_forgets_the_oldest_drops),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
