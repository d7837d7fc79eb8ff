/* Seals, keyrings and labels: who may read what, and what is left of it when it was changed. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "daemon/gossip/internal.h"

static struct raw text(const char *s)
{
        return (struct raw){ (const uint8_t *)s, strlen(s) };
}

static struct raw all(const struct buffer *b)
{
        return (struct raw){ b->bytes, b->n };
}

static struct seal_keyring ring(unsigned first, unsigned n)
{
        struct seal_keyring keys = { .n = n };

        for (unsigned i = 0; i < n; i++) {
                keys.keys[i].n = 16;
                memset(keys.keys[i].bytes, (int)(first + i), 16);
        }
        return keys;
}

static void keys_are_read_as_they_are_printed(void **state)
{
        static const struct {
                const char *text;
                size_t n;
        } keys[] = {
                { "AAECAwQFBgcICQoLDA0ODw==", 16 },
                { "AAECAwQFBgcICQoLDA0ODwABAgMEBQYH", 24 },
                { "qQVH9AcTWWKB5O+W/WDkEofCQqNpCdC3WA7WI5lepnI=", 32 },
        };
        static const char *const bad[] = { "", "AAEC", "AAECAwQFBgcICQoLDA0ODw",
                                           "not base64 at all!!!!!!!" };
        char printed[SEAL_KEY_TEXT_SIZE];
        struct seal_key key;

        (void)state;
        for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
                assert_true(seal_key_parse(text(keys[i].text), &key));
                assert_int_equal(key.n, keys[i].n);
                seal_key_print(&key, printed);
                assert_string_equal(printed, keys[i].text);
        }
        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
                assert_false(seal_key_parse(text(bad[i]), &key));
}

static void any_key_of_the_ring_opens(void **state)
{
        struct seal_keyring old = ring(1, 1), both = ring(0, 2), other = ring(7, 2);
        struct buffer sealed = { 0 }, opened = { 0 };

        (void)state;
        assert_int_equal(seal_put(&old, text("said"), text(""), &sealed), 0);
        assert_int_equal(sealed.n, 4 + SEAL_BYTES);
        assert_int_equal(seal_open(&both, all(&sealed), text(""), &opened), 0);
        assert_memory_equal(opened.bytes, "said", 4);
        assert_int_equal(seal_open(&other, all(&sealed), text(""), &opened), -EBADMSG);
        assert_int_equal(opened.n, 4); /* nothing was added */
        buffer_done(&sealed);
        buffer_done(&opened);
}

static void each_changed_byte_is_noticed(void **state)
{
        struct seal_keyring keys = ring(1, 1);
        struct buffer sealed = { 0 }, opened = { 0 };

        (void)state;
        assert_int_equal(seal_put(&keys, text("said"), text("label"), &sealed), 0);
        for (size_t i = 0; i < sealed.n; i++) {
                sealed.bytes[i] ^= 1;
                assert_int_equal(seal_open(&keys, all(&sealed), text("label"), &opened), -EBADMSG);
                sealed.bytes[i] ^= 1;
        }
        assert_int_equal(seal_open(&keys, all(&sealed), text("lable"), &opened), -EBADMSG);
        for (size_t n = 0; n < sealed.n; n++)
                assert_int_equal(
                        seal_open(&keys, (struct raw){ sealed.bytes, n }, text("label"), &opened),
                        -EBADMSG);
        buffer_done(&sealed);
        buffer_done(&opened);
}

static void keys_are_changed_in_order(void **state)
{
        struct seal_keyring keys = ring(1, 1), none = { 0 };
        struct seal_key new = ring(2, 1).keys[0], first = keys.keys[0];
        struct raw new_key = { new.bytes, new.n }, first_key = { first.bytes, first.n };

        (void)state;
        assert_non_null(seal_order(&none, GOSSIP_KEY_INSTALL, new_key));
        assert_non_null(seal_order(&keys, GOSSIP_KEY_USE, new_key)); /* it is not there yet */
        assert_null(seal_order(&keys, GOSSIP_KEY_INSTALL, new_key));
        assert_non_null(seal_order(&keys, GOSSIP_KEY_REMOVE, first_key)); /* it seals */
        assert_null(seal_order(&keys, GOSSIP_KEY_USE, new_key));
        assert_null(seal_order(&keys, GOSSIP_KEY_REMOVE, first_key));
        assert_int_equal(keys.n, 1);
        assert_memory_equal(keys.keys[0].bytes, new.bytes, 16);
}

