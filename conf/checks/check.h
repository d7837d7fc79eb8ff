/*
 * The checks of options against one another, for each kind of block: see struct conf_section. All return 0, or -EINVAL
 * with a complaint. Private.
 */
#pragma once

#include "conf/internal.h"

int check_cluster(const struct loading *l, const void *block); /* check-cluster.c */
int check_member(const struct loading *l, const void *block);
int check_tls(const struct loading *l, const void *block); /* tls.c */
int check_etcd(const struct loading *l, const void *block); /* etcd.c */
int check_service(const struct loading *l, const void *block); /* check-service.c */
void complete_demotion(const struct loading *l, struct conf_service *s);
int check_replication(const struct loading *l, const struct conf_service *s);
int check_database(const struct loading *l, const void *block); /* check-database.c; of any kind */
int check_agent(const struct loading *l, const void *block);
int check_elastic_ip(const struct loading *l, const void *block); /* elastic-ip.c */
int complete_observer(const struct loading *l, void *block);
int check_vip(const struct loading *l, const void *block); /* check-vip.c */
int check_gossip(const struct loading *l, const void *block); /* check-gossip.c */
int check_handler(const struct loading *l, const void *block);
int check_check(const struct loading *l, const void *block); /* check-scripts.c */
int check_hook(const struct loading *l, const void *block);
int check_fence(const struct loading *l, const void *block); /* check-fence.c */
int check_watchdog(const struct loading *l, const void *block); /* check-watchdog.c */
void complete_watched_release(const struct loading *l, struct conf_service *s);
int check_watched_release(const struct loading *l, const struct conf_service *s);

/* Whether machines can have these addresses. check-address.c */
int check_member_address(const struct loading *l, const struct conf_member *m);
int check_vip_address(const struct loading *l, const struct conf_vip *vip);
int check_advertised_address(const struct loading *l);
int check_vip_routing(const struct loading *l, const struct conf_vip *vip);
