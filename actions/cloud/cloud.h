/*
 * failoverd-cloud makes a cloud agree with the lease about one address (docs/integrate/clouds.md). It works in rounds: look, move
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
#include <stdbool.h>
#include <stdint.h>

#include "actions/cloud/lease-state.h"
#include "actions/cloud/pace.h"
#include "election/base/endpoint.h"
#include "election/base/try.h"
#include "system/json.h"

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
        struct lease_state lease_state;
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

/* --- document.c: Answers of clouds as trees, in which anything may be missing. */

static inline json_t *at(const json_t *tree, const char *path)
{
        return value_at(tree, path);
}

/* Unlike integer_at(), it also reads digits in a string, and takes a negative integer as 0. */
uint64_t number_at(const json_t *tree, const char *path);

/* A new list of the elements that do not have @text at @path. */
json_t *all_but(const json_t *list, const char *path, const char *text);

/* Both take @value over, and do nothing if the container is of another type. Memory as in memory.h. */
void put(json_t *object, const char *key, json_t *value);
void append(json_t *list, json_t *value);

/* What is inside the root element: each element is a text, an object, or a list of <item>s. NULL: malformed. */
json_t *document_of_xml(const char *xml, size_t n);

static inline const char *either(const char *text, const char *fallback)
{
        return text[0] ? text : fallback;
}

/* Of a path or URL. */
const char *last_part(const char *path);

/* --- credentials.c: Secrets, from failoverd's environment and from a file, and the tokens that are had for them. */

/* Reads the file anew, so that secrets can be changed without a restart. */
int credentials_load(struct cloud *c);

/* By its name as a variable of the environment; "" if there is none. A file with one bare word has "TOKEN". */
const char *credential(const struct cloud *c, const char *name);

/*
 * Adds to @values what @text says, which is changed meanwhile: a JSON object, or lines of NAME=VALUE as shells and AWS
 * have them. Returns 0, or the number of a line that is neither.
 */
unsigned credentials_parse(char *text, json_t *values);

/* Overwrites in @text each of @values that is a secret by its name, or a proxy with a password. */
void credentials_hide(json_t *values, char *text);

/* Sees to it that the fact "token" is valid. At half of its life @fetch gets a new one, and calls token_take(). */
int token_refresh(struct cloud *c, int (*fetch)(struct cloud *c));
int token_take(struct cloud *c, const char *token, uint64_t lifetime_sec);
void token_forget(struct cloud *c);

/* The token of clouds that have a lasting one: the credential @name, or the whole file. */
int token_from_credential(struct cloud *c, const char *name);

/* Seconds since 1970 by the cloud's clock; and from then until @date, which is in ISO 8601 and UTC. */
time_t cloud_seconds(const struct cloud *c);
uint64_t seconds_until(const struct cloud *c, const char *date);

/* --- call.c: One HTTP request, bound to the lease. */

enum { CALL_HEADERS_MAX = 4 };

struct call {
        const char *method; /* NULL: GET, or POST if there is a body */
        const char *url; /* without a scheme: https, or http for the metadata */
        const char *headers[CALL_HEADERS_MAX]; /* "Name: value", or NULL */
        json_t *json; /* the body, which is taken over; or */
        const char *form;
        bool is_harmless; /* moves nothing, though it is no GET: all others need the lease */
        bool is_metadata;

        /* The answer, until the end of the round. */
        long status; /* 0: none came */
        const char *text;
        json_t *answer; /* NULL unless it is JSON or XML */
        const char *subject_token; /* keystone's header */
        const char *operation_url; /* Azure's header */
        const char *code; /* the cloud's word for an error */
};

/* Returns 0 for a status of 2xx, else one of the errors above. */
int call_run(struct cloud *c, struct call *call);

/* The same for a `url` below the endpoint, with the token in the last of the headers. */
int call_api(struct cloud *c, struct call *call);

/* The same for a `url` below the metadata endpoint. */
int call_metadata(struct cloud *c, struct call *call);

/* Learns the fact @name, unless it is known, from the one word that the metadata have at @path. */
int call_learn(struct cloud *c, const char *name, const char *path, const char *header);

/* Whether a call of @url, other than for metadata, goes without TLS. */
bool call_is_plain(const char *url);

/* For a query or a form. */
const char *call_escape(struct cloud *c, const char *text);

/* --- errors.c: What the errors of clouds mean. */

/* For an answer that is no success: sets its `code`, and returns one of the errors above. */
int errors_judge(struct cloud *c, struct call *call);

/* --- reconcile.c, preflight.c */

/* The two things that the program does. Both speak on standard input and output, and return its exit status. */

/* Works for the executor until that is gone; the messages are in docs/design/clouds.md. */
int reconcile(struct cloud *c);

/* Reads one hello, and prints findings for "failoverctl preflight". */
int preflight(struct cloud *c);
