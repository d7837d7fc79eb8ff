/*
 * Gives the running server the service's settings, once for each revision. Later runs only compare, so that an
 * administrator's SET GLOBAL is reported and not undone. What a server cannot take, or failoverd may not set, waits
 * for a restart.
 */
#include <errno.h>
#include <fnmatch.h>
#include <mysqld_error.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/service.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/service/service.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/proc.h"

/*
 * In the state directory, as JSON: the "server" that it is about, the names that were "changed" there, the "lines"
 * that it has got, the "values" that it showed then, and what is "pending".
 */
#define NOTE "service-settings.applied"
/* Variables that change without a statement of the administrator: in the background, or for a shutdown. */
#define RESTLESS "innodb_@(buffer_pool_size|log_file_size|io_capacity*|max_dirty_pages_pct*)"

struct applying {
        struct work *work;
        MYSQL *server;
        json_t *wanted, *started; /* settings */
        json_t *note;
        const char *listing;
};

struct variable {
        const char *name, *value;
};

/* @ret->name is NULL if @option has no variable. */
static int read_variable(const struct applying *x, const char *option, struct variable *ret)
{
        _cleanup_(sql_freep) MYSQL_RES *rows = NULL;
        MYSQL_ROW row;

        TRY(sql_query(x->work, x->server,
                      work_text("SHOW GLOBAL VARIABLES WHERE variable_name IN ('%s', '%s')", option,
                                service_lines_alias(option)),
                      &rows));
        row = mysql_fetch_row(rows);
        *ret = (struct variable){ row ? work_text("%s", row[0]) : NULL,
                                  work_text("%s", row && row[1] ? row[1] : "") };
        return 0;
}

static bool is_number(const char *text)
{
        return fnmatch("+([0-9])?(.+([0-9]))", text, FNM_EXTMATCH) == 0;
}

static bool is_same(const char *a, const char *b)
{
        return strcmp(a, b) == 0 ||
               (is_number(a) && is_number(b) && strtold(a, NULL) == strtold(b, NULL));
}

/* Returns 1, or 0 if the server can have that value only from its start. */
static int set_variable(const struct applying *x, const struct variable *v)
{
        _cleanup_(freep) char *escaped = must_alloc(2, strlen(v->value) + 1);
        const char *quote = is_number(v->value) ? "" : "'";
        int r;

        (void)mysql_real_escape_string(x->server, escaped, v->value, strlen(v->value));
        r = sql_run(x->work, x->server, "SET GLOBAL %s = %s%s%s", v->name, quote, escaped, quote);
        if (r == 0)
                return 1;
        switch (mysql_errno(x->server)) {
        case ER_INCORRECT_GLOBAL_LOCAL_VAR:
        case ER_SPECIFIC_ACCESS_DENIED_ERROR:
        case ER_WRONG_VALUE_FOR_VAR:
        case ER_WRONG_ARGUMENTS:
        case ER_QUERY_CACHE_DISABLED:
                return 0;
        default:
                return r;
        }
}

/* Whether a number has stayed well below the wanted one, as a buffer pool does at its limit. */
static bool falls_short(const char *shown, const char *wanted)
{
        return is_number(shown) && is_number(wanted) &&
               strtold(shown, NULL) < strtold(wanted, NULL) * 0.99L;
}

/* The value that the server showed after the last revision, if @now differs from it; otherwise NULL. */
static const char *overridden(const struct applying *x, const char *option,
                              const struct variable *now)
{
        const char *applied = json_string_value(
                json_object_get(json_object_get(x->note, "values"), option));

        return now->name && applied && strcmp(applied, now->value) != 0 ? applied : NULL;
}

/* Returns 1 if @option is in force, 0 if it needs a restart, or fails the job. */
static int put_in_force(const struct applying *x, const char *option)
{
        const char *value = arguments_listed(x->listing, option);
        json_t *changed = json_object_get(x->note, "changed");
        bool is_as_started =
                !json_object_get(changed, option) &&
                !json_object_get(x->wanted, option) == !json_object_get(x->started, option) &&
                strcmp(service_text(x->wanted, option), service_text(x->started, option)) == 0;
        struct variable now = { 0 };
        int r;

        TRY(read_variable(x, option, &now));
        if (!value || is_same(now.value, value) ||
            persisted_find(x->work, now.name ? now.name : option))
                return 1;
        if (overridden(x, option, &now)) {
                (void)json_object_set_new(changed, option, json_true()); /* it is an object */
                is_as_started = false;
        }
        r = now.name ? set_variable(x, &(struct variable){ now.name, value }) : 0;
        if (r <= 0)
                return r < 0 ? r : is_as_started;
        (void)json_object_set_new(changed, option, json_true()); /* it is an object */
        if (mysql_warning_count(x->server) == 0)
                return 1;
        TRY(read_variable(x, option, &now));
        return is_as_started || !falls_short(now.value, value);
}

/* A new character set resets the collation. The list has that of the option files, or else a meaningless one. */
static int follow_character_set(const struct applying *x)
{
        const char *set = arguments_listed(x->listing, "character_set_server"),
                   *collation = arguments_listed(x->listing, "collation_server");
        _cleanup_(freep) char *list = NULL;
        bool is_given = json_object_get(x->wanted, "collation_server");
        const char *name, *value;

        TRY(options_list(x->work, &list));
        for (char *rest = list; (name = options_next(&rest, &value));)
                is_given |= strcmp(name, "collation_server") == 0;
        if (!set || !collation)
                return 1;
        if (is_given)
                return put_in_force(x, "collation_server");
        if (!json_object_get(json_object_get(x->note, "changed"), "collation_server") &&
            !json_object_get(x->started, "collation_server"))
                return 1;
        return set_variable(x, &(struct variable){ "character_set_server", set });
}

