/* Any text as a file of PostgreSQL, or as the output of one of its programs. The first byte says which. */
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "tests/fuzz/fuzz.h"

/* As the agent does: first the commits, then what they have changed. */
static void read_waldump(const char *text)
{
        struct commits commits = { 0 };
        struct wal_record r;
        uint64_t end;

        for (unsigned pass = 0; pass < 2; pass++)
                for (const char *at = text; *at; at = text_next_line(at)) {
                        _cleanup_(freep) char *line = must_copy(at, strcspn(at, "\n"));

                        if (waldump_parse(line, &r) < 0)
                                (void)waldump_parse_end(line, &end); /* or it is noise */
                        else if (r.type == WAL_COMMIT && pass == 0)
                                require(commits_add(&commits, &r));
                        else if (r.type == WAL_CHANGE && pass == 1)
                                (void)commits_add_change(&commits, &r); /* or it was aborted */
                        else if (r.type == WAL_TEST_COMMIT && pass == 1)
                                commits_mark_test(&commits, &r);
                }
        require(commits.n_tests <= commits.n);
        commits_done(&commits);
}

static void read_controldata(const char *text)
{
        struct controldata c;

        if (controldata_parse(text, &c) < 0)
                return;
        require(c.timeline != 0 && strstr(text, "Database system identifier:") &&
                strstr(text, "Database cluster state:") &&
                strstr(text, "Latest checkpoint location:"));
}

/* A server may follow up to where its timeline was left, and not one byte further. */
static void read_history(const char *text)
{
        struct history h;

        if (history_parse(text, &h) < 0)
                return;
        require(history_same_start(&h, &h, UINT32_MAX));
        for (size_t i = 0; i + 1 < h.n; i++) {
                const struct history_entry *e = &h.entries[i];
                uint32_t last = h.entries[h.n - 1].timeline;

                require(history_compare(&h, last, e->timeline, e->end) == ANCESTRY_CHILD_FOLLOWS);
                require(e->end == UINT64_MAX ||
                        history_compare(&h, last, e->timeline, e->end + 1) == ANCESTRY_DIVERGED);
        }
        history_done(&h);
}

/* A signal to a pid below 1 would go to many processes. */
static void read_pidfile(const char *text)
{
        struct pidfile p;

        if (pidfile_parse(text, &p) == 0)
                require(p.pid > 0 && p.data_dir[0] == '/' && p.started >= 0);
}

/* The members get their lines, nothing outside the block changes, and a second edit changes nothing. */
static void edit_hba(const char *text)
{
        static const char *const addresses[] = { "192.0.2.1/32", "2001:db8::2/128", NULL };
        const struct hba_members members = { .user = "\"failoverd\"",
                                             .addresses = addresses,
                                             .method = "scram-sha-256" };
        _cleanup_(freep) char *once = hba_with_members(text, &members);
        _cleanup_(freep) char *twice = hba_with_members(once, &members);
        _cleanup_(freep) char *outside_before = text_with_block(text, HBA_BEGIN, HBA_END, "");
        _cleanup_(freep) char *outside = text_with_block(once, HBA_BEGIN, HBA_END, "");

        require(strstr(once, " replication \"failoverd\" 192.0.2.1/32 "));
        require(strcmp(outside_before, outside) == 0);
        require(strcmp(once, twice) == 0);
}

/* The service's setting wins, and the administrator's is back when the service has none. */
static void edit_settings(const char *text)
{
        _cleanup_(freep) char *own = service_files_put_conf(text, "");
        _cleanup_(freep) char *with = service_files_put_conf(text, "work_mem = 7MB");
        _cleanup_(freep) char *without = service_files_put_conf(with, "");
        _cleanup_(freep) char *value = text_setting_value(with, "work_mem");

        require(value && strcmp(value, "7MB") == 0);
        if (!strstr(own, SERVICE_END)) /* otherwise the text may have had two blocks */
                require(strncmp(own, without, strlen(own)) == 0);
}

static void read_log(const char *text)
{
        _cleanup_(freep) char *complaint = service_files_complaint(text,
                                                                   "local all all peer\nnonsense");

        require(!strchr(complaint, '\n'));
}

static void edit_startconf(const char *text)
{
        _cleanup_(freep) char *once = startconf_manual(text);
        _cleanup_(freep) char *twice = once ? startconf_manual(once) : NULL;

        require(!twice);
        require(!startconf_unit_starts(text, "/data") || strstr(text, "/data"));
}

static void read_path(const char *text)
{
        size_t at, n;

        if (path_find_version(text, 15, &at, &n))
                require(at + n <= strlen(text) && strncmp(text + at, "15", 2) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        static void (*const readers[])(const char *text) = {
                read_waldump,  read_controldata, read_history,   read_pidfile, edit_hba,
                edit_settings, read_log,         edit_startconf, read_path,
        };
        _cleanup_(freep) char *text = must_copy(bytes, n);

        if (n > 0)
                readers[bytes[0] % (sizeof(readers) / sizeof(readers[0]))](text + 1);
        return 0;
}
