/* The handlers that routes.c names. Each gets a request that is authorized and has a method of its route. */
#pragma once

#include "daemon/access/edit.h"
#include "daemon/api/internal.h"
#include "daemon/api/monitoring/health.h"
#include "daemon/hazards/hazards.h"
#include "daemon/problems/problems.h"

struct gossiper;

typedef void plain_handler(struct api *a, struct http_request *r);
typedef void form_handler(struct api *a, struct http_request *r, const struct form *form);
typedef void member_handler(struct api *a, struct http_request *r, const char *id);
typedef void service_handler(struct api *a, struct http_request *r, const struct api_target *t);
typedef void gossip_handler(struct gossiper *g, struct http_request *r, const struct form *form);

/* A part of the access policy, and what each method does with it. */
struct auth_resource {
        const char *table;
        edit_action *get, *put, *delete;
};

/* auth/ */
void api_auth(struct api *a, struct http_request *r, const struct auth_resource *resource,
              const char *name);
edit_action api_auth_is_enabled;

/* etcd/ */
plain_handler api_keys, api_version, api_stats_self, api_stats_leader, api_stats_store;
plain_handler api_machines, api_members_v1, api_members_v2;
member_handler api_member_token, api_member_promote;

/* monitoring/ */
plain_handler api_metrics, api_patroni_metrics;
/* A question, and what it points to. */
struct health_facts {
        struct health_question question;
        struct instant now;
        struct node_service_view view;
        char texts[GOSSIP_TAGS_BYTES_MAX];
        struct gossip_tag tags[GOSSIP_TAGS_BYTES_MAX / 4];
};
/* Finds them, and gives the answer to @r the header with the epoch. */
void api_health_find(struct api *a, struct http_request *r, const struct api_target *t,
                     struct health_facts *ret);
void api_health(struct api *a, struct http_request *r, health_answer *answer,
                const struct api_target *t, const struct form *form);
/* Answers for a node that has no service. @answer may be NULL. */
void api_health_without_service(struct api *a, struct http_request *r, health_answer *answer);

/* status/ */
form_handler api_status, api_cluster_history;
service_handler api_cluster, api_history, api_lag_series;
/* The body of api_cluster(), with the members in the order of the service's. */
json_t *api_cluster_json(struct api *a, const struct api_target *t,
                         const struct node_service_view *v);

/* live/, page/ */
form_handler api_live;
plain_handler api_page;

/* service.c */
form_handler api_who_is_master;
service_handler api_reply_why_not, api_result, api_progress;
void api_order(struct api *a, struct http_request *r, enum node_order_type verb,
               const struct api_target *t, const struct form *form);

/* hazards.c */
#define API_HOW_TO_FORCE "; to go on anyway, add --force, or force=true over HTTP"
form_handler api_hazards;
/* Returns a new array; see hazards_find(). */
json_t *api_find_hazards(struct api *a, const struct hazard_order *order);
bool api_is_forced(const struct form *form);
/* Whether the caller agrees to the hazards with "needs_consent". */
bool api_accepts_loss(const struct form *form);
/* Refuses an order because the first of its @hazards needs force=true. */
void api_reply_hazardous(struct http_request *r, json_t *hazards);

/* drill.c */
service_handler api_drill;
service_handler api_acknowledge_lost;

/* procedures/ */
service_handler api_procedure;
form_handler api_procedure_runner;

/* maintenance.c */
form_handler api_maintenance_begin, api_maintenance_restart, api_maintenance_end;

/* settings.c */
service_handler api_settings, api_settings_propose, api_settings_apply;

/* config.c */

plain_handler api_config, api_config_propose, api_config_apply;
/* Adds "config_behind" to each of the @members in the status whose files are not as the cluster's changes have left them. */
void api_put_config(const struct api *a, json_t *members);

/* survey.c */
service_handler api_survey, api_survey_renew;
/* Whether the nodes' answers speak against that major upgrade, or are missing. */
bool api_survey_objects(const struct api *a, const struct api_target *t, unsigned version,
                        bool is_forced, char ret_why[static PROBLEM_TEXT_SIZE]);

/* backup.c, drain.c, tls.c */
form_handler api_backup, api_drain, api_secede;
form_handler api_tls, api_tls_token, api_tls_certificate, api_tls_revoke;

/* gossip.c: calls @handler if gossip runs. */
void api_gossip(struct api *a, struct http_request *r, gossip_handler *handler);
gossip_handler api_gossip_state, api_gossip_members, api_gossip_rtt, api_gossip_monitor;
gossip_handler api_gossip_event, api_gossip_query, api_gossip_tags;
gossip_handler api_gossip_join, api_gossip_leave, api_gossip_force_leave, api_gossip_keys;
