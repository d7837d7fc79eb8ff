/* The gossip block as a whole: tags that fit, and a door that is not open to everybody. */
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>

#include "conf/checks/check.h"

/*
 * Bytes of @s in the msgpack of memberlist: its length stands in front, in one byte if it is below
 * 32, otherwise in three. The same holds for the number of tags, below 16.
 */
static size_t encoded_size(size_t n)
{
        return n < 32 ? 1 + n : 3 + n;
}

static int check_tags(const struct loading *l)
{
        const struct conf_gossip *gossip = &l->conf->gossip;
        size_t n = 0, size = 1; /* a byte says that these are tags */

        for (char **tag = gossip->tags; *tag; tag++, n++) {
                size_t key = strcspn(*tag, "=");

                for (char **other = gossip->tags; other < tag; other++) {
                        if (strncmp(*tag, *other, key + 1) == 0)
                                return REFUSE(l, gossip, "tags",
                                              "tags: \"%.*s\" is given twice; write each key once",
                                              (int)key, *tag);
                }
                size += encoded_size(key) + encoded_size(strlen(*tag) - key - 1);
        }
        size += n < 16 ? 1 : 3;
        if (size <= CONF_TAGS_BYTES_MAX)
                return 0;
        return REFUSE(l, gossip, "tags",
                      "tags: the tags take %zu bytes when encoded; write at most %d", size,
                      CONF_TAGS_BYTES_MAX);
}

static void warn_of_open_rpc(const struct loading *l)
{
        const struct conf_gossip *gossip = &l->conf->gossip;
        struct endpoint e;

        if (gossip->rpc_key[0] == '\0' && endpoint_parse(gossip->rpc_listen, 0, &e) == 0 &&
            !address_is_loopback(&e.address))
                WARN(l, gossip, "rpc_listen",
                     "rpc_listen: without an rpc_key, %s refuses other hosts in a closed cluster, and "
                     "obeys anyone in an open one; set one, or listen only on 127.0.0.1:7373",
                     gossip->rpc_listen);
}

static void warn_of_open_secret(const struct loading *l, const char *name, const char *value)
{
        const struct conf_gossip *gossip = &l->conf->gossip;
        const char *file;
        struct stat st;

        if (!l->examines_host || !value[0])
                return;
        file = places_nearest(l->places, gossip, name)->file;
        if (stat(file, &st) == 0 && (st.st_mode & S_IROTH))
                WARN(l, gossip, name,
                     "%s: every user of this machine can read it; run: chgrp failoverd %s && chmod 640 %s", name,
                     file, file);
}

int check_gossip(const struct loading *l, const void *block)
{
        int r;

        (void)block; /* there is one */
        warn_of_open_rpc(l);
        warn_of_open_secret(l, "key", l->conf->gossip.key);
        warn_of_open_secret(l, "rpc_key", l->conf->gossip.rpc_key);
        r = check_advertised_address(l);
        return r < 0 ? r : check_tags(l);
}

int check_handler(const struct loading *l, const void *block)
{
        const struct conf_handler *h = block;

        if (h->command[0] == '\0')
                return REFUSE(l, h, "command",
                              "command: the command is empty; write what /bin/sh should run");
        if (l->examines_host && !getpwnam(h->user))
                WARN(l, h, "user",
                     "user: this machine has no user \"%s\", so handler \"%s\" will not run", h->user,
                     h->name);
        return 0;
}
