/*
 * Any bytes as sealed and open datagrams and streams, whole and bit by bit: nothing is read beyond
 * them, and a stream that was refused or whole stays so. For libFuzzer.
 */
#include <stdint.h>
#include <stdlib.h>

#include "daemon/gossip/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

static int read_stream(const struct envelope *e, struct raw bytes, size_t step)
{
        struct envelope_stream state = { 0 };
        const char *refusal;
        int r = 0;

        for (size_t n = step; r == 0 && n < bytes.n + step; n += step) {
                struct buffer text = { 0 };

                r = envelope_open_stream(e, &state,
                                         (struct raw){ bytes.bytes, n < bytes.n ? n : bytes.n },
                                         true, &text, &refusal);
                buffer_done(&text);
        }
        return r;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        struct raw all = { bytes + 1, n - 1 };
        struct envelope e = { .keys = { .keys = { { .n = 16 } } } };
        struct buffer text = { 0 };

        if (n < 2)
                return 0;
        e.keys.n = bytes[0] & 1;
        for (uint8_t i = 0; i < 16; i++)
                e.keys.keys[0].bytes[i] = i;
        if (bytes[0] & 2)
                e.label = (struct raw){ (const uint8_t *)"pool", 4 };
        (void)envelope_open_datagram(&e, all, &text); /* any answer is good */
        buffer_done(&text);
        /* Whole or refused at once, or piece by piece: the same, but for what is refused for its size. */
        if (read_stream(&e, all, all.n) == 1 && read_stream(&e, all, 1 + all.n / 7) != 1)
                abort();
        return 0;
}
