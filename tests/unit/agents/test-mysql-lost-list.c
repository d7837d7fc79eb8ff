/* Evidence that a crash has cut off, or that is damaged, is counted as far as it has commits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "actions/mysql/jobs/rejoin/rejoin.h"

#define EVENT "#240501  9:00:00 server id 1  end_log_pos 386 CRC32 0x1b2c3d4e \t"
#define BEGIN(n) EVENT "GTID 0-1-" #n " trans\nSTART TRANSACTION\n/*!*/;\n"
#define ROW "### INSERT INTO `a`.`t`\n### SET\n###   @1=1\n"
#define COMMIT "COMMIT/*!*/;\n"
#define PROCEDURE EVENT "GTID 0-1-9 ddl\nCREATE PROCEDURE p()\nBEGIN\nSELECT 1;\nEND\n/*!*/;\n"

static uint64_t count(const char *text)
{
        struct loss loss = { .pending = json_object(), .tables = json_object() };
        char *copy = strdup(text);
        FILE *f = fmemopen(copy, strlen(copy), "r");
        uint64_t n_seen = lost_list_read(f, &loss);

        assert_true(loss.n_transactions <= n_seen);
        assert_int_equal(fclose(f), 0);
        free(copy);
        loss_done(&loss);
        return loss.n_transactions;
}

static void only_whole_transactions_of_users_count(void **state)
{
        (void)state;
        assert_int_equal(count(BEGIN(1) ROW COMMIT PROCEDURE), 2);
        assert_int_equal(count(BEGIN(1) ROW COMMIT BEGIN(2) ROW), 1);
        assert_int_equal(count(BEGIN(1) ROW COMMIT BEGIN(2)), 1);
        assert_int_equal(count(BEGIN(1) "### UPDATE `failoverd`.`t`\n" COMMIT), 0);
}

static void wrong_byte_costs_one_transaction_at_most(void **state)
{
        unsigned seed = 1;

        (void)state;
        for (unsigned i = 0; i < 5000; i++) {
                char text[] = BEGIN(1) ROW COMMIT BEGIN(2) ROW ROW COMMIT PROCEDURE;
                size_t at = (size_t)rand_r(&seed) % strlen(text);

                text[at] = (char)(1 + rand_r(&seed) % 255);
                assert_in_range(count(text), 2, 3);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_whole_transactions_of_users_count),
                cmocka_unit_test(wrong_byte_costs_one_transaction_at_most),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
