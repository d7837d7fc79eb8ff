/*
 * Any text as an option file, and as what the server prints about its options. The linker puts the
 * stand-ins below in place (fuzz.mk), so that no path in the text is opened and no program runs.
 */
#include <glob.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "tests/fuzz/fuzz.h"

#define FIRST_FILE "my cnf" /* no !include can name it, because of the blank */

static const char *input;

__typeof__(work_run_path) print_input __asm__("__wrap_work_run_path");
__typeof__(file_read) read_input __asm__("__wrap_file_read");
__typeof__(glob) find_nothing __asm__("__wrap_glob");

int print_input(struct work *w, const char *path, const char *const *args, const char *its_input,
                char **ret_output)
{
        (void)w, (void)path, (void)args, (void)its_input;
        *ret_output = must_copy(input, strlen(input));
        return 0;
}

int read_input(const char *path, char **ret)
{
        const char *text = strcmp(path, FIRST_FILE) == 0 ? input : "!include itself";

        *ret = must_copy(text, strlen(text));
        return 0;
}

int find_nothing(const char *pattern, int flags, int (*on_error)(const char *, int), glob_t *ret)
{
        (void)pattern, (void)flags, (void)on_error, (void)ret;
        return GLOB_NOMATCH;
}

static bool is_absolute_or_empty(const char *path)
{
        return path[0] == '/' || path[0] == '\0';
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        static struct own_settings own = { .server = "mysqld", .config_file = FIRST_FILE };
        static struct settings s = { .data_dir = "/nonexistent", .n_members = 1, .own = &own };
        _cleanup_(freep) char *text = must_copy(bytes, n);
        struct work w = { .settings = &s };
        char log[PATH_SIZE];
        const char *filter;
        struct options o;

        input = text;
        (void)option_files_checksum(&s, 0); /* it only has to end */
        require(options_find_filter(&w, &filter) == 0);
        require(options_find_error_log(&w, log) == 0 && is_absolute_or_empty(log));
        if (options_read(&w, &o) < 0)
                return 0;
        require(o.missing || (o.has_log && strstr(text, "read-only ")));
        require(o.has_log == (o.log_index[0] == '/') && is_absolute_or_empty(o.relay_index));
        return 0;
}
