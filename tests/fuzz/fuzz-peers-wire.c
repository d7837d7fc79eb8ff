/* Any bytes as a member's greeting: what parses is printable, and codes back. For libFuzzer. */
#include <stdlib.h>
#include <string.h>

#include "daemon/peers/wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

static void require(bool truth)
{
        if (!truth)
                abort();
}

/*
 * Two fields carry other things, and the parser skips what it does not know of them, so that later versions can
 * add more: the milestones of a refusal of the unlisted, and the reason of what is no refusal.
 */
static bool may_have_skipped(const struct peers_greeting *greeting)
{
        return greeting->is_unlisted || (!greeting->is_refusal && greeting->reason[0] == '\0');
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        struct peers_greeting greeting = { 0 }, again = { 0 };
        struct buffer b = { 0 }, second = { 0 };
        uint32_t version;

        if (peers_greeting_parse(bytes, n, &greeting, &version) < 0)
                return 0;
        for (const char *c = greeting.reason; *c; c++)
                require(*c >= ' ' && *c <= '~');
        peers_greeting_put(&b, &greeting);
        require(b.n == n || may_have_skipped(&greeting));
        require(peers_greeting_parse(b.bytes, b.n, &again, &version) == 0);
        require(again.cluster_id == greeting.cluster_id && again.from == greeting.from);
        require(strcmp(again.reason, greeting.reason) == 0);
        require(again.standing.index == greeting.standing.index);
        require(again.standing.term == greeting.standing.term && again.seal == greeting.seal);
        require(again.boot == greeting.boot && again.takes_bulk == greeting.takes_bulk);
        peers_greeting_put(&second, &again);
        require(second.n == b.n && memcmp(second.bytes, b.bytes, b.n) == 0);
        buffer_done(&second);
        buffer_done(&b);
        return 0;
}
