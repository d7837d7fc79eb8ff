/* Tokens and passwords; all that is cryptography in them is OpenSSL's. */
#include "daemon/access/secret.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "election/base/memory.h"

#define TOKEN_PREFIX "fod."
#define HASH_PREFIX "scrypt1$" /* stands for the three parameters below */

enum {
        SCRYPT_N = 1 << 15,
        SCRYPT_R = 8,
        SCRYPT_P = 1,
        SCRYPT_MEMORY_MAX = 64 << 20,
        KEY_BYTES = 32,
        KEY_DIGITS = 2 * KEY_BYTES,
        SALT_DIGITS = 32,
        BASIC_MAX = (NAME_SIZE + SECRET_SIZE + 2) / 3 * 4, /* characters of base64 */
};

static bool take(const char *s, size_t n, char *ret, size_t size)
{
        if (n >= size)
                return false;
        memcpy(ret, s, n);
        ret[n] = '\0';
        return true;
}

static bool parse_token(const char *token, struct credentials *ret)
{
        const char *name, *dot;

        if (strncmp(token, TOKEN_PREFIX, strlen(TOKEN_PREFIX)) != 0)
                return false;
        name = token + strlen(TOKEN_PREFIX);
        dot = strrchr(name, '.');
        ret->is_token = dot && strlen(dot + 1) == KEY_DIGITS &&
                        take(name, (size_t)(dot - name), ret->name, sizeof(ret->name)) &&
                        take(token, strlen(token), ret->secret, sizeof(ret->secret));
        return ret->is_token;
}

bool secret_is_token_of(const char *token, const char *name)
{
        struct credentials parsed;

        return parse_token(token, &parsed) && strcmp(parsed.name, name) == 0 &&
               strspn(strrchr(token, '.') + 1, "0123456789abcdefABCDEF") == KEY_DIGITS;
}

static bool parse_basic(const char *base64, struct credentials *ret)
{
        char pair[BASIC_MAX] = "";
        size_t n = strlen(base64), n_padding = n - strcspn(base64, "=");
        const char *colon;
        int n_decoded;

        if (n > BASIC_MAX)
                return false;
        n_decoded = EVP_DecodeBlock((uint8_t *)pair, (const uint8_t *)base64, (int)n);
        colon = strchr(pair, ':');
        if (n_decoded < 0 || !colon || strlen(pair) + n_padding != (size_t)n_decoded)
                return false;
        return parse_token(colon + 1, ret) ||
               (take(pair, (size_t)(colon - pair), ret->name, sizeof(ret->name)) &&
                take(colon + 1, strlen(colon + 1), ret->secret, sizeof(ret->secret)));
}

bool credentials_parse(const char *header, struct credentials *ret)
{
        const char *value = strchrnul(header, ' ');

        value += strspn(value, " ");
        *ret = (struct credentials){ 0 };
        if (strncasecmp(header, "Bearer ", strlen("Bearer ")) == 0)
                return parse_token(value, ret);
        return strncasecmp(header, "Basic ", strlen("Basic ")) == 0 && parse_basic(value, ret);
}

static void print_key(const uint8_t key[static KEY_BYTES], char ret[static KEY_DIGITS + 1])
{
        (void)OPENSSL_buf2hexstr_ex(ret, KEY_DIGITS + 1, NULL, key, KEY_BYTES, '\0'); /* it fits */
}

static void print_random(char ret[static KEY_DIGITS + 1])
{
        uint8_t key[KEY_BYTES];

        if (RAND_bytes(key, sizeof(key)) != 1)
                abort(); /* no secret is better than one that can be guessed */
        print_key(key, ret);
}

void secret_make_token(const char *name, char ret[static SECRET_SIZE])
{
        char digits[KEY_DIGITS + 1];

        print_random(digits);
        (void)snprintf(ret, SECRET_SIZE, TOKEN_PREFIX "%s.%s", name, digits);
}

void secret_digest(const char *text, char ret[static SECRET_HASH_SIZE])
{
        uint8_t key[KEY_BYTES];

        if (EVP_Digest(text, strlen(text), key, NULL, EVP_sha256(), NULL) != 1)
                memory_end(0);
        print_key(key, ret);
}

bool secret_hash_password(const char *password, const char *like, char ret[static SECRET_HASH_SIZE])
{
        char salt[KEY_DIGITS + 1], digits[KEY_DIGITS + 1];
        uint8_t key[KEY_BYTES];

        if (sscanf(like, HASH_PREFIX "%64[0-9A-F]", salt) != 1 || strlen(salt) != SALT_DIGITS)
                print_random(salt);
        if (EVP_PBE_scrypt(password, strlen(password), (const uint8_t *)salt, SALT_DIGITS, SCRYPT_N,
                           SCRYPT_R, SCRYPT_P, SCRYPT_MEMORY_MAX, key, sizeof(key)) != 1)
                return false;
        print_key(key, digits);
        (void)snprintf(ret, SECRET_HASH_SIZE, HASH_PREFIX "%.*s$%s", SALT_DIGITS, salt, digits);
        return true;
}

bool secret_equal(const char *a, const char *b)
{
        return strlen(a) == strlen(b) && CRYPTO_memcmp(a, b, strlen(a)) == 0;
}