static int put_all_in_force(const struct applying *x, json_t *options,
                            char pending[static TEXT_SIZE])
{
        const char *option, *names = "";
        json_t *value;

        json_object_foreach(options, option, value) {
                int r = strcmp(option, "collation_server") == 0 ? follow_character_set(x)
                                                                : put_in_force(x, option);

                if (r < 0)
                        return r;
                if (r == 0)
                        names = work_text("%s%s%s", names, names[0] ? ", " : "", option);
        }
        words_print(pending, TEXT_SIZE, "%s", names);
        return 0;
}

static int note_values(const struct applying *x)
{
        json_t *values = json_object(), *value;
        struct variable now = { 0 };
        const char *option;

        (void)json_object_set_new(x->note, "values", values); /* it is an object */
        json_object_foreach(x->wanted, option, value) {
                TRY(read_variable(x, option, &now));
                if (fnmatch(RESTLESS, option, FNM_EXTMATCH) != 0)
                        (void)json_object_set_new(
                                values, option, json_string(now.value)); /* or it is not compared */
        }
        return 0;
}

static int save_note(const struct applying *x)
{
        _cleanup_(freep) char *text = json_dumps(x->note, JSON_COMPACT);

        return text ? work_write(x->work, work_state_file(x->work, NOTE), text) : -ENOMEM;
}

/* What the service no longer sets returns to the value of the option files. */
static int apply_version(struct applying *x, const char *lines)
{
        json_auto_t *options = json_copy(x->wanted);
        _cleanup_(freep) char *listing = NULL;
        char pending[TEXT_SIZE];
        int r;

        (void)json_object_update(options, x->started); /* all are objects */
        (void)json_object_update(options, json_object_get(x->note, "changed"));
        if (json_object_del(options, "collation_server") == 0 ||
            json_object_get(options, "character_set_server"))
                (void)json_object_set_new(options, "collation_server",
                                          json_true()); /* now the last */
        /* In case this job is killed halfway. */
        (void)json_object_set_new(x->note, "doubtful", json_copy(options));
        (void)json_object_del(x->note, "lines");
        TRY(save_note(x));
        TRY(arguments_list(x->work, x->wanted, &listing));
        x->listing = listing;
        /* Twice, because one value may be the limit of another. */
        r = put_all_in_force(x, options, pending);
        if (r == 0 && pending[0] != '\0')
                r = put_all_in_force(x, options, pending);
        x->listing = NULL;
        if (r < 0)
                return r;
        TRY(note_values(x));
        (void)json_object_del(x->note, "doubtful");
        (void)json_object_update_new(x->note,
                                     json_pack("{s:s, s:s}", "lines", lines, "pending", pending));
        x->work->found->has_new_settings = true;
        return save_note(x);
}

static int check_overrides(const struct applying *x)
{
        struct variable now = { 0 };
        const char *option;
        json_t *value;

        json_object_foreach(x->wanted, option, value) {
                const char *applied;

                TRY(read_variable(x, option, &now));
                if (now.name && persisted_find(x->work, now.name))
                        return work_fail(x->work,
                                         "SET PERSIST overrides %s; run there: RESET PERSIST %s",
                                         now.name, now.name);
                applied = overridden(x, option, &now);
                if (applied)
                        return work_fail(x->work,
                                         "SET GLOBAL overrides %s; set it back there to %s",
                                         now.name, applied[0] ? applied : "''");
        }
        return 0;
}

/* The note on the server that runs now. */
static json_t *load_note(const struct work *w)
{
        const char *server = work_text("%d %llu", (int)w->order.server,
                                       (unsigned long long)proc_start(w->order.server));
        json_auto_t *note = json_load_file(work_state_file(w, NOTE), 0, NULL);
        json_t *changed = json_object_get(note, "changed");

        if (strcmp(service_text(note, "server"), server) != 0 || !json_is_object(changed))
                return json_pack("{s:s, s:{}}", "server", server, "changed");
        (void)json_object_update(changed, json_object_get(note, "doubtful")); /* if it is there */
        return json_incref(note);
}

/* The revision, its lines, and which of them SET PERSIST holds back: they are applied anew once it no longer does. */
static const char *describe_version(const struct applying *x)
{
        const char *text = work_text("# %llu\n%s", (unsigned long long)x->work->service_revision,
                                     service_text(x->work->service_settings, SERVICE_SECTION));
        const char *option;
        json_t *value;

        json_object_foreach(x->wanted, option, value)
                if (persisted_find(x->work, option) ||
                    persisted_find(x->work, service_lines_alias(option)))
                        text = work_text("%s\n# %s", text, option);
        return text;
}

int work_service_apply(struct work *w)
{
        json_auto_t *wanted = kept_settings(w);
        json_auto_t *started = arguments_read(w->order.server);
        json_auto_t *note = load_note(w);
        _cleanup_(sql_closep) MYSQL *m = NULL;
        struct applying x = { .work = w, .wanted = wanted, .started = started, .note = note };
        const char *lines = describe_version(&x), *pending;

        TRY(kept_save(w));
        kept_offer_again(w);
        w->found->is_unreachable = true;
        TRY(sql_connect_here(w, &m));
        w->found->is_unreachable = false;
        x.server = m;
        if (!json_object_get(note, "lines") || strcmp(service_text(note, "lines"), lines) != 0)
                TRY(apply_version(&x, lines));
        pending = service_text(note, "pending");
        if (pending[0] != '\0' && w->settings->start_command.n > 0)
                return work_fail(
                        w, "a server from start_command gets these only from its option files: %s",
                        pending);
        words_print(w->found->pending_restart, TEXT_SIZE, "%s", pending);
        w->found->knows_pending_restart = true;
        return check_overrides(&x);
}
