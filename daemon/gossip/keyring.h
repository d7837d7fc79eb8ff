/*
 * The gossip keys over time. Changes are saved in DATA_DIR/gossip-keys, and the members of the cluster
 * pass them on to one that has missed them. A closed cluster makes its first key itself.
 */
#pragma once

#include <jansson.h>

#include "conf/conf.h"
#include "daemon/gossip/internal.h"

struct keyring {
        struct seal_keyring keys;
        struct seal_keyring retired; /* removed ones, newest first; they open no gossip */
        json_int_t version; /* the number of changes */
        bool is_undecided; /* it is unknown whether the cluster has a key; @keys has a private one */
};

/* Whether the configuration leaves the first key to the cluster. */
static inline bool keyring_is_automatic(const struct conf *conf)
{
        return !conf->gossip.key[0] && !conf->gossip.keyring_file[0];
}

/* keyring.c */

/* Whether a cluster without a key should make one. */
bool keyring_is_wanted(const struct conf *conf);
/* With one random key. Returns 0 or -EIO. */
int keyring_make(struct keyring *ret);
/* @is_new: this member has never been part of a cluster. Logs an error. */
int keyring_load(const struct conf *conf, bool is_new, struct keyring *ret);
/* Waits for the disk, and reads only options that no reload changes. */
int keyring_save(const struct conf *conf, const struct keyring *k);
/* As seal_order(). */
const char *keyring_order(struct keyring *k, enum gossip_key_order order, struct raw key);

json_t *keyring_json(const struct keyring *k);
bool keyring_parse(const json_t *o, struct keyring *ret);

/* keyring-talk.c */

/* Appends what another member is told from time to time. @has_tls: the connections with it do. */
void keyring_put_greeting(const struct conf *conf, const struct keyring *k, bool has_tls,
                          struct buffer *b);

enum keyring_news {
        KEYRING_SAME,
        KEYRING_CHANGED,
        KEYRING_BOTH_UNDECIDED,
};

/* Takes a greeting or a reply of another member. Appends the reply, if there is one. */
enum keyring_news keyring_hear(const struct conf *conf, struct keyring *k, bool has_tls,
                               struct raw message, struct buffer *reply);
