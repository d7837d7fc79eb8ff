/* Reading what only MariaDB's agent needs: where its programs and its socket are. */
#include "actions/mysql/base/base.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "election/base/memory.h"
#include "election/base/try.h"
#include "system/distribution.h"

#define PORT_DEFAULT 3306
#define COPY_PORT_DEFAULT 4444

/* Below bin_dir if that is given, as in an unpacked archive; else where distributions have them. */
static void find_server(const struct settings *s, char ret[static PATH_SIZE])
{
        static const char *const usual[] = { "/usr/sbin", "/usr/libexec", "/usr/bin" };
        static const char *const names[] = { "mariadbd", "mysqld" };
        bool is_given = s->bin_dir[0] != '\0';

        for (size_t i = 0; i < (is_given ? 1 : sizeof(usual) / sizeof(usual[0])); i++) {
                for (size_t k = 0; k < sizeof(names) / sizeof(names[0]); k++) {
                        snprintf(ret, PATH_SIZE, "%.*s/%s", PATH_MAX_GIVEN,
                                 is_given ? s->bin_dir : usual[i], names[k]);
                        if (access(ret, X_OK) == 0)
                                return;
                }
        }
        ret[0] = '\0';
}

static int read_tls(const json_t *config, struct tls_files *ret, char *why)
{
        static const char *const modes[] = { "disable", "prefer", "require", "verify-full" };
        char mode[NAME_SIZE] = "prefer";

        TRY(settings_text(config, "sslmode", mode, sizeof(mode), why));
        TRY(settings_path(config, "sslrootcert", ret->rootcert, why));
        TRY(settings_path(config, "sslcert", ret->cert, why));
        TRY(settings_path(config, "sslkey", ret->key, why));
        for (ret->mode = TLS_DISABLE; ret->mode <= TLS_VERIFY; ret->mode++)
                if (strcmp(mode, modes[ret->mode]) == 0)
                        return 0;
        snprintf(why, TEXT_SIZE, "sslmode must be disable, prefer, require or verify-full");
        return -EINVAL;
}

static void follow_own(struct own_settings *own, const struct own_settings *next)
{
        own->tls = next->tls;
        own->syncs_relay_log = next->syncs_relay_log;
}

static int read_own(const json_t *config, struct settings *s, char *why)
{
        struct own_settings *own = must_alloc(1, sizeof(*own));
        uint64_t copy_port = COPY_PORT_DEFAULT;
        int r;

        snprintf(own->socket, sizeof(own->socket), "%s", distribution_find("")->mysql_socket);
        own->syncs_relay_log = !json_is_false(json_object_get(config, "sync_relay_log"));
        s->own = own;
        TRY(read_tls(config, &own->tls, why));
        r = settings_path(config, "socket", own->socket, why);
        if (r == 0)
                r = settings_path(config, "config_file", own->config_file, why);
        if (r == 0)
                r = settings_number(config, "copy_port", 1, UINT16_MAX, &copy_port, why);
        if (r < 0)
                return r;
        own->copy_port = (uint16_t)copy_port;
        find_server(s, own->server);
        if (s->bin_dir[0] == '\0')
                snprintf(s->bin_dir, sizeof(s->bin_dir), "/usr/bin");
        return 0;
}

const struct settings_kind mysql_settings = { .port = PORT_DEFAULT,
                                              .read_own = read_own,
                                              .follow_own = follow_own };
