/* The table of all options, and the blocks that they stand in. Private to the room. */
#pragma once

#include "conf/conf.h"
#include "conf/values.h"

/* In the members of a service: all with role member, whichever others are named. */
#define CONF_ALL_MEMBERS "*"

/* How a change of an option takes effect; change.c has what to type. */
enum conf_effect {
        BY_NOTHING, /* nobody has thought about it: a test finds that */
        BY_RELOAD,
        BY_RESTART, /* of failoverd here, which moves nothing */
        BY_STANDBY, /* the same, while another member is the master */
        BY_ALL, /* the same, of all members, one after the other */
        BY_STOP, /* failoverd and the database are stopped on all members at one time */
        BY_MEMBER, /* "failoverctl member": the cluster keeps the list itself */
        EFFECTS,
};

/* Whether an option can be changed over the network, by "failoverctl config"; see conf/edit.h. */
enum conf_sharing {
        LOCAL, /* programs, users, paths, addresses, secrets, access, and what differs by node */
        SHARED,
        SHARED_WITH_MEMBERS, /* as the member list changes; an operator does not set it */
};

extern const char *const conf_effects[EFFECTS]; /* in a word, for the reference */

struct loading;

/*
 * A kind of block: how it is written, and where its structures are. The structure of a block with a title begins with
 * the title, a char *; that of a database with struct conf_database.
 */
struct conf_section {
        const char *name;
        const char *parent; /* the block in which it is written; NULL: in none */
        bool is_titled; /* NAME "TITLE" { } */
        bool is_database; /* of which a service has one, of any kind */

        /* All offsets are in the structure of the parent, or in struct conf. */
        size_t at; /* of the one block, if it has no size; otherwise of pointers to blocks */
        size_t size; /* bytes of a block */
        /* of the number of pointers, a size_t; 0: there is one pointer, which may be NULL */
        size_t n_at;
        unsigned max; /* so many pointers fit */
        const char *plural; /* "members in a cluster", for a complaint about too many */

        /*
         * What no option can do for itself, when all are known: values that follow from others, then checks. complete()
         * is called for a block before those in it, check() after them. Both return 0, or -EINVAL with a complaint.
         * NULL: nothing to do.
         */
        int (*complete)(const struct loading *l, void *block);
        int (*check)(const struct loading *l, const void *block);
        const char *meaning;
};

extern const struct conf_section conf_sections[];
extern const size_t conf_n_sections;

enum { CONF_SECTIONS_MAX = 24 };

struct conf_option {
        const char *section; /* the name of the block in which it stands */
        const char *key;
        const struct conf_type *type;
        size_t offset; /* of the field in the structure of the section */
        enum conf_effect effect;
        enum conf_sharing sharing;
        bool is_secret; /* not repeated in words */
        uint64_t min; /* for durations, sizes and numbers: what is accepted, both included */
        uint64_t max;

        /*
         * As written in a file: one for all, or one for each profile. None at all: the option must
         * be given, or, with `computed`, conf.c finds the value when everything else is known.
         */
        const char *defaults[CONF_PROFILES];
        const char *computed; /* the phrase for the reference */
        const char *meaning;
};

extern const struct conf_option conf_options[];
extern const size_t conf_n_options;

/* The option @key of a block called @section, or NULL. */
const struct conf_option *conf_option_find(const char *section, const char *key);

/* The option of @section that follows @o in the table, the first one for NULL, or NULL behind the last. */
const struct conf_option *conf_option_next(const struct conf_section *section,
                                           const struct conf_option *o);

/* Whether @key is an option that takes a list, in any block. */
bool conf_option_is_list(const char *key);

/* The default in @profile, or NULL if there is none in the table. */
const char *conf_option_default(const struct conf_option *option, enum conf_profile profile);

/* The kind of block called @name, or NULL. */
const struct conf_section *conf_section_find(const char *name);

/* The field of @option in the structure @object of its section. */
static inline void *conf_option_field(const struct conf_option *option, void *object)
{
        return (char *)object + option->offset;
}

/* The value that @option has in the structure @object of @conf, as it stands in a file. The caller frees it. */
char *conf_value_text(const struct conf *conf, const struct conf_option *option,
                      const void *object);

/* Block @i of the kind @section in the structure @parent, or in a struct conf; NULL behind the last. blocks.c */
void *conf_block_get(const struct conf_section *section, const void *parent, size_t i);

/*
 * Adds a block of the kind @section, which has room for it, with a copy of @title if blocks of this kind have one.
 * Returns its structure.
 */
void *conf_block_add(const struct conf_section *section, void *parent, const char *title);

/* Whether blocks of the kind @inner are written right inside of those of @outer, or in the file for NULL. */
bool conf_section_is_inside(const struct conf_section *inner, const struct conf_section *outer);

/*
 * Calls @function for each block that is written right inside of @parent, a block of the kind @section, or of the struct
 * conf @parent if that is NULL, in the order of the table. Stops at the first answer that is not 0, and returns it.
 */
typedef int (*conf_block_function)(const struct conf_section *section, void *block, void *userdata);
int conf_each_inner(const struct conf_section *section, const void *parent,
                    conf_block_function function, void *userdata);
