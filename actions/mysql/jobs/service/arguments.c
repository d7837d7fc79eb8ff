/* The service's settings as arguments of the server's program. */
#include <assert.h>
#include <fnmatch.h>
#include <string.h>

#include "actions/mysql/jobs/service/service.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/status/conditions.h"
#include "election/base/words.h"
#include "system/proc.h"

/* A later version of the server starts even if it has dropped such an option. The underscore marks it as the service's. */
#define PREFIX "--loose_"

enum { COMMAND_LINE_SIZE = 64 * 1024 };

void arguments_add(struct arguments *a, const char *argument)
{
        assert(a->n < ARGUMENTS_MAX);
        a->list[a->n++] = argument;
}

void arguments_add_settings(struct arguments *a, json_t *settings, const char *pattern)
{
        const char *name;
        json_t *value;

        json_object_foreach(settings, name, value)
                if (fnmatch(pattern, name, FNM_EXTMATCH) == 0)
                        arguments_add(a, work_text(PREFIX "%s=%s", name, json_string_value(value)));
}

json_t *arguments_read(pid_t server)
{
        _cleanup_(freep) char *line = must_alloc(1, COMMAND_LINE_SIZE);
        ssize_t n = proc_read(server, "cmdline", line, COMMAND_LINE_SIZE);
        json_t *settings = json_object();

        for (ssize_t i = 0; i < n; i += (ssize_t)strlen(line + i) + 1) {
                const char *name = text_after(line + i, PREFIX),
                           *value = name ? strchr(name, '=') : NULL;

                if (!value)
                        continue;
                name = work_text("%.*s", (int)(value - name), name);
                if (service_name_judge(name) <= SERVICE_NAME_TRUSTED)
                        (void)json_object_set_new(settings, name,
                                                  json_string(value + 1)); /* or it is not ours */
        }
        return settings;
}

/* As in options.c, --datadir=/ keeps the agent from taking the program for the server. */
int arguments_list(struct work *w, json_t *settings, char **ret)
{
        const struct own_settings *own = w->settings->own;
        struct arguments a = { 0 };

        if (own->config_file[0] != '\0')
                arguments_add(&a, work_text("--defaults-file=%s", own->config_file));
        arguments_add(&a, "--datadir=/");
        arguments_add_settings(&a, settings, "*");
        arguments_add(&a, "--verbose");
        arguments_add(&a, "--help");
        return work_run_path(w, own->server, a.list, NULL, ret);
}

const char *arguments_listed(const char *listing, const char *name)
{
        const char *at = strstr(listing, WORDS_OF(mysqld, "\n--------")), *value;
        char label[NAME_SIZE + 2];

        words_print(label, sizeof(label), "\n%s ", name);
        for (char *c = label; (c = strchr(c, '_'));)
                *c = '-';
        at = at ? strstr(at, label) : NULL;
        if (!at)
                return NULL;
        at += strlen(label) + strspn(at + strlen(label), " ");
        value = work_text("%.*s", (int)strcspn(at, "\n"), at);
        if (strcmp(value, WORDS_OF(mysqld, "(No default value)")) == 0)
                return strcmp(name, "default_time_zone") == 0 ? "SYSTEM" : "";
        return strcmp(value, "TRUE") == 0 ? "ON" : strcmp(value, "FALSE") == 0 ? "OFF" : value;
}
