/* Whether a node answers 200 for a role, as a pure question about one view. Private to the API. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "conf/conf.h"
#include "daemon/api/base/form.h"
#include "daemon/gossip/gossip.h"
#include "election/node.h"

enum { HEALTH_REASON_SIZE = 256 };

/* What is known when a load balancer asks. */
struct health_question {
        const struct node_service_view *view; /* taken with the clock as it is now */
        const struct conf *conf;
        const struct conf_service *service;
        bool has_leader; /* of the cluster */
        bool is_current;
        bool is_level_with_master; /* its copy of the store, while the master serves without etcd */
        /* how far it is behind the master, @lag, is known: in bytes, or transactions */
        bool has_lag;
        uint64_t lag;
        uint64_t unapplied; /* what it has received, but its readers do not see yet */
        const struct gossip_tag *tags; /* of this node */
        size_t n_tags;
        /* Of the request. */
        const struct form *form; /* for its filters by tag; may be NULL */
        bool counts_received; /* the lag leaves out @unapplied */
        bool limits_lag;
        bool limits_size; /* by a number with a unit of bytes */
        uint64_t lag_max;
        bool wants_streaming;
};

/* Each returns true for 200, or false and why not. */
typedef bool health_answer(const struct health_question *q, char reason[static HEALTH_REASON_SIZE]);

health_answer health_is_primary;
health_answer health_is_standby_leader;
health_answer health_is_leader; /* either of these two */
health_answer health_is_replica;
health_answer health_is_read_only;
health_answer health_is_sync;
health_answer health_is_quorum;
health_answer health_is_async;
health_answer health_is_read_only_sync;
health_answer health_is_read_only_quorum;
health_answer health_is_up;
health_answer health_is_alive;
health_answer health_is_ready;

/* @answer, and then the request's filters by tag. As in Patroni, some checks ignore them. */
bool health_check(health_answer *answer, const struct health_question *q,
                  char reason[static HEALTH_REASON_SIZE]);

/* Whether commits wait for some of the synchronous standbys, and not for each. */
bool health_is_by_quorum(const struct conf_service *s, const struct sync_record *r);

/*
 * Reads ?lag= ("10MB", "16MiB", or a number of bytes or transactions), ?mode= and ?replication_state=. Returns false, and what is
 * wrong with them. @f must outlive @q.
 */
bool health_parse(const struct form *f, struct health_question *q,
                  char reason[static HEALTH_REASON_SIZE]);
