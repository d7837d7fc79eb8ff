/* Reading PostgreSQL's part of the executor's hello. */
#include "actions/postgres/own-settings.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/distribution.h"

enum { UNTESTED_VERSIONS = 10 }; /* how many versions beyond VERSION_NEWEST are searched for */

static bool is_installed(const struct settings *s, unsigned version)
{
        char path[PATH_SIZE + 32];

        distribution_find_postgres("", version, path, sizeof(path));
        return s->bin_dir[0] == '\0' ? access(path, X_OK) == 0 : strcmp(path, s->bin_dir) == 0;
}

/* The version of what is there, else the newest tested one that is installed, else an untested one; 0 if unknown. */
static unsigned find_version(const struct settings *s)
{
        char path[PATH_SIZE + 32];
        unsigned version = 0;
        FILE *f;

        snprintf(path, sizeof(path), "%s/PG_VERSION", s->data_dir);
        f = fopen(path, "re");
        if (f) {
                if (fscanf(f, "%3u", &version) != 1)
                        version = 0;
                (void)fclose(f); /* read only */
                return version;
        }
        for (version = VERSION_NEWEST; version_facts(version); version--)
                if (is_installed(s, version))
                        return version;
        for (version = VERSION_NEWEST + 1; version <= VERSION_NEWEST + UNTESTED_VERSIONS; version++)
                if (is_installed(s, version))
                        return version;
        return 0;
}

void own_settings_install(struct settings *s, const struct installation *i)
{
        static_assert((int)PATH_SIZE == (int)INSTALLATION_PATH_SIZE, "paths are copied whole");

        memcpy(s->data_dir, i->data_dir, PATH_SIZE);
        memcpy(s->bin_dir, i->bin_dir, PATH_SIZE);
        memcpy(s->own->config_file, i->config_file, PATH_SIZE);
        s->own->major = i->version;
        s->own->facts = version_facts(i->version);
}

/* As in "pg_ctlcluster 15 main start", "postgresql@15-main" or "/usr/pgsql-15/bin/pg_ctl". */
bool command_names_version(const struct command *c, unsigned version)
{
        size_t at, n;

        for (size_t i = 0; i < c->n; i++)
                if (path_find_version(c->args[i], version, &at, &n) &&
                    (i == 0 || c->args[i - 1][0] != '-' ||
                     at > 0)) /* not a timeout, as in "-t 15" */
                        return true;
        return false;
}

/* Such a command cannot start the new version, and sudo might not allow one with another number. */
static void drop_if_former(struct command *c, unsigned version, struct own_settings *own)
{
        if (!command_names_version(c, version))
                return;
        for (size_t i = 0; i < c->n; i++)
                free(c->args[i]);
        *c = (struct command){ 0 };
        own->ignores_commands = true;
}

static void take_formers(struct settings *s, const struct installations *all)
{
        for (size_t i = 0; i + 1 < all->n; i++) {
                s->own->former = all->list[i].version;
                s->own->has_moved |= strcmp(all->list[i].data_dir, s->data_dir) != 0;
                drop_if_former(&s->start_command, s->own->former, s->own);
                drop_if_former(&s->stop_command, s->own->former, s->own);
        }
}

int own_settings_resolve(struct settings *s, char *why)
{
        struct own_settings *own = s->own;
        struct installation now = own->configured;
        struct installations all;
        int r = installations_load(s->state_dir, &all);
        bool is_upgraded;

        /* Somebody who may not enter the directory asks for advice before failoverd has ever run. */
        if (r < 0 && r != -EACCES) {
                words_print(why, TEXT_SIZE, "cannot read %s/" INSTALLATIONS_FILE ": %s",
                            s->state_dir, strerror(-r));
                return -EINVAL;
        }
        is_upgraded = installations_apply(&all, &now);
        own_settings_install(s, &now);
        if (now.version == 0)
                now.version = find_version(s);
        if (!version_facts(now.version)) {
                snprintf(why, TEXT_SIZE,
                         own->configured.version > 0
                                 ? "version must be a major version from 13 on"
                                 : "version is not set, and cannot be detected on this node");
                now.version = VERSION_NEWEST; /* an agent that runs goes on */
                r = -EINVAL;
        }
        if (now.bin_dir[0] == '\0')
                distribution_find_postgres("", now.version, now.bin_dir, sizeof(now.bin_dir));
        own_settings_install(s, &now);
        own->former = 0;
        if (is_upgraded)
                take_formers(s, &all);
        return r == -EINVAL ? r : 0;
}

static int take_installation(const json_t *config, struct settings *s, char *why)
{
        struct installation *i = &s->own->configured;
        uint64_t version = 0;

        TRY(settings_number(config, "version", 0, 1000, &version, why));
        i->version = (unsigned)version;
        memcpy(i->data_dir, s->data_dir, PATH_SIZE);
        memcpy(i->bin_dir, s->bin_dir, PATH_SIZE);
        memcpy(i->config_file, s->own->config_file, PATH_SIZE);
        return own_settings_resolve(s, why);
}

static int read_own(const json_t *config, struct settings *s, char *why)
{
        struct own_settings *own = must_alloc(1, sizeof(*own));

        s->own = own;
        if (settings_path(config, "config_file", own->config_file, why) < 0 ||
            settings_path(config, "socket_dir", own->socket_dir, why) < 0 ||
            settings_text(config, "listen", own->listen, sizeof(own->listen), why) < 0 ||
            settings_text(config, "sslmode", own->tls.mode, sizeof(own->tls.mode), why) < 0 ||
            settings_path(config, "sslrootcert", own->tls.rootcert, why) < 0 ||
            settings_path(config, "sslcert", own->tls.cert, why) < 0 ||
            settings_path(config, "sslkey", own->tls.key, why) < 0 ||
            settings_text(config, "clone_command", own->clone_command, sizeof(own->clone_command),
                          why) < 0 ||
            settings_text(config, "initdb_options", own->initdb_options,
                          sizeof(own->initdb_options), why) < 0 ||
            settings_text(config, "upstream", own->upstream, sizeof(own->upstream), why) < 0 ||
            settings_text(config, "upstream_slot", own->upstream_slot, sizeof(own->upstream_slot),
                          why) < 0 ||
            take_installation(config, s, why) < 0)
                return -EINVAL;
        own->demands_password = json_is_false(json_object_get(config, "trust_members"));
        if (own->socket_dir[0] == '\0')
                snprintf(own->socket_dir, sizeof(own->socket_dir), "/var/run/postgresql");
        snprintf(own->dbname, sizeof(own->dbname), "postgres");
        return 0;
}

static void follow_own(struct own_settings *own, const struct own_settings *next)
{
        own->tls = next->tls;
        own->ignores_commands = next->ignores_commands;
        own->demands_password = next->demands_password;
        memcpy(own->initdb_options, next->initdb_options, sizeof(own->initdb_options));
        memcpy(own->upstream, next->upstream, sizeof(own->upstream));
        memcpy(own->upstream_slot, next->upstream_slot, sizeof(own->upstream_slot));
        memcpy(own->clone_command, next->clone_command, sizeof(own->clone_command));
}

const struct settings_kind postgres_settings = {
        .port = 5432,
        .read_own = read_own,
        .follow_own = follow_own,
};
