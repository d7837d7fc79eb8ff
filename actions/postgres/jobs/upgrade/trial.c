/* Compares what the new version reads in this node's files with what it reads in their copies. */
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/upgrade/inventory.h"
#include "actions/postgres/jobs/upgrade/prepare.h"
#include "election/base/crc32c.h"
#include "election/base/status/conditions.h"
#include "system/files.h"

#define TRIED_FILE "tried-files" /* in the state directory: their checksum */

#define RULES_SQL(view, noun)                                                                      \
        "SELECT format('" noun " in line %s%s%s', line_number, ' of ' || (j->>'file_name'),"       \
        " ' (' || error || ')'), concat(row_number() OVER (),"                                     \
        " j - '{file_name,line_number,rule_number,map_number}'::text[],"                           \
        " CASE WHEN error !~ 'cannot match' THEN random() END) FROM " view " r, to_jsonb(r) j"

/* Paths differ on purpose. A rule with an error equals no other, and rules count in their order. */
static const char files_sql[] =
        "SELECT DISTINCT ON (lower(name)) 'the setting ' || lower(name), concat(lower(name), '=', CASE WHEN setting !~ '/' THEN setting END)"
        " FROM pg_file_settings WHERE name IS NOT NULL ORDER BY lower(name), seqno DESC";
static const char rules_sql[] = RULES_SQL("pg_hba_file_rules", "the access rule");
static const char maps_sql[] = RULES_SQL("pg_ident_file_mappings",
                                         "the user map") " WHERE " HAS_IDENT_FILE_SQL;

const char *trial_dir(const struct layout *l)
{
        return work_text("%s/trial", l->scratch);
}

int trial_create(struct work *w, const struct layout *l, const char *superuser)
{
        /* The node's min_wal_size must fit the size of a segment. */
        const char *segment = work_text("--wal-segsize=%u", w->found->control.segment_size >> 20);
        const char *const args[] = { "--no-sync", "--no-locale", "--encoding=UTF8",
                                     segment,     "--username",  superuser,
                                     "--pgdata",  trial_dir(l),  NULL };

        return work_run_path(w, work_text("%s/initdb", l->new.bin_dir), args, NULL, NULL);
}

/* As @l, but the files are for the trial's directory, and name that. */
static void find_layout(const struct layout *l, struct layout *ret)
{
        const char *conf_dir = layout_conf_dir(l), *file = l->new.config_file;

        *ret = *l;
        words_print(ret->home, sizeof(ret->home), "%s", trial_dir(l));
        words_print(ret->new.data_dir, sizeof(ret->new.data_dir), "%s", trial_dir(l));
        if (conf_dir && file[0] != '\0')
                words_print(ret->new.config_file, sizeof(ret->new.config_file), "%s%s",
                            conf_dir == l->home ? ret->home : upgrade_staged_conf_dir(l),
                            conf_dir == l->home ? file + strlen(l->new.data_dir)
                                                : strrchr(file, '/'));
}

static const char *make_query(void)
{
        return inventory_query(
                work_text("SELECT *, NULL::text, false FROM ((%s) UNION ALL %s UNION ALL %s) q",
                          files_sql, rules_sql, maps_sql));
}

int trial_compare_files(struct work *w, const struct layout *l, const char **ret_lost,
                        const char **ret_config_file)
{
        const char *isolation = work_text(
                "%s -c archive_mode=off -c fsync=off -c shared_buffers=16MB"
                " -c huge_pages=off -c dynamic_shared_memory_type=mmap",
                pg_upgrade_options(l->new.version));
        struct single_user s = { .layout = l,
                                 .programs = &l->new,
                                 .data_dir = trial_dir(l),
                                 .conf_dir = l->old.data_dir,
                                 .config_file = l->old.config_file,
                                 .options = work_text("%s -c shared_preload_libraries=", isolation),
                                 .query = make_query() };
        _cleanup_(freep) char *altered = NULL;
        const char *old = "", *new = "";
        struct layout trial;

        /* A server reads this one only in its own data directory. */
        TRY(work_read_or_empty(w, work_file(w, AUTO_CONF), &altered));
        TRY(work_write(w, work_text("%s/" AUTO_CONF, s.data_dir), altered));
        TRY(inventory_take(w, &s, &old));

        find_layout(l, &trial);
        TRY(upgrade_configure(w, &trial, s.data_dir));
        s.conf_dir = NULL;
        s.config_file = trial.new.config_file[0] ? trial.new.config_file
                                                 : work_text("%s/postgresql.conf", s.data_dir);
        s.options = isolation;
        TRY(inventory_take(w, &s, &new));
        *ret_lost = inventory_select(old, INVENTORY_NOT_IN, new);
        *ret_config_file = work_text("%s", s.config_file);
        return 0;
}

/* --- Files that change after the checks */

static const char *sum_up(const struct work *w, const struct layout *l)
{
        const char *text = upgrade_read_files(w);

        return work_text("%u %08x\n", l->new.version, crc32c(0, text, strlen(text)));
}

int trial_note_files(struct work *w, const struct layout *l)
{
        return work_write(w, work_state_file(w, TRIED_FILE), sum_up(w, l));
}

int trial_repeat(struct work *w, const struct layout *l)
{
        const char *sum = sum_up(w, l), *lost = "", *config_file;
        _cleanup_(freep) char *tried = NULL;

        if (file_read(work_state_file(w, TRIED_FILE), &tried) < 0 || strcmp(tried, sum) == 0)
                return 0;
        work_log("info", "the server's files have changed since the checks: trying them again");
        TRY(layout_make_scratch(w, l));
        (void)dir_remove(trial_dir(l)); /* initdb complains of what is left */
        TRY(trial_create(w, l, w->settings->user));
        if (trial_compare_files(w, l, &lost, &config_file) < 0)
                return work_fail(w, ERROR_REFUSAL_PREFIX "the files have changed: %s",
                                 work_text("%s", w->error));
        (void)dir_remove(trial_dir(l)); /* or it goes with the scratch directory */
        if (*lost)
                return work_fail(
                        w, ERROR_REFUSAL_PREFIX "the files have changed, and %s would be lost",
                        inventory_name(lost));
        return work_write(w, work_state_file(w, TRIED_FILE), sum);
}
