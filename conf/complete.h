/* What the files left out: defaults of the table, and values that follow from others. Private. */
#pragma once

#include "conf/conf.h"
#include "conf/loading.h"

/*
 * Fills the configuration, in which node and cluster exist, up: afterwards each field has its value, members
 * have their ids, and members and services are sorted. Returns 0, or -EINVAL with a complaint.
 */
int conf_complete(const struct loading *l);

/* What follows from other values, for each kind of block: see struct conf_section. */
int complete_node(const struct loading *l, void *block);
int complete_etcd(const struct loading *l, void *block); /* etcd.c */
int complete_tls(const struct loading *l, void *block);
int complete_service(const struct loading *l, void *block);
int complete_postgres(const struct loading *l, void *block);
int complete_gossip(const struct loading *l, void *block);
int complete_handler(const struct loading *l, void *block);
int complete_hook(const struct loading *l, void *block); /* check-scripts.c */

/* All members of the cluster that may hold a service may hold this one. */
void conf_let_all_hold(struct conf_service *s, const struct conf_cluster *cluster);
