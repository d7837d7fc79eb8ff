/* What the rules share: the list that they add to. */
#pragma once

#include <string.h>

#include "daemon/problems/problems.h"
#include "election/base/status/proofs.h"
#include "system/json.h"

/* What is being judged. */
struct subject {
        json_t *list;
        const char *service; /* or NULL */
        const char *node; /* or NULL */
        bool is_master; /* @node holds the lease of @service */
};

/* Returns the new entry, which the list owns. */
json_t *problem_add(const struct subject *s, enum problem_code code, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Replaces the code's general advice. */
void problem_advise(json_t *problem, const char *format, ...) __attribute__((format(printf, 2, 3)));
void problem_escalate(json_t *problem);

void problems_of_cluster(json_t *list, const json_t *status);
void problems_of_closing(json_t *list, const json_t *status);
void problems_of_links(json_t *list, const json_t *status);
/* Whether a link between two members other than @name is broken. */
bool problems_link_is_broken_without(const json_t *status, const char *name);
void problems_of_etcd(const struct subject *s, const json_t *etcd);
void problems_of_members_store(const struct subject *s, const char *here, const json_t *member);
void problems_of_service(json_t *list, const json_t *status, const json_t *service);
void problems_of_removed_service(json_t *list, const json_t *service);
void problems_of_node(const struct subject *s, const json_t *status, const json_t *service,
                      const json_t *node);
void problems_of_options(const struct subject *s, const json_t *node);
/* @whose is a phrase such as "failoverd's". */
void problems_of_disk_space(const struct subject *s, const json_t *disk, const char *whose);
/* Returns whether one of the node's failed proofs says the same as @reason. */
bool problems_of_failed_proofs(const struct subject *s, const json_t *service, const json_t *node,
                               const char *reason);
void problems_of_reach(const struct subject *s, const json_t *node);
void problems_of_delay(const struct subject *s, const json_t *service, const json_t *node);
void problems_of_missing_proofs(const struct subject *s, const json_t *service, const json_t *node);
/* Names the first probe that the node skips or does not have. */
void problems_of_unproved(const struct subject *s, const json_t *service, const json_t *node);
void problems_of_fence_device(const struct subject *s, const json_t *member);
/* By the word of its fence device. */
bool problems_member_is_off(const json_t *status, const char *name);
void problems_of_fencing(const struct subject *s, const json_t *status, const json_t *service);
void problems_of_replication(const struct subject *s, const json_t *replication);
/* Lowers the severity of problems that are in the list already. */
void problems_excuse_planned_work(const struct subject *s, const json_t *service);
/* Makes a notice of @problem, which @work such as "a restart on" @node causes. */
void problem_excuse(json_t *problem, const char *work, const char *node);
/* Comes late, because it lowers what the absence of a member has put on the list. */
void problems_of_maintenance(json_t *list, const json_t *status);
const json_t *problems_node_named(const json_t *service, const char *name);
void problems_excuse_kept(json_t *list, const json_t *status);

/* NULL if the member or its agent knows nothing of it. */
/* Whether the node of @s has to give that proof. */
bool proof_is_due(const struct subject *s, const json_t *service, enum proof_kind kind);
const json_t *proof_at(const json_t *node, enum proof_kind kind);
const char *proof_why_absent(const json_t *service);
/* For an entry of a node's "proofs". */
bool proof_is_old(const json_t *proof);

/* crashes.c */
/* A new value for "recent.crashes". */
json_t *crashes_in(const json_t *history);
/* @change is one of @history. */
bool crashes_have_caused(const json_t *history, const json_t *change);
void problems_of_crashes(const struct subject *s, const json_t *status, const json_t *service);

/* absence.c */
struct absence {
        const json_t *list, *status, *member;
        const char *name; /* of @member */
};

bool problem_says_member_is_away(const json_t *problem);
/* Whether @problem is that @service lacks a standby or a vote, and only this member is to blame. */
bool absence_costs_redundancy(const struct absence *a, const json_t *problem,
                              const json_t *service);
/* Sets "caused_by" in each problem that follows from the absence of a member. */
void problems_name_causes(json_t *list, const json_t *status);

/* authors.c */
/* Of the commands of one name. Either can be NULL. */
struct last_commands {
        json_t *immediate, *scheduled;
};

void last_commands_note(struct last_commands *last, json_t *command);
/* The one whose order the master was carrying out at @time_msec, or NULL. */
json_t *command_in_force(const json_t *events, struct last_commands last, json_int_t time_msec);

/* entries.c */
enum { LENGTH_SIZE = 32 };
/* Milliseconds since 1970, or 0. */
json_int_t wall_msec_at(const json_t *entry, const char *path);
/* Such as "3.1 s" or "5 min". Returns @ret. */
const char *print_length(json_int_t msec, char ret[static LENGTH_SIZE]);
void set_text(json_t *entry, const char *key, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

static inline bool is_earlier(const json_t *entry, const json_t *other)
{
        return strcmp(text_at(entry, "at"), text_at(other, "at")) < 0;
}

/* loss.c */
/* Gives the @changes their "loss", and marks the @events that report on it. */
void loss_explain(const json_t *changes, const json_t *events);
/* The event that acknowledges @entry, or NULL. */
const json_t *loss_find_acknowledgement(const json_t *events, const json_t *entry);
bool loss_is_exact(const json_t *report);

/* What goes between a sentence and its reason, which may be empty. */
static inline const char *colon_before(const char *reason)
{
        return reason[0] ? ": " : "";
}
