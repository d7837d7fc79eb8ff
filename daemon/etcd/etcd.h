/*
 * A client of etcd's v3 JSON gateway. All calls block, so the engine makes them on a thread. A
 * client may be used by one thread at a time.
 */
#pragma once

#include <jansson.h>

#include "conf/conf.h"
#include "election/base/etcd.h"
#include "system/lookup.h"

enum { ETCD_TEXT_SIZE = 320 };

struct etcd_trouble {
        char text[ETCD_TEXT_SIZE]; /* empty: there is none */
        char advice[ETCD_TEXT_SIZE];
};

/* Of the endpoints with host names. */
struct etcd_addresses {
        struct address list[CONF_ETCD_ENDPOINTS_MAX]; /* AF_UNSPEC: none is known */
        uint64_t place; /* as in an answer; no other etcd is listened to. 0: any is */
};

/* They are kept in a file in @dir. Saving returns 0 or a negative errno. */
void etcd_addresses_read(const struct conf_etcd *conf, const char *dir, struct etcd_addresses *ret);
int etcd_addresses_save(const struct conf_etcd *conf, const char *dir,
                        const struct etcd_addresses *a);

/* Whether @endpoint can be reached without the name server. */
bool etcd_is_located(const struct conf_etcd *conf, const struct etcd_addresses *a, size_t endpoint);

struct etcd_sighting {
        size_t endpoint;
        struct address address;
        uint64_t place; /* 0: no etcd answers */
        bool has_log; /* ours, or a copy of it */
};

/* Fills in what is at the endpoint and address in @s. Our log is one that lists @disk. */
void etcd_look(const struct conf_etcd *conf, uint64_t disk, struct etcd_sighting *s);

struct etcd_search {
        const struct conf_etcd *conf;
        const struct lookup_answer *answers; /* of the name server, by endpoint */
        struct etcd_addresses proven; /* of the etcd that this node was last in step with */
        bool is_ready; /* it still is */
        bool is_starting; /* this process has never been */
        uint64_t disk;
        void (*look)(const struct conf_etcd *conf, uint64_t disk, struct etcd_sighting *s);
};

/* Which etcd to use now, and where. */
struct etcd_addresses etcd_locate(const struct etcd_search *s);

struct etcd_client;

/* Keeps @conf. Begins with the endpoint @first, counted round the list. */
struct etcd_client *etcd_client_new(const struct conf_etcd *conf, size_t first);
/* Accepts NULL. */
void etcd_client_free(struct etcd_client *c);

/* Copies @a. The client asks the name server only while no endpoint is located. */
void etcd_client_set_addresses(struct etcd_client *c, const struct etcd_addresses *a);

/*
 * The pairs in @ret are valid until the next call. After ETCD_UNANSWERED, the next call goes to the
 * next endpoint.
 */
void etcd_client_run(struct etcd_client *c, const struct etcd_transaction *t,
                     struct etcd_answer *ret, struct etcd_trouble *ret_trouble);

/* Where the next call goes. The text lives as long as the configuration. */
const char *etcd_client_endpoint(const struct etcd_client *c);

/* Whether a request to @endpoint gets through its gateway. Does not log in, which is costly for etcd. */
bool etcd_probe(const struct conf_etcd *conf, const struct etcd_addresses *a, size_t endpoint,
                struct etcd_trouble *ret_trouble);

/*
 * Reads etcd's metrics, which need no rights, at @endpoint. Returns a new object with "size", "quota"
 * and, if etcd tells, "compacted"; or NULL. @address may be NULL.
 */
json_t *etcd_measure(const struct conf_etcd *conf, const char *endpoint,
                     const struct address *address);
