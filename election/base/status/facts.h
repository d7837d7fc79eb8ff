/*
 * What an agent says of its database, and failoverd passes on as it is. The table in facts.c drives the agent's JSON,
 * the reports between members and the API, so a new fact needs only a member here and a row there.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/status/findings.h"
#include "election/base/time.h"

enum { FACT_TEXT_SIZE = 160 }; /* a format: members reject a longer text */

/* Of another member's database, only those with a tag are known, and @clean and @outdated. */
struct database_facts {
        bool unsure; /* not healthy only for want of checks: too few yet, or no working agent */
        bool clean; /* it is down, after a clean shutdown */
        bool outdated; /* it runs programs that were replaced: a restart is due */
        bool deposed; /* a standby cluster of this primary has been promoted, and has told it so */
        bool has_more; /* perhaps, than its position says: it has not read all since its start */
        bool restoring; /* somebody puts a backup in its place */
        bool cloning; /* by an operator's order, */
        bool replacing; /* and the copy is complete, so that it can no longer be cancelled */
        bool needs_rewind; /* the last attempt to follow has found that it has diverged */
        bool differs; /* from its master, as "verify" has found */
        bool awaits_commit; /* it was made writable, and no test commit has completed since */
        bool working; /* it recovers, shuts down or does not answer, but its processes get on */
        /* after a power failure, this standby may lack commits that it has acknowledged */
        bool forgetful;
        bool passwordless; /* it replicates without a password, and nobody has accepted that */
        bool replay_paused;
        bool reads_archive; /* a standby that does not stream gets its WAL from there */
        usec_t replayed_time; /* when a standby's last transaction was committed, since 1970 */
        uint64_t failover_slots; /* of logical subscribers, that are ready on this standby */
        usec_t delay; /* by which a standby replays late on purpose */
        /* an estimate, for a standby's backlog or a crash recovery; 0: none, or not known */
        usec_t replay_left;
        usec_t since_commit; /* the last one known, while something is wrong with a primary; or 0 */
        usec_t stall; /* for so long, commits have waited and no standby has acknowledged any; or 0 */
        /* since 1970: the master's database has crashed, and is neither primary nor streaming yet */
        usec_t crashed_at;
        uint64_t crashed_epoch; /* of that mastership */
        bool transfers_tail; /* its agent can send and fetch the end of a log; see failover/tail.c */
        char tail_secret[FACT_TEXT_SIZE]; /* while it offers that */
        /* the setting by which a primary acknowledges commits before they are on its disk; or did, until it crashed */
        char unflushed[FACT_TEXT_SIZE];
        char unprotected
                [FACT_TEXT_SIZE]; /* why replication from it lacks the automatic password or verified TLS */
        char progress[FACT_TEXT_SIZE]; /* of a long step, for people */
        char pending_restart[FACT_TEXT_SIZE]; /* the settings that wait for one */
        char local_slots[FACT_TEXT_SIZE]; /* the logical slots that stay on this node */
        /* the unlogged tables of a primary or a stopped server, until it follows a primary */
        char unlogged[FACT_TEXT_SIZE];
        bool resumable; /* it is down, and keeps them if it is next started as the primary */
        bool examining; /* it stops or has stopped, and the agent has yet to find those two */
        bool awaits_delay; /* a delayed standby does not connect before it has replayed its WAL */
        uint64_t disk_used_permille; /* the engine works it out from disk_size and disk_free */
        uint64_t group_id; /* a hash that all servers of an observed cluster share */
        bool upgrades; /* the agent can do a major upgrade */
        uint64_t upgrade; /* the id in its marker: it starts no server until it knows the outcome */
        char upgrade_phase[FACT_TEXT_SIZE]; /* the last one of that upgrade that has succeeded */
        /* PostgreSQL's major version of the data; the engine works it out from "version" */
        uint64_t database_version;
        struct database_findings findings; /* a list, so it has no row; all members know it */
};

enum fact_type {
        FACT_FLAG, /* bool */
        FACT_NUMBER, /* uint64_t */
        FACT_DURATION, /* usec_t; its key ends with _usec for an agent, and with _ms in the API */
        FACT_TEXT, /* char[FACT_TEXT_SIZE] */
};

struct fact {
        const char *key;
        size_t offset;
        enum fact_type type;
        /* In reports, so it is a format. With a tag, the other members and the API get the fact. */
        uint8_t tag;
        bool is_private; /* only the members get it, and not the API */
        bool is_news; /* a change is reported at once, because somebody decides by it */
        bool is_always_sent; /* by the agents; otherwise they leave it out while it is not set */
};

/* Ends with a row without a key. */
extern const struct fact fact_table[];

/* The key in an agent's status, or in the API, with its unit if it has one. */
struct fact_key {
        char s[48];
};
struct fact_key fact_agent_key(const struct fact *f);
struct fact_key fact_api_key(const struct fact *f);

/* Whether it is true, not 0, or not empty. */
bool fact_is_set(const struct fact *f, const struct database_facts *facts);
/* For all types but FACT_TEXT. */
uint64_t fact_number(const struct fact *f, const struct database_facts *facts);
void fact_set_number(const struct fact *f, struct database_facts *facts, uint64_t number);
/* For FACT_TEXT. A text that does not fit is cut; NULL is the empty one. */
const char *fact_text(const struct fact *f, const struct database_facts *facts);
void fact_set_text(const struct fact *f, struct database_facts *facts, const char *text);

/* Whether they differ in a fact that is news. */
bool facts_have_news(const struct database_facts *a, const struct database_facts *b);
