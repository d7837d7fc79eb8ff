/* Saved keys count until the operator configures others. */
#include "daemon/gossip/keyring.h"

#include <errno.h>
#include <limits.h>
#include <openssl/rand.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"

json_t *keyring_json(const struct keyring *k)
{
        return json_pack("{s:I, s:o, s:o, s:b}", "version", k->version, "keys",
                         seal_keys_json(&k->keys), "retired", seal_keys_json(&k->retired),
                         "undecided", k->is_undecided);
}

bool keyring_parse(const json_t *o, struct keyring *ret)
{
        struct keyring k = { .version = json_integer_value(json_object_get(o, "version")),
                             .is_undecided = json_is_true(json_object_get(o, "undecided")) };

        if (!seal_keys_parse(json_object_get(o, "keys"), &k.keys) || k.keys.n == 0 ||
            k.version > INT_MAX || !seal_keys_parse(json_object_get(o, "retired"), &k.retired))
                return false;
        *ret = k;
        return true;
}

static const char *path_of(const struct conf *conf, char ret[static PATH_MAX])
{
        words_print(ret, PATH_MAX, "%s/" CONF_GOSSIP_KEYS_FILE, conf->node.data_dir);
        return ret;
}

int keyring_save(const struct conf *conf, const struct keyring *k)
{
        json_auto_t *o = keyring_json(k);
        _cleanup_(freep) char *text = NULL;
        char path[PATH_MAX];

        if (k->keys.n == 0)
                return file_remove(path_of(conf, path));
        if (conf->gossip.keyring_file[0])
                TRY(seal_write_file(conf->gossip.keyring_file, &k->keys));
        (void)json_object_set_new(o, "configured",
                                  json_string(conf->gossip.key)); /* it is base64 */
        text = json_dumps(o, JSON_INDENT(2));
        return text ? file_write(path_of(conf, path), text, 0600) : -ENOMEM;
}

static bool are_equal(const struct seal_keyring *a, const struct seal_keyring *b)
{
        return a->n == b->n && memcmp(a->keys, b->keys, a->n * sizeof(a->keys[0])) == 0;
}

static struct raw configured_key(const struct conf_gossip *c)
{
        return (struct raw){ (const uint8_t *)c->key, strlen(c->key) };
}

static int read_configured(const struct conf_gossip *c, struct seal_keyring *keys)
{
        int r = c->keyring_file[0] ? seal_read_file(c->keyring_file, keys) : -ENOENT;

        if (r == -EINVAL)
                return log_error(r,
                                 "%s is not a keyring; write [ \"KEY\", \"KEY\" ] with keys from "
                                 "\"failoverctl gossip keygen\", or remove the file",
                                 c->keyring_file);
        if (r != -ENOENT)
                return r < 0 ? log_error(r, "cannot use the keyring in %s", c->keyring_file) : 0;
        if (!c->key[0])
                return 0;
        if (!seal_key_parse(configured_key(c), &keys->keys[0]))
                return log_error(-EINVAL, "the gossip key is not 16, 24 or 32 bytes in base64");
        keys->n = 1;
        return c->keyring_file[0] ? seal_write_file(c->keyring_file, keys) : 0;
}

/* The hosts in "join" would not get the key, so a trusted network has none then. */
bool keyring_is_wanted(const struct conf *conf)
{
        return conf_tls_is_required_of_peers(conf) &&
               (conf->tls.stage >= CONF_AUTHENTICATING ||
                (keyring_is_automatic(conf) && !conf->gossip.join[0]));
}

int keyring_make(struct keyring *ret)
{
        *ret = (struct keyring){ .keys = { .keys[0].n = GOSSIP_KEY_MAX, .n = 1 } };
        return RAND_bytes(ret->keys.keys[0].bytes, GOSSIP_KEY_MAX) == 1 ? 0 : -EIO;
}

/* @k has the configured keys. */
static int prefer_saved(const struct conf *conf, const char *path, struct keyring *k)
{
        json_auto_t *o = json_load_file(path, 0, NULL);
        const char *configured = json_string_value(json_object_get(o, "configured"));
        const struct conf_gossip *c = &conf->gossip;
        struct keyring saved;
        bool counts;

        if (!configured || !keyring_parse(o, &saved))
                return log_error(-EINVAL, "cannot read the gossip keys in %s; remove the file",
                                 path);
        if (saved.is_undecided)
                counts = keyring_is_wanted(conf);
        else if (c->keyring_file[0] && k->keys.n > 0)
                counts = are_equal(&saved.keys, &k->keys);
        else
                counts = strcmp(configured, c->key) == 0 ||
                         seal_has_key(&saved.keys, configured_key(c));
        if (!counts)
                return file_remove(path);
        *k = saved;
        return 0;
}

int keyring_load(const struct conf *conf, bool is_new, struct keyring *ret)
{
        const struct conf_gossip *c = &conf->gossip;
        struct keyring k = { 0 };
        char path[PATH_MAX];

        TRY(read_configured(c, &k.keys));
        if (file_exists(path_of(conf, path)))
                TRY(prefer_saved(conf, path, &k));
        if (c->key[0] && !seal_has_key(&k.keys, configured_key(c)))
                (void)log_warning(
                        0,
                        "gossip: using the keys in %s; the one in the configuration is not among them",
                        c->keyring_file[0] ? c->keyring_file : path);
        if (k.keys.n == 0 && (is_new || conf->tls.stage >= CONF_AUTHENTICATING) &&
            keyring_is_wanted(conf)) {
                TRY(keyring_make(&k));
                k.is_undecided = true;
                TRY(keyring_save(conf, &k));
        }
        *ret = k;
        return 0;
}

const char *keyring_order(struct keyring *k, enum gossip_key_order order, struct raw key)
{
        const struct seal_keyring before = k->keys;
        const char *problem = seal_order(&k->keys, order, key);
        struct seal_keyring *retired = &k->retired;

        if (are_equal(&before, &k->keys))
                return problem;
        k->version++;
        if (order == GOSSIP_KEY_REMOVE) {
                retired->n += retired->n < GOSSIP_KEYS_MAX;
                memmove(retired->keys + 1, retired->keys,
                        (retired->n - 1) * sizeof(retired->keys[0]));
                retired->keys[0] = (struct seal_key){ .n = key.n };
                memcpy(retired->keys[0].bytes, key.bytes, key.n);
        }
        return NULL;
}
