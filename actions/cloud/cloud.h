/*
 * failoverd-cloud makes a cloud agree with the lease about one address (docs/cloud.md). It works in rounds: look, move
 * if need be, look again. A round is straight code; wherever it waits the event loop runs, so the executor is heard.
 *
 * What can fail returns one of these, with words in `why`:
 *   -EAGAIN     it may work next time
 *   -EBUSY      the cloud throttles
 *   -EACCES     refused: somebody has to change rights or configuration
 *   -ECANCELED  the lease does not allow it any more
 */
#pragma once

#include <curl/curl.h>
#include <event2/event.h>
#include <jansson.h>

#include "actions/cloud/mandate.h"
#include "actions/cloud/pace.h"
#include "election/base/endpoint.h"

enum { WHY_SIZE = 256 };

/* The block elastic_ip, with the provider's defaults. What is not set is "". */
struct settings {
        const char *service;
        const char *node;
        const char *address;
        struct address parsed_address;
        const char *instance;
        const char *private_address;
        const char *public_ip_id;
        const char *region;
        const char *credentials;
        const char *endpoint;
        const char *metadata_endpoint;
        const char *ca_file;
        const json_t *route_tables;
        const json_t *command;
        const json_t *environment; /* what failoverd's own has for this provider */
        uint16_t port;
        bool release;
        usec_t timeout;
};

struct cloud {
        struct event_base *base;
        struct timer *wake;
        CURLM *curl;
        int link_fd; /* on which the executor speaks; -1 in a preflight */
        json_t *hello; /* owns the settings */
        struct settings settings;
        const struct provider *provider;
        struct mandate mandate;
        struct pace pace;

        /* From round to round. */
        json_t *facts; /* see cloud_learn() */
        json_t *credentials;
        struct instant token_renew_at;
        struct instant token_ends_at;
        int64_t clock_offset_sec; /* of the cloud's wall clock from ours */
        struct evhttp *probe;

        /* Of this round. */
        uint64_t epoch; /* under which it began; 0: without the lease */
        struct instant round_ends_at;
        bool has_written;
        bool is_turned_down; /* the cloud has reported a failure of its own, or throttles */
        bool has_put_back; /* the address, where a failed move had taken it from */
        bool is_proving;
        unsigned n_calls; /* of the API, since the proof began */
        const char *untested; /* what the proof had to leave out, and why; or NULL */
        const char *plain_url; /* where secrets went without TLS, or NULL */
        json_t *kept;
        json_t *seen; /* by the provider's last look */
        usec_t retry_after;
        char why[WHY_SIZE];
};

/* Takes the settings from the executor's @hello. Returns 0 or -EACCES. */
int cloud_configure(struct cloud *c, json_t *hello);

/* Frees what the last round has kept. */
void cloud_begin_round(struct cloud *c);

/* When this round has to be over, as things are now. */
struct instant cloud_deadline(const struct cloud *c);

/* Whether it may go on, and may begin to change something if @writes: 0, or an error. */
int cloud_check(struct cloud *c, bool writes);

/* Runs the event loop until something has happened, or @until. */
void cloud_turn(struct cloud *c, struct instant until);

/* The pause before question number @attempt, from 0, about something that is under way. Then as cloud_check(). */
int cloud_pause(struct cloud *c, unsigned attempt);

/* Sets `why`, without any secret, and returns @r. */
int cloud_say(struct cloud *c, int r, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* Both results live until the end of the round; @value is taken over. */
json_t *cloud_keep(struct cloud *c, json_t *value);
const char *cloud_text(struct cloud *c, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* What need not be asked again in a failover: who we are, tokens. An unknown fact is "". */
void cloud_learn(struct cloud *c, const char *name, const char *value);
const char *cloud_fact(const struct cloud *c, const char *name);

/* The address with the length of a host's prefix. */
const char *cloud_prefix(struct cloud *c);