static void a_keyring_outlives_the_process(void **state)
{
        struct seal_keyring keys = ring(1, 3), again;
        char dir[] = "/tmp/test-seal-XXXXXX", path[64];
        struct stat st;
        FILE *file;

        (void)state;
        assert_non_null(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/keyring", dir);
        assert_int_equal(seal_read_file(path, &again), -ENOENT);
        assert_int_equal(seal_write_file(path, &keys), 0);
        assert_int_equal(stat(path, &st), 0);
        assert_int_equal(st.st_mode & 0777, 0600);
        assert_int_equal(seal_read_file(path, &again), 0);
        assert_int_equal(again.n, 3);
        assert_memory_equal(&again.keys[2], &keys.keys[2], sizeof(keys.keys[2]));
        file = fopen(path, "w");
        assert_non_null(file);
        fputs("[ \"AAEC\" ]", file);
        assert_int_equal(fclose(file), 0);
        assert_int_equal(seal_read_file(path, &again), -EINVAL);
        file = fopen(path, "w"); /* as Notepad saves it */
        assert_non_null(file);
        fputs("\xef\xbb\xbf[\r\n \"AAECAwQFBgcICQoLDA0ODw==\"\r\n]\r\n", file);
        assert_int_equal(fclose(file), 0);
        assert_int_equal(seal_read_file(path, &again), 0);
        assert_int_equal(again.n, 1);
        assert_int_equal(again.keys[0].bytes[15], 15);
        assert_int_equal(remove(path), 0);
        assert_int_equal(remove(dir), 0);
}

static void datagrams_of_other_pools_are_not_ours(void **state)
{
        struct envelope open = { 0 }, labelled = { .label = text("one") },
                        other = { .label = text("two") };
        struct envelope sealed = { .keys = ring(1, 1), .label = text("one") };
        const struct envelope *const envelopes[] = { &open, &labelled, &other, &sealed };

        (void)state;
        for (size_t i = 0; i < 4; i++) {
                struct buffer datagram = { 0 };

                assert_int_equal(envelope_put_datagram(envelopes[i], text("said"), &datagram), 0);
                assert_int_equal(datagram.n, 4 + envelope_bytes(envelopes[i]));
                for (size_t k = 0; k < 4; k++) {
                        struct buffer opened = { 0 };
                        int r = envelope_open_datagram(envelopes[k], all(&datagram), &opened);

                        /* Sealed bytes look like any others to who has no key; the core drops them. */
                        if (i == k)
                                assert_memory_equal(opened.bytes, "said", 4);
                        else if (!(i == 3 && k == 1))
                                assert_int_equal(r, -EBADMSG);
                        buffer_done(&opened);
                }
                buffer_done(&datagram);
        }
}

/* What comes bit by bit is read when it is whole; what is sealed otherwise is refused with a word. */
static void streams_are_opened_when_they_are_whole(void **state)
{
        struct envelope sealed = { .keys = ring(1, 1), .label = text("pool") }, open = { 0 };
        struct envelope_stream half = { 0 }, refused = { 0 };
        struct buffer stream = { 0 }, opened = { 0 }, plain = { 0 };
        const char *refusal;

        (void)state;
        assert_int_equal(envelope_put_stream(&sealed, text("a long question"), true, &stream), 0);
        for (size_t n = 0; n < stream.n; n++)
                assert_int_equal(envelope_open_stream(&sealed, &half,
                                                      (struct raw){ stream.bytes, n }, true,
                                                      &opened, &refusal),
                                 0);
        assert_int_equal(
                envelope_open_stream(&sealed, &half, all(&stream), true, &opened, &refusal), 1);
        assert_memory_equal(opened.bytes, "a long question", 15);
        gossip_put_error(&plain, "no");
        sealed.label = text("");
        assert_int_equal(
                envelope_open_stream(&sealed, &refused, all(&plain), true, &opened, &refusal),
                -EBADMSG);
        assert_non_null(refusal);
        assert_int_equal(envelope_open_stream(&open, &(struct envelope_stream){ 0 }, all(&plain),
                                              true, &opened, &refusal),
                         1);
        buffer_done(&stream);
        buffer_done(&opened);
        buffer_done(&plain);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(keys_are_read_as_they_are_printed),
                cmocka_unit_test(any_key_of_the_ring_opens),
                cmocka_unit_test(each_changed_byte_is_noticed),
                cmocka_unit_test(keys_are_changed_in_order),
                cmocka_unit_test(a_keyring_outlives_the_process),
                cmocka_unit_test(datagrams_of_other_pools_are_not_ours),
                cmocka_unit_test(streams_are_opened_when_they_are_whole),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
