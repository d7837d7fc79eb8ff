/* Settings that come from the environment and the command line of a process. */
#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

#include "daemon/failoverctl/patroni/formats.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"

enum { NAME_MAX_SIZE = 128 };

/* What follows PATRONI_, and where the setting is. The first row that fits counts; the rest of the name is the key. */
/* clang-format off */
static const struct {
        const char *pattern, *section;
} sections[] = {
        { "@(name|namespace|scope)",                  "" },
        { "restapi_@(username|password)",             "restapi.authentication." },
        { "ctl_@(username|password)",                 "ctl.authentication." },
        { "replication_*",                            "postgresql.authentication.replication." },
        { "superuser_*",                              "postgresql.authentication.superuser." },
        { "rewind_*",                                 "postgresql.authentication.rewind." },
        { "postgresql_@(listen|*_address|*_dir|pgpass)", "postgresql." },
        { "postgresql_bin_*",                         "postgresql.bin_name." },
        { "restapi_*",                                "restapi." },
        { "ctl_*",                                    "ctl." },
        { "etcd_*",                                   "etcd." },
        { "etcd3_*",                                  "etcd3." },
        { "consul_*",                                 "consul." },
        { "zookeeper_*",                              "zookeeper." },
        { "exhibitor_*",                              "exhibitor." },
        { "kubernetes_*",                             "kubernetes." },
        { "raft_*",                                   "raft." },
        { "citus_*",                                  "citus." },
        { "log_*",                                    "log." },
        { "!(configuration)",                         "" }, /* so that it is not overlooked */
};

/* Names of vip-manager before 1.0, which it still reads. */
static const char *const former_names[][2] = {
        { "mask", "netmask" },        { "iface", "interface" },   { "key", "trigger-key" },
        { "hostingtype", "manager-type" }, { "hosting-type", "manager-type" }, { "hosting_type", "manager-type" },
};
/* clang-format on */

/* Returns the value of @variable, and its name after @prefix in small letters; or NULL. */
static const char *split(const char *variable, const char *prefix, char name[static NAME_MAX_SIZE])
{
        size_t n_prefix = strlen(prefix), n = strcspn(variable, "=");

        if (strncmp(variable, prefix, n_prefix) != 0 || !variable[n] || !variable[n + 1] ||
            n >= NAME_MAX_SIZE)
                return NULL;
        for (size_t i = n_prefix; i < n; i++)
                *name++ = (char)tolower((unsigned char)variable[i]);
        *name = '\0';
        return variable + n + 1;
}

static void set_for_patroni(struct document *d, const char *variable)
{
        char name[NAME_MAX_SIZE], path[2 * NAME_MAX_SIZE], place[2 * NAME_MAX_SIZE];
        const char *value = split(variable, "PATRONI_", name);

        for (size_t i = 0; value && i < sizeof(sections) / sizeof(sections[0]); i++) {
                if (fnmatch(sections[i].pattern, name, FNM_EXTMATCH) != 0)
                        continue;
                words_print(path, sizeof(path), "%s%s", sections[i].section,
                            sections[i].section[0] ? strchr(name, '_') + 1 : name);
                words_print(place, sizeof(place), "$%.*s", (int)strcspn(variable, "="), variable);
                document_set(d, path, json_string(value), place);
                return;
        }
}

int variables_read_patroni(struct document *d, const json_t *variables)
{
        char name[NAME_MAX_SIZE];
        const json_t *variable;
        size_t i;

        json_array_foreach(variables, i, variable) {
                const char *text = split(json_string_value(variable), "PATRONI_", name);

                if (text && !d->tree && strcmp(name, "configuration") == 0)
                        TRY(yaml_read_text(d, &(struct source){ "$PATRONI_CONFIGURATION", text }));
        }
        json_array_foreach(variables, i, variable)
                set_for_patroni(d, json_string_value(variable));
        return 0;
}

static void set_for_vip_manager(struct document *d, char *name, const char *value)
{
        const char *key = name;

        for (char *line; (line = strchr(name, '_'));)
                *line = '-';
        for (size_t i = 0; i < sizeof(former_names) / sizeof(former_names[0]); i++)
                if (strcmp(name, former_names[i][0]) == 0)
                        key = former_names[i][1];
        if (value && value[0])
                document_set(d, key, json_string(value), "vip-manager");
}

void variables_read_vip_manager(struct document *d, const json_t *variables,
                                const json_t *arguments)
{
        char name[NAME_MAX_SIZE];
        const json_t *word;
        size_t i;

        for (i = 0; i < sizeof(former_names) / sizeof(former_names[0]); i++)
                if (!json_object_get(d->tree,
                                     former_names[i][1])) /* without either, nothing is set */
                        json_object_set(d->tree, former_names[i][1],
                                        json_object_get(d->tree, former_names[i][0]));
        json_array_foreach(variables, i, word) {
                const char *value = split(json_string_value(word), "VIP_", name);

                if (value)
                        set_for_vip_manager(d, name, value);
        }
        json_array_foreach(arguments, i, word) {
                const char *text = json_string_value(word), *option = text + strspn(text, "-");
                size_t n = strcspn(option, "=");

                if (option == text)
                        continue;
                words_print(name, sizeof(name), "%.*s", (int)n, option);
                set_for_vip_manager(d, name,
                                    option[n]
                                            ? option + n + 1
                                            : json_string_value(json_array_get(arguments, i + 1)));
        }
}

void variables_read_file(json_t *variables, const char *text)
{
        _cleanup_(freep) char *copy = must_copy(text, strlen(text));

        for (char *rest = copy, *line; (line = strsep(&rest, "\r\n"));) {
                char *name = line + strspn(line, " \t"), *value = strchr(name, '=');
                const char *end = " \t";

                if (!value || name[0] == '#')
                        continue;
                value += 1 + strspn(value + 1, " \t");
                if (*value == '"' || *value == '\'')
                        end = *value++ == '"' ? "\"" : "'";
                json_array_append_new(variables,
                                      json_sprintf("%.*s=%.*s", (int)strcspn(name, " \t="), name,
                                                   (int)strcspn(value, end), value));
        }
}
