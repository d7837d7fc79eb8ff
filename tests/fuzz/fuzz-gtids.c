/*
 * Any bytes as two sets of GTIDs, coded or as text: what is taken for one is written and read again as the same, and the
 * arithmetic holds together. For libFuzzer.
 */
#include <stdlib.h>
#include <string.h>

#include "election/base/gtid.h"
#include "tests/fuzz/fuzz.h"

static bool is_same(const struct gtid_set *a, const struct gtid_set *b)
{
        return a->kind == b->kind && a->partial == b->partial && a->n == b->n &&
               memcmp(a->bytes, b->bytes, a->n) == 0;
}

static struct gtid_set read_text(const uint8_t *bytes, size_t n)
{
        char text[512] = "", error[GTID_ERROR_SIZE];
        struct gtid_set s = { 0 };

        memcpy(text, bytes, n < sizeof(text) ? n : sizeof(text) - 1);
        (void)gtid_parse(text, &s, error);
        return s;
}

static void look_at(const struct gtid_set *s)
{
        uint8_t coded[1 + GTID_SET_BYTES_MAX], few[64];
        char text[16 * GTID_TEXT_SIZE], error[GTID_ERROR_SIZE];
        struct gtid_set back;

        require(gtid_decode(coded, gtid_encode(s, coded, sizeof(coded)), &back) &&
                is_same(s, &back));
        require(gtid_decode(few, gtid_encode(s, few, sizeof(few)), &back));
        require(back.partial || gtid_count(&back) == gtid_count(s));
        require(gtid_subtract(s, s, &back) == 0 && back.n == 0);
        gtid_print(s, text, sizeof(text));
        require(gtid_parse(text, &back, error) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        size_t half = n / 2;
        struct gtid_set a, b, rest;

        if (!gtid_decode(bytes, half, &a))
                a = read_text(bytes, half);
        if (!gtid_decode(bytes + half, n - half, &b))
                b = read_text(bytes + half, n - half);
        look_at(&a);
        look_at(&b);
        (void)gtid_subtract(&a, &b, &rest);
        require(gtid_contains(&a, &b) == (!b.partial && gtid_subtract(&b, &a, NULL) == 0));
        return 0;
}
