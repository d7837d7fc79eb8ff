/*
 * The engine's side of handlers: which of them an event is for, and what they are told. The executor
 * runs them. What a script written for serf's agent expects, it finds: filters, environment, standard
 * input, the delay of member events, and that a query is answered by its output.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conf/conf.h"
#include "election/base/cleanup.h"
#include "election/gossip/gossip.h"
#include "system/link.h"

enum {
        HANDLERS_INPUT_MAX = 24 * 1024, /* bytes about members for one run; the rest gets another */
        HANDLERS_UNANSWERED_MAX = LINK_QUEUE_MAX / 4, /* bytes sent for runs that have not ended */
};

struct handlers;

/* @conf and @link must live as long as it. */
struct handlers *handlers_new(struct event_base *base, const struct conf *conf, struct link *link);
void handlers_free(struct handlers *h);

/* Ours, for SERF_SELF_ROLE and SERF_TAG_*; again when they change. */
void handlers_set_tags(struct handlers *h, const struct gossip_tag *tags, size_t n);

/*
 * Reported when no other change came for a second, and with all others of its kind. Of a member that
 * is forgotten the name is enough.
 */
void handlers_member(struct handlers *h, enum gossip_change change,
                     const struct gossip_member *member);

/* With @coalesce only the newest of its name is reported, as late as members are. */
void handlers_event(struct handlers *h, const char *name, struct raw payload, uint64_t time,
                    bool coalesce);

/* Gives the answer to the query that had @time and @id. */
typedef void handlers_respond(void *userdata, uint64_t time, uint32_t id, struct raw answer);

/*
 * @respond gets the output of the first handler that succeeds with any, at most once, before
 * @deadline; never during this call.
 */
void handlers_query(struct handlers *h, const char *name, struct raw payload, uint64_t time,
                    struct instant deadline, handlers_respond *respond, void *userdata,
                    uint32_t id);

/*
 * An event of failover. Numbers, texts and truth values of @object become FAILOVER_NAME, and all of
 * it is one line of JSON on standard input. Takes over @object.
 */
void handlers_failover(struct handlers *h, const char *event, json_t *object);

/* A "handled" message of the executor. */
void handlers_done(struct handlers *h, const json_t *message);
