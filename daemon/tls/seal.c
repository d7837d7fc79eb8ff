/* A one-way function for members that have only a small secret in common. */
#include <assert.h>
#include <openssl/sha.h>

#include "daemon/tls/tls.h"
#include "election/base/cleanup.h"

uint64_t tls_seal(uint64_t secret, uint64_t challenge)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        uint8_t digest[SHA256_DIGEST_LENGTH];
        const uint8_t *done;
        struct reader r;

        buffer_put_u64(&b, secret);
        buffer_put_u64(&b, challenge);
        done = SHA256(b.bytes, b.n, digest);
        assert(done); /* fails only without memory */
        r = reader_of(digest, sizeof(digest));
        return reader_get_u64(&r);
}
