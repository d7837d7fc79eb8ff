/* Reading PostgreSQL's part of the executor's hello. */
#include "actions/postgres/own-settings.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "election/base/memory.h"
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

static int take_version(const json_t *config, const struct settings *s, struct own_settings *own,
                        char *why)
{
        uint64_t version = 0;
        int r;

        r = settings_number(config, "version", 0, 1000, &version, why);
        if (r < 0)
                return r;
        own->major = version > 0 ? (unsigned)version : find_version(s);
        own->facts = version_facts(own->major);
        if (own->facts)
                return 0;
        snprintf(why, TEXT_SIZE,
                 version > 0 ? "version must be a major version from 13 on"
                             : "version is not set, and cannot be detected on this node");
        return -EINVAL;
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
            take_version(config, s, own, why) < 0)
                return -EINVAL;
        own->trusts_members = json_is_true(json_object_get(config, "trust_members")) &&
                              !json_is_true(json_object_get(config, "trust_members_warns"));
        own->demands_password = json_is_false(json_object_get(config, "trust_members"));
        own->takes_service_settings = !json_is_false(json_object_get(config, "service_settings"));
        if (s->bin_dir[0] == '\0')
                distribution_find_postgres("", own->major, s->bin_dir, sizeof(s->bin_dir));
        if (own->socket_dir[0] == '\0')
                snprintf(own->socket_dir, sizeof(own->socket_dir), "/var/run/postgresql");
        snprintf(own->dbname, sizeof(own->dbname), "postgres");
        return 0;
}

static void follow_own(struct own_settings *own, const struct own_settings *next)
{
        own->tls = next->tls;
        own->trusts_members = next->trusts_members;
        own->demands_password = next->demands_password;
        own->takes_service_settings = next->takes_service_settings;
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
