/*
 * Seals are: version, nonce, text, tag. Version 0 pads the text to whole blocks, version 1 does not;
 * we write the second one and open both.
 */
#include "daemon/gossip/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

enum {
        VERSION_PADDED = 0,
        VERSION = 1,
        NONCE = 12, /* bytes */
        TAG = 16,
        BLOCK = 16,
};

/* Keys as text. */

bool seal_key_parse(struct raw text, struct seal_key *ret)
{
        uint8_t bytes[SEAL_KEY_TEXT_SIZE];
        struct seal_key key = { 0 };
        int n;

        if (text.n == 0 || text.n % 4 != 0 || text.n >= SEAL_KEY_TEXT_SIZE)
                return false;
        n = EVP_DecodeBlock(bytes, text.bytes, (int)text.n);
        for (size_t i = 1; n > 0 && i <= 2 && text.bytes[text.n - i] == '='; i++)
                n--; /* it counts what was padded */
        if (n != 16 && n != 24 && n != 32)
                return false;
        key.n = (size_t)n;
        memcpy(key.bytes, bytes, key.n);
        *ret = key;
        return true;
}

void seal_key_print(const struct seal_key *key, char ret[static SEAL_KEY_TEXT_SIZE])
{
        (void)EVP_EncodeBlock((uint8_t *)ret, key->bytes, (int)key->n); /* cannot fail */
}

/* Sealing. */

static const EVP_CIPHER *cipher_of(const struct seal_key *key)
{
        return key->n == 16   ? EVP_aes_128_gcm()
               : key->n == 24 ? EVP_aes_192_gcm()
                              : EVP_aes_256_gcm();
}

static void context_freep(EVP_CIPHER_CTX **context)
{
        EVP_CIPHER_CTX_free(*context);
}

int seal_put(const struct seal_keyring *keys, struct raw text, struct raw label, struct buffer *b)
{
        _cleanup_(context_freep)
        EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
        const struct seal_key *key = &keys->keys[0];
        uint8_t nonce[NONCE], tag[TAG];
        size_t at = b->n + 1 + NONCE;
        int n;

        if (!context || RAND_bytes(nonce, NONCE) != 1)
                return -EIO;
        buffer_put_u8(b, VERSION);
        buffer_put(b, nonce, NONCE);
        buffer_put(b, text.bytes, text.n);
        if (EVP_EncryptInit_ex(context, cipher_of(key), NULL, key->bytes, nonce) != 1 ||
            (label.n > 0 && EVP_EncryptUpdate(context, NULL, &n, label.bytes, (int)label.n) != 1) ||
            EVP_EncryptUpdate(context, b->bytes + at, &n, b->bytes + at, (int)text.n) != 1 ||
            EVP_EncryptFinal_ex(context, b->bytes + at + n, &n) != 1 ||
            EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG, tag) != 1)
                return -EIO;
        buffer_put(b, tag, TAG);
        return 0;
}

/* The last byte of a padded text says how many there are of it. */
static int remove_padding(struct buffer *b, size_t from)
{
        uint8_t n = b->n > from ? b->bytes[b->n - 1] : 0;

        if (n == 0 || n > BLOCK || n > b->n - from)
                return -EBADMSG;
        b->n -= n;
        return 0;
}

static int open_with(const struct seal_key *key, struct raw sealed, struct raw label,
                     struct buffer *b)
{
        _cleanup_(context_freep)
        EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
        struct raw text = { sealed.bytes + 1 + NONCE, sealed.n - SEAL_BYTES };
        uint8_t tag[TAG];
        size_t from = b->n;
        int n, n_last;

        memcpy(tag, text.bytes + text.n, TAG);
        buffer_put(b, text.bytes, text.n);
        if (context &&
            EVP_DecryptInit_ex(context, cipher_of(key), NULL, key->bytes, sealed.bytes + 1) == 1 &&
            (label.n == 0 ||
             EVP_DecryptUpdate(context, NULL, &n, label.bytes, (int)label.n) == 1) &&
            EVP_DecryptUpdate(context, b->bytes + from, &n, text.bytes, (int)text.n) == 1 &&
            EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG, tag) == 1 &&
            EVP_DecryptFinal_ex(context, b->bytes + from + n, &n_last) == 1)
                return 0;
        b->n = from;
        return -EBADMSG;
}

int seal_open(const struct seal_keyring *keys, struct raw sealed, struct raw label,
              struct buffer *b)
{
        size_t from = b->n;
        int r = -EBADMSG;

        if (sealed.n <= SEAL_BYTES || sealed.bytes[0] > VERSION)
                return -EBADMSG;
        for (size_t i = 0; r < 0 && i < keys->n; i++)
                r = open_with(&keys->keys[i], sealed, label, b);
        if (r == 0 && sealed.bytes[0] == VERSION_PADDED)
                r = remove_padding(b, from);
        return r;
}

/* Keyrings. */

/* Where @key is; n if it is not there. */
static size_t find(const struct seal_keyring *keys, const struct seal_key *key)
{
        size_t i = 0;

        while (i < keys->n && (keys->keys[i].n != key->n ||
                               CRYPTO_memcmp(keys->keys[i].bytes, key->bytes, key->n) != 0))
                i++;
        return i;
}

