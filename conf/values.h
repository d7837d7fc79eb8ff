/* The kinds of values an option can have: how they are read, printed and explained. Private. */
#pragma once

#include "conf/conf.h"

/* PostgreSQL versions that the agent knows how to promote and rewind. */
enum { POSTGRES_VERSION_MIN = 13, POSTGRES_VERSION_MAX = 99 };

struct conf_option;

struct conf_type {
        const char
                *noun; /* "a duration": what a bad value is not, and the reference's word for it */
        const char *accepted; /* "a number with us, ms, s, min, h or d": after "write" */

        /*
         * Reads @value into @field, which is zero or holds a value of this type. Returns 0, -EINVAL
         * if it is no such value, -ERANGE if it is not between min and max of @option.
         */
        int (*parse)(const struct conf_option *option, const char *value, void *field);

        /* Optional, for values of several words: the one that parse() refuses, or NULL. */
        const char *(*find_fault)(const struct conf_option *option, const char *value);

        /* Writes the text that parse() reads to the same, without quotes. */
        void (*print)(const struct conf_option *option, const void *field, FILE *file);

        void (*release)(void *field); /* NULL: owns nothing */
        size_t size; /* bytes of the field; 0: it is more than one */
        bool is_bare; /* needs no quotes in a file */
        const char *const *words; /* of a choice, in the order of the enum; ends with NULL */

        /*
         * Values that a list may have; 0: this is no list. parse() adds one to the field, a char **
         * that ends with NULL, where "" is the empty list; print() is for one of them. Without
         * parse() they are kept in the places, for conf_complete().
         */
        unsigned list_max;
};

extern const struct conf_type type_duration; /* usec_t */
extern const struct conf_type type_size; /* uint64_t */
extern const struct conf_type type_number; /* unsigned */
extern const struct conf_type type_version; /* unsigned; 0 or a major version of PostgreSQL */
extern const struct conf_type type_port; /* uint16_t; 0 where that is the default */
extern const struct conf_type type_bool; /* bool */
extern const struct conf_type type_text; /* char *; may be empty */
extern const struct conf_type type_conninfo; /* char *; may be empty */
extern const struct conf_type type_slot; /* char *; may be empty */
extern const struct conf_type type_command; /* the same */
extern const struct conf_type type_path; /* char *; absolute; empty where that is the default */
extern const struct conf_type type_name; /* char *; as name_is_valid() */
extern const struct conf_type type_interface; /* char *; of the network */
extern const struct conf_type type_label; /* char *; of an address; may be empty */
extern const struct conf_type type_address; /* struct address */
extern const struct conf_type type_prefix; /* struct conf_vip: address and prefix */
extern const struct conf_type type_provider; /* char *; of an elastic address */
extern const struct conf_type type_address_text; /* char *; empty where that is the default */
extern const struct conf_type type_url; /* char *; may be empty */
extern const struct conf_type type_route_tables; /* a list of texts */
extern const struct conf_type type_domains; /* a list of texts */
extern const struct conf_type type_member_address; /* its field is the whole struct conf_member */
extern const struct conf_type type_host_name;
extern const struct conf_type type_etcd_endpoints; /* likewise */
extern const struct conf_type type_routes, type_rules; /* likewise */
extern const struct conf_type type_members; /* a list of names */
extern const struct conf_type type_site; /* char[NAME_SIZE]; a name, or empty */
extern const struct conf_type type_standbys; /* struct conf_standbys */
extern const struct conf_type type_log_level; /* choices: an enum each */
extern const struct conf_type type_profile;
extern const struct conf_type type_role;
extern const struct conf_type type_when;
extern const struct conf_type type_hook_point;
extern const struct conf_type type_need;
extern const struct conf_type type_mode;
extern const struct conf_type type_on_crash;
extern const struct conf_type type_gate;
extern const struct conf_type type_fencing, type_fence_failure, type_watchdog_mode;
extern const struct conf_type type_replication;
extern const struct conf_type type_sync_site;
extern const struct conf_type type_tls_use, type_trust, type_service_settings;
extern const struct conf_type type_sslmode;
extern const struct conf_type type_mysql_sslmode;
extern const struct conf_type type_rejoin; /* unsigned: bits of enum conf_rejoin */
extern const struct conf_type type_mysql_rejoin; /* unsigned: the place of the word in its list */
extern const struct conf_type type_gossip_profile;

extern const struct conf_type type_contacts; /* lists of texts: "ADDRESS" or "ADDRESS:PORT" */
extern const struct conf_type type_tags; /* "KEY=VALUE" */
extern const struct conf_type type_fence_options; /* "NAME=VALUE" */
extern const struct conf_type type_events; /* what a handler can be run for */
extern const struct conf_type type_key; /* char *; base64 of an AES key; may be empty */
extern const struct conf_type type_pool_label; /* char *; may be empty */
extern const struct conf_type type_endpoint; /* char *; "ADDRESS:PORT"; may be empty */

/* For the types of texts: a copy of @value in the char * at @field; and what goes with it. */
int text_set(const char *value, void *field);
void text_print(const struct conf_option *option, const void *field, FILE *file);
void text_release(void *field);

/* The same for lists of texts. */
int add_text(const char *value, void *field);
void release_texts(void *field);

enum {
        DURATION_SIZE = 32, /* bytes for a printed duration */
        RANGE_SIZE = 2 * DURATION_SIZE + 16, /* bytes for a printed range */
};

/* @length as text, for a sentence: duration(length).s */
struct duration_text {
        char s[DURATION_SIZE];
};
struct duration_text duration(usec_t length);

/* What @option accepts, "from 500ms to 1h", in @ret. */
const char *print_range(const struct conf_option *option, char *ret, size_t size);
