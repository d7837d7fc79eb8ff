/*
 * A welcome waits in the directory of the engine, which serves it to the new machine. That user must neither read its
 * passwords nor choose what root will run there. So it is sealed with AES-GCM, by a key that only the printed line has.
 */
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/certificate.h"
#include "election/base/words.h"

enum { NONCE_BYTES = 12, TAG_BYTES = 16, HEAD_BYTES = NONCE_BYTES + TAG_BYTES };

DEFINE_CLEANUP(EVP_CIPHER_CTX *, EVP_CIPHER_CTX_free)

/* In place. @bytes are the nonce, the tag and the text. */
static bool transform(uint8_t *bytes, size_t n, const char *secret, bool seals)
{
        _cleanup_(EVP_CIPHER_CTX_freep) EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
        uint8_t key[SHA256_DIGEST_LENGTH], *tag = bytes + NONCE_BYTES, *text = bytes + HEAD_BYTES;
        int n_done;

        return ctx && SHA256((const uint8_t *)secret, strlen(secret), key) &&
               EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, key, bytes, seals) == 1 &&
               (seals || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
               EVP_CipherUpdate(ctx, text, &n_done, text, (int)(n - HEAD_BYTES)) == 1 &&
               EVP_CipherFinal_ex(ctx, text + n_done, &n_done) == 1 &&
               (!seals || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
}

const char *setup_seal(struct host *h, const json_t *plain, const char key[static TLS_SECRET_SIZE])
{
        size_t n = HEAD_BYTES + json_dumpb(plain, NULL, 0, JSON_COMPACT);
        uint8_t *bytes = host_alloc(h, n);
        char *printed = host_alloc(h, 2 * n + 1);

        must_succeed(json_dumpb(plain, (char *)bytes + HEAD_BYTES, n - HEAD_BYTES, JSON_COMPACT) &&
                     RAND_bytes(bytes, NONCE_BYTES) == 1 && transform(bytes, n, key, true) &&
                     OPENSSL_buf2hexstr_ex(printed, 2 * n + 1, NULL, bytes, n, '\0'));
        return host_print(h, "{\"sealed\":\"%s\"}", printed);
}

json_t *setup_unseal(struct host *h, const json_t *sealed, const char key[static TLS_SECRET_SIZE])
{
        const char *printed = text_at(sealed, "sealed");
        size_t n = strlen(printed) / 2;
        uint8_t *bytes = host_alloc(h, n + 1);

        if (n <= HEAD_BYTES || !OPENSSL_hexstr2buf_ex(bytes, n, &n, printed, '\0') ||
            !transform(bytes, n, key, false))
                return NULL;
        return host_keep(h, json_loadb((const char *)bytes + HEAD_BYTES, n - HEAD_BYTES, 0, NULL));
}

bool welcome_token_parse(const char *token, struct tls_invitation *ret,
                         char ret_key[static TLS_SECRET_SIZE])
{
        const char *slash = strrchr(token, '/');
        char front[SETUP_TOKEN_SIZE];

        if (!slash || strlen(slash + 1) != TLS_SECRET_SIZE - 1)
                return false;
        words_print(front, sizeof(front), "%.*s", (int)(slash - token), token);
        if (!setup_token_parse(front, ret))
                return false;
        words_print(ret_key, TLS_SECRET_SIZE, "%s", slash + 1);
        return true;
}