bool seal_has_key(const struct seal_keyring *keys, struct raw text)
{
        struct seal_key key;

        return seal_key_parse(text, &key) && find(keys, &key) < keys->n;
}

static const char *install(struct seal_keyring *keys, const struct seal_key *key)
{
        if (find(keys, key) < keys->n)
                return NULL;
        if (keys->n == GOSSIP_KEYS_MAX)
                return "Too many keys are installed";
        keys->keys[keys->n++] = *key;
        return NULL;
}

static const char *use(struct seal_keyring *keys, const struct seal_key *key)
{
        size_t i = find(keys, key);

        if (i == keys->n)
                return "Requested key is not in the keyring";
        memmove(keys->keys + 1, keys->keys, i * sizeof(*keys->keys));
        keys->keys[0] = *key;
        return NULL;
}

static const char *remove_key(struct seal_keyring *keys, const struct seal_key *key)
{
        size_t i = find(keys, key);

        if (i == keys->n)
                return NULL;
        if (i == 0)
                return "Removing the primary key is not allowed";
        keys->n--;
        memmove(keys->keys + i, keys->keys + i + 1, (keys->n - i) * sizeof(*keys->keys));
        return NULL;
}

const char *seal_order(struct seal_keyring *keys, enum gossip_key_order order, struct raw bytes)
{
        struct seal_key key = { .n = bytes.n };

        if (keys->n == 0)
                return "No keyring to modify (encryption not enabled)";
        if (order == GOSSIP_KEY_LIST)
                return NULL;
        if (bytes.n != 16 && bytes.n != 24 && bytes.n != 32)
                return "Key size must be 16, 24 or 32 bytes";
        memcpy(key.bytes, bytes.bytes, bytes.n);
        switch (order) {
        case GOSSIP_KEY_INSTALL:
                return install(keys, &key);
        case GOSSIP_KEY_USE:
                return use(keys, &key);
        case GOSSIP_KEY_REMOVE:
                return remove_key(keys, &key);
        case GOSSIP_KEY_LIST:
        case GOSSIP_KEY_ORDERS:
                break;
        }
        return NULL;
}

json_t *seal_keys_json(const struct seal_keyring *keys)
{
        json_t *list = json_array();

        for (size_t i = 0; i < keys->n; i++) {
                char key[SEAL_KEY_TEXT_SIZE];

                seal_key_print(&keys->keys[i], key);
                (void)json_array_append_new(list, json_string(key)); /* it is ASCII */
        }
        return list;
}

bool seal_keys_parse(const json_t *list, struct seal_keyring *keys)
{
        for (keys->n = 0; keys->n < json_array_size(list); keys->n++) {
                const json_t *text = json_array_get(list, keys->n);

                if (keys->n == GOSSIP_KEYS_MAX ||
                    !seal_key_parse((struct raw){ (const uint8_t *)json_string_value(text), json_string_length(text) },
                                    &keys->keys[keys->n]))
                        return false;
        }
        return json_is_array(list);
}

/* Files. */

static void json_freep(json_t **json)
{
        json_decref(*json);
}

/* Whatever editor has saved it. More than all possible keys take is not read. */
static int read_file(const char *path, struct buffer *ret)
{
        char bytes[4 * GOSSIP_KEYS_MAX * (SEAL_KEY_TEXT_SIZE + 8)];
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t n;

        if (fd < 0)
                return -errno;
        n = read(fd, bytes, sizeof(bytes));
        (void)close(fd); /* only read from */
        if (n < 0)
                return -errno;
        return charset_put_file(ret, bytes, (size_t)n) ? 0 : -EINVAL;
}

int seal_read_file(const char *path, struct seal_keyring *ret)
{
        _cleanup_(json_freep)
        json_t *list = NULL;
        _cleanup_(buffer_done)
        struct buffer file = { 0 };
        struct seal_keyring keys = { 0 };
        int r;

        r = read_file(path, &file);
        if (r < 0)
                return r;
        list = json_loadb((const char *)file.bytes, file.n, 0, NULL);
        if (!seal_keys_parse(list, &keys) || keys.n == 0)
                return -EINVAL;
        *ret = keys;
        return 0;
}

int seal_write_file(const char *path, const struct seal_keyring *keys)
{
        _cleanup_(json_freep)
        json_t *list = seal_keys_json(keys);
        _cleanup_(freep)
        char *text = NULL;
        char aside[PATH_MAX];
        int fd, r;

        text = json_dumps(list, JSON_INDENT(2));
        if (!text)
                return -ENOMEM;
        if (snprintf(aside, sizeof(aside), "%s.new", path) >= (int)sizeof(aside))
                return -ENAMETOOLONG;
        fd = open(aside, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR);
        if (fd < 0)
                return -errno;
        r = write_all(fd, text, strlen(text));
        if (r == 0 && fsync(fd) < 0)
                r = -errno;
        if (close(fd) < 0 && r == 0)
                r = -errno;
        if (r == 0 && rename(aside, path) < 0)
                r = -errno;
        if (r < 0)
                (void)unlink(aside); /* nobody misses it */
        else
                (void)file_sync_parent(path); /* the file is replaced, even if its folder cannot be opened */
        return r;
}
