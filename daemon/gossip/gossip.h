/*
 * This node as a member of its gossip pool: the core of election/gossip over real sockets, with a
 * keyring, a file that remembers the others, and whoever wants to hear of all that.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conf/conf.h"
#include "election/gossip/gossip.h"

struct event_base;
struct gossiper;

/*
 * Called from the loop with an effect that is the listener's; valid during the call, in which no other
 * function of this file may be called but those that only look.
 */
typedef void gossip_listener(void *userdata, const struct gossip_effect *effect);

/*
 * Joins the pool. @all hears each effect that is not an answer. Returns 0 or a negative errno, of a
 * socket for example: failoverd goes on without gossip then. @is_new: this member has never been part of a cluster.
 */
int gossiper_new(struct event_base *base, const struct conf *conf, bool is_new,
                 gossip_listener *all, void *userdata, struct gossiper **ret);
void gossiper_free(struct gossiper *g);

/* The members of the cluster have changed: where they are is where we look for the pool. */
void gossiper_members_changed(struct gossiper *g);

/*
 * The configuration has others than @before: its tags are ours from now on, and whom it names is looked for. What
 * is the same there leaves alone what people have changed since.
 */
void gossiper_configured(struct gossiper *g, const struct conf_gossip *before);
/* "KEY=VALUE" of the configuration, as the core wants them; the texts are in @ret_text. */
size_t gossiper_split_tags(char *const *tags, char ret_text[static GOSSIP_TAGS_BYTES_MAX],
                           struct gossip_tag ret[static GOSSIP_TAGS_BYTES_MAX / 4]);

/*
 * Gives the core an order (GOSSIP_LEAVE to GOSSIP_ASK); its time and number are set here. @answered
 * gets all that comes for it, GOSSIP_ANSWERED last. NULL: nobody waits. Returns the number.
 */
uint64_t gossiper_order(struct gossiper *g, struct gossip_event *order, gossip_listener *answered,
                        void *userdata);
/* By whom a pool is joined, and whether what was said there before is heard, too. */
struct gossip_contacts {
        const struct contact *list;
        size_t n;
        bool replay;
};
/* GOSSIP_JOIN, for which names are looked up first; answered as gossiper_order() says. */
uint64_t gossiper_join(struct gossiper *g, const struct gossip_contacts *by,
                       gossip_listener *answered, void *userdata);
/* Whoever waits for @number has gone. */
void gossiper_forget(struct gossiper *g, uint64_t number);
/* Something that is not answered: GOSSIP_DOUBT, GOSSIP_VOUCHED, GOSSIP_RESPOND. */
void gossiper_tell(struct gossiper *g, struct gossip_event *event);

/* Orders the keys of all members, as a query. @key is as in the configuration, NULL for a list. */
uint64_t gossiper_order_keys(struct gossiper *g, enum gossip_key_order order, const char *key,
                             gossip_listener *answered, void *userdata, const char **ret_problem);

/* The talk with another member of the cluster: see keyring.h. The second returns whether both are undecided. */
void gossiper_greet(const struct gossiper *g, bool has_tls, struct buffer *b);
bool gossiper_hear_keys(struct gossiper *g, bool has_tls, struct raw message, struct buffer *reply);
/* A new member with TLS stays alone until it hears of the cluster's key, or decides. */
bool gossiper_is_undecided(const struct gossiper *g);
void gossiper_decide_keys(struct gossiper *g);
/* Makes the first key of a cluster that @is_closed by now, or stops waiting for one that will not come. */
void gossiper_follow_stage(struct gossiper *g, bool is_closed);

/* Hears what @all hears, and the log, until it is removed. */
void gossiper_listen(struct gossiper *g, gossip_listener *listener, void *userdata);
void gossiper_unlisten(struct gossiper *g, void *userdata);

/* A line of the log, for those who listen: they get it as a GOSSIP_NOTE with a text. */
void gossiper_log(struct gossiper *g, const char *text);

/* For looking only. */
const struct gossip *gossiper_core(const struct gossiper *g);
const char *gossiper_name(const struct gossiper *g);
bool gossiper_is_sealed(const struct gossiper *g);
/* What was said by other pools: with another key or label, or none. */
uint64_t gossiper_n_foreign(const struct gossiper *g);
/* Whom a GOSSIP_CHANGED is about; of one that is forgotten already only name and address are known. */
struct gossip_member gossiper_changed(const struct gossiper *g, const struct gossip_effect *e);
