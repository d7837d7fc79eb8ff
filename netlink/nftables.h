/* Transactions of nf_tables: tables, sets, chains and rules as netlink messages. */
#pragma once

#include <netinet/in.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include "netlink/internal.h"

enum { NFT_BATCH_SIZE = 96 * 1024 }; /* bytes; enough for the largest gate */

/* A transaction that is being written. What does not fit makes it fail with -EMSGSIZE. */
struct nft_batch {
        struct netlink *nl;
        uint8_t family; /* NFPROTO_..., and */
        const char *table; /* the table that the next messages are about */
        struct netlink_message message; /* the one that is being written */
        struct nlattr *expressions; /* its list, if it is a rule */
        uint32_t sequence_first;
        size_t n, last; /* bytes so far; where the last message begins */
        bool failed;
        _Alignas(struct nlmsghdr) uint8_t bytes[NFT_BATCH_SIZE];
};

struct nft_set {
        const char *name;
        uint32_t type; /* the number by which nft(8) knows how to print a key */
        uint32_t key_size;
        bool has_timeouts;
};

struct nft_chain {
        const char *name;
        uint32_t hook;
        int32_t priority;
};

/* Bytes of a packet. */
struct nft_field {
        enum nft_payload_bases base;
        uint32_t offset;
        uint32_t size;
};

void nft_begin(struct nft_batch *b, struct netlink *nl);
/* Carries out all of it or nothing. Returns the first error. */
int nft_commit(struct nft_batch *b);
/* Only asks whether the kernel would accept it. */
int nft_check(struct nft_batch *b);

/* Borrows @name until the transaction ends. */
void nft_use_table(struct nft_batch *b, uint8_t family, const char *name);
void nft_add_table(struct nft_batch *b, const char *comment);
/* The table need not exist. */
void nft_delete_table(struct nft_batch *b);

void nft_add_set(struct nft_batch *b, const struct nft_set *set);
/* With a @timeout_msec of 0, the element never expires. */
void nft_add_element(struct nft_batch *b, const struct nft_set *set, const void *key,
                     uint64_t timeout_msec);
/* Makes the transaction fail with -ENOENT if the element has expired. */
void nft_delete_element(struct nft_batch *b, const struct nft_set *set, const void *key);

void nft_add_chain(struct nft_batch *b, const struct nft_chain *chain);

/* A rule is nft_rule(), any number of loads each followed by a test, and one verdict. */
void nft_rule(struct nft_batch *b, const struct nft_chain *chain);
void nft_load_meta(struct nft_batch *b, enum nft_meta_keys key);
void nft_load_field(struct nft_batch *b, struct nft_field field);
void nft_test_equal(struct nft_batch *b, const void *bytes, size_t n);
void nft_test_bit(struct nft_batch *b, uint8_t bit);
void nft_test_in_set(struct nft_batch *b, const struct nft_set *set);
void nft_accept(struct nft_batch *b);
void nft_drop(struct nft_batch *b);
void nft_reject_with_reset(struct nft_batch *b);
/* Gives the packet, unchanged, to the transparent socket at @port. Without such a socket, it does nothing. */
void nft_divert(struct nft_batch *b, uint16_t port);

/* Calls @answer with a message for each table of every family. -EAGAIN: the list is incomplete. */
int nft_list_tables(struct netlink *nl, netlink_answer_fn *answer, void *userdata);

/* The table that a message of the kernel is about, or NULL. */
const char *nft_table_of(const struct nlmsghdr *header);

/* The keys of a set in the inet table @table. */
struct nft_keys {
        const struct nft_set *set;
        void *list; /* room for @n_max; further keys are left out */
        size_t n, n_max;
};

/* -ENOENT: there is no such set. */
int nft_list_keys(struct netlink *nl, const char *table, struct nft_keys *keys);
