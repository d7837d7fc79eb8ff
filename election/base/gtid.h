/*
 * Sets of GTIDs, by which MariaDB and MySQL say which transactions a server has. A set is a value of limited size. What
 * does not fit is left out, the lowest numbers first, and the set is marked as partial.
 *
 * MySQL's is a set in the usual sense: intervals of numbers for each UUID, and since 8.3 for each tag of it.
 *
 * MariaDB's is what gtid_binlog_state says: the last transaction of each server in each domain. The transactions of a
 * domain are one row of numbers, whoever wrote them, so two servers have the same ones up to the last that both know,
 * and go different ways behind it. A server that was copied from another one does not know who wrote what before.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"

enum gtid_kind {
        GTID_NONE, /* an empty set, or none */
        GTID_MARIADB,
        GTID_MYSQL,
        /* MySQL's, where a digest of 48 bits stands for UUID and tag: for comparisons */
        GTID_MYSQL_DIGESTS,
};

enum {
        GTID_TAG_SIZE = 33, /* with the final NUL */
        GTID_SET_BYTES_MAX = 900, /* coded; thirty UUIDs, or three hundred gaps */
        /* one more than that has its place until something is left out */
        GTID_RANGE_BYTES_MAX = 80,
        GTID_RANGES_MAX = 2000, /* that gtid_parse() reads */
        GTID_ERROR_SIZE = 160, /* of its complaint, with the final NUL */
        /* enough to print all but the most ragged sets, with the final NUL */
        GTID_TEXT_SIZE = 4096,
};

/* Transactions of one source, from @first to @last. */
struct gtid_range {
        /* MySQL: the UUID. MariaDB: domain and server, 32 bits each, the highest byte first */
        uint8_t source[16];
        char tag[GTID_TAG_SIZE]; /* MySQL only */
        /* 0: MariaDB's, and nobody knows which of those before @last are of this server */
        uint64_t first;
        uint64_t last;
};

struct gtid_set {
        enum gtid_kind kind;
        bool partial; /* what is not in it may be there all the same */
        uint64_t n_left_out; /* of MySQL's transactions, for want of room; not sent or printed */
        size_t n;
        /* ranges in their order; see gtid_next() */
        uint8_t bytes[GTID_SET_BYTES_MAX + GTID_RANGE_BYTES_MAX];
};

/*
 * Reads what a server or gtid_print() prints, also several sets with commas between them, which are joined. Returns 0,
 * or -EINVAL and why in @ret_error.
 */
int gtid_parse(const char *text, struct gtid_set *ret, char ret_error[static GTID_ERROR_SIZE]);

/* As the server prints it, without white space. A list that was cut short, or is partial, ends in "...". */
void gtid_print(const struct gtid_set *s, char *ret, size_t size);

/* Adds transactions of the kind @kind to @s, which is of that kind or empty. */
void gtid_add(struct gtid_set *s, enum gtid_kind kind, const struct gtid_range *r);

/* Whether all of @b is in @a. A partial @b never is, and a partial @a may have it without saying so. */
bool gtid_contains(const struct gtid_set *a, const struct gtid_set *b);

/*
 * What is in @a and not in @b, into @ret unless that is NULL. Returns how many transactions these are, also if not all
 * of them fit. If @b is partial, some of them may be in it.
 */
uint64_t gtid_subtract(const struct gtid_set *a, const struct gtid_set *b, struct gtid_set *ret);

/* Whether @s names the last transaction of @r, or a later one of the same source. */
bool gtid_knows(const struct gtid_set *s, const struct gtid_range *r);

/*
 * How many transactions it has: on MariaDB the sum of the highest number of each domain. On MySQL
 * those that were left out count too, which is exact if none was added twice.
 */
uint64_t gtid_count(const struct gtid_set *s);

/*
 * Writes @s into at most @max bytes, at least one. A set of MySQL that does not fit is written with digests, and of what
 * does not fit then, a part is left out. Returns how many.
 */
size_t gtid_encode(const struct gtid_set *s, uint8_t *ret, size_t max);
/* Reads all @n bytes. Returns false if they are no set that a server can have; what is left of one may be none. */
bool gtid_decode(const uint8_t *bytes, size_t n, struct gtid_set *ret);

/* The ranges of a set in their order: by source, tag, and number. */
struct gtid_cursor {
        enum gtid_kind kind;
        struct reader rest;
        struct gtid_range range; /* the one at which it stands */
};

struct gtid_cursor gtid_begin(const struct gtid_set *s);
bool gtid_next(struct gtid_cursor *c);

/* Below, at or above 0: the source of @a comes before, is, or comes behind that of @b. */
int gtid_compare_sources(const struct gtid_range *a, const struct gtid_range *b);

/* MariaDB's two parts of a source. */
uint32_t gtid_domain(const struct gtid_range *r);
uint32_t gtid_server(const struct gtid_range *r);
void gtid_set_mariadb_source(struct gtid_range *r, uint32_t domain, uint32_t server);
