/* What a server replicates, as its jobs see it. */
#pragma once

#include <stdbool.h>

#include "actions/mysql/jobs/base/relay-log.h"
#include "actions/mysql/jobs/base/sql.h"
#include "election/base/gtid.h"

/* In the data directory of a clone that has not replicated yet: the delay that it is to have, in seconds. */
#define REPLICA_DELAY_NOTE "failoverd.delay"

enum { REPLICA_RECEIVED_SIZE = 64 * GTID_RANGES_MAX };

struct replica {
        bool has_source;
        bool receives; /* or tries to */
        bool applies;
        bool is_connected;
        bool is_denied; /* the source has refused the receiver's password */
        unsigned long delay_seconds; /* on purpose */
        const char *filter; /* by which it does not apply all that comes; or NULL */
        bool others_run; /* channels with a name, which are the administrator's */
        char host[ADDRESS_SIZE];
        unsigned port;
        char user[NAME_SIZE];
        /* the last of each domain; empty: not known since the server's start */
        char received[REPLICA_RECEIVED_SIZE];
        bool is_all_applied; /* while it applies: it has read all that is here */
        struct relay_place relay; /* of the applier */
        char source_file[TEXT_SIZE]; /* the receiver has all of its source's log up to */
        unsigned long source_place;
        char error[TEXT_SIZE]; /* why nothing is applied */
};

/* The channel without a name, which is ours. */
int replica_read(struct work *w, MYSQL *m, struct replica *ret);

/* Runs a statement like "STOP REPLICA" for that channel, and for no other. */
int replica_run(struct work *w, MYSQL *m, const char *statement);

/* Stops the channel, without waiting for the rest of a transaction whose source has failed. */
int replica_stop(struct work *w, MYSQL *m);

/* Lets the channel, which is stopped, replicate from @source, behind what is in the binary log. */
int replica_start_from(struct work *w, MYSQL *m, const struct member *source);

/* Stops the channel; from its next start on it applies without delay what it has received. */
int replica_end_delay(struct work *w, MYSQL *m);

/*
 * Sees to it that what was received and not applied is still there when the applier starts again. To be done whenever
 * neither receives nor applies any more.
 */
int replica_keep_received(struct work *w, MYSQL *m, const struct replica *here);

/* All transactions of the binary log of @whom, for messages. */
int replica_get_written(struct work *w, MYSQL *m, const char *whom, struct gtid_set *ret);

/* The transactions that the server @here has and the primary @there lacks, however long their history. */
int replica_get_surplus(struct work *w, MYSQL *here, MYSQL *there, struct gtid_set *ret,
                        uint64_t *ret_n);

/* Which service the data belong to; empty if failoverd has never been told. */
int replica_get_system_id(struct work *w, MYSQL *m, char ret[static NAME_SIZE]);
