/* What the executor's hello says: where the database is, and how it is to be handled. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/endpoint.h"
#include "election/base/names.h"
#include "election/base/time.h"

enum {
        PATH_SIZE = 1024, /* bytes of a path, with the final NUL */
        PATH_MAX_GIVEN = 896, /* longest configured path; the rest is for our file names */
        SETTING_SIZE = 1025, /* bytes of a text from the configuration, with the final NUL */
        TEXT_SIZE = 256, /* bytes of an error or reason, with the final NUL */
        COMMAND_ARGS_MAX = 32, /* arguments of a configured command */
};

/* A node that has this database. */
struct member {
        char name[NAME_SIZE];
        char address[ADDRESS_SIZE]; /* numeric */
        char host_name[HOST_SIZE]; /* or empty; only the members in the settings have one */
        uint16_t port;
        bool is_upstream; /* no member, but what a standby cluster follows; it has only a name */
};

/* A command as a list of arguments; n is 0 for none. */
struct command {
        char *args[COMMAND_ARGS_MAX + 1];
        size_t n;
};

/* Which of the service's settings this node accepts. */
enum service_settings { SERVICE_SETTINGS_NONE, SERVICE_SETTINGS_SAFE, SERVICE_SETTINGS_ALL };

struct own_settings;

/* What all databases have, and what is the database's own. */
struct settings {
        char service[NAME_SIZE];
        char node[NAME_SIZE];
        char state_dir[PATH_SIZE];
        char data_dir[PATH_SIZE];
        char bin_dir[PATH_SIZE];
        char user[NAME_SIZE];
        char replication_user[NAME_SIZE];
        char passfile[PATH_SIZE]; /* empty: no password */
        bool trusts_members; /* the administrator wants no password */
        bool has_automatic_tls; /* the configuration has neither sslmode nor sslrootcert */
        /* Only in a job; see terms_apply(). */
        bool is_protected, has_automatic_password;
        char service_addresses
                [2 * SETTING_SIZE]; /* virtual and elastic IPs, with commas between them */
        uint16_t port;
        struct command start_command;
        struct command stop_command;
        usec_t health_interval;
        usec_t health_timeout;
        usec_t disk_timeout;
        uint64_t max_loss; /* bytes */
        uint16_t rise;
        uint16_t fall;
        bool may_rewind; /* what rejoin may do by itself */
        bool may_clone;
        bool may_flash_back;
        bool keep_diverged;
        enum service_settings service_settings;
        uint64_t clone_max_rate; /* bytes a second; 0: no limit */
        struct member members[MEMBERS_MAX];
        size_t n_members;
        char returning[MEMBERS_MAX][NAME_SIZE]; /* nodes that may be members again; or empty */
        struct own_settings *own;
};

/* What differs between the databases in that. */
struct settings_kind {
        uint16_t port; /* where a server listens unless told otherwise */
        /*
         * Reads the database's own part of @config, and puts it into one piece of memory, @s->own. It may fill in what
         * was not given of the rest. Returns 0, or -EINVAL with what is wrong in @why of TEXT_SIZE bytes.
         */
        int (*read_own)(const json_t *config, struct settings *s, char *why);
        /* Takes over from @next what can change while the server runs; or NULL. */
        void (*follow_own)(struct own_settings *own, const struct own_settings *next);
};

/*
 * Reads a hello. On failure returns -EINVAL, with what is wrong in @why of TEXT_SIZE bytes.
 * Release with settings_done().
 */
int settings_parse(const json_t *hello, const struct settings_kind *kind, struct settings *ret,
                   char *why);

/* Moves the reloadable settings from @next, a later hello, into @s. The caller still releases @next. */
void settings_follow(struct settings *s, struct settings *next);

void settings_done(struct settings *s);

/* The one among the members that is this node, or NULL. */
const struct member *settings_self(const struct settings *s);

/* Whether the configuration says nothing about the password. Not after terms_apply() has given one. */
bool settings_leave_password_open(const struct settings *s);

/* Reads {"name","address","port"}. Returns 0, or -EINVAL. */
int settings_parse_member(const json_t *object, const struct settings_kind *kind,
                          struct member *ret);

/*
 * For read_own(): these read the member @name of @object, and leave @ret as it is if that is absent or null.
 * They return 0, or -EINVAL with the reason in @why. A path must be absolute; its @ret has PATH_SIZE bytes.
 */
int settings_text(const json_t *object, const char *name, char *ret, size_t size, char *why);
int settings_path(const json_t *object, const char *name, char *ret, char *why);
int settings_number(const json_t *object, const char *name, uint64_t min, uint64_t max,
                    uint64_t *ret, char *why);
int settings_duration(const json_t *object, const char *name, usec_t *ret, char *why);
