/* PostgreSQL's files and the output of its programs: parsers and quoting, without I/O. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "election/base/buffer.h"
#include "system/pidfile.h"

/* --- text.c */

/*
 * Text that PostgreSQL reads: quoting for connection strings and configuration files, names of
 * slots, and edits of files that belong to the administrator. All of it is pure; results are
 * allocated (election/base/memory.h) and released with free().
 */

enum {
        SLOT_NAME_SIZE = 64, /* NAMEDATALEN, with the final NUL */
};

/* The start of the line after @line, or the end of the text. */
const char *text_next_line(const char *line);

/* Appends keyword='value' to a connection string, with a blank before it if it is not the first. */
void text_conninfo_put(struct buffer *b, const char *keyword, const char *value);

/* Appends name = 'value' and a newline, as postgresql.conf wants it. */
void text_setting_put(struct buffer *b, const char *name, const char *value);

/* @value quoted as an SQL string, whatever standard_conforming_strings says. */
char *text_sql_quote(const char *value);

/* @name quoted as an SQL identifier. */
char *text_sql_identifier(const char *name);

/*
 * The slot of the member called @member. A slot's name has only a-z, 0-9 and underscores, so other
 * characters become underscores, and a checksum keeps "a-b" and "a_b" apart.
 */
void text_slot_name(const char *member, char ret[static SLOT_NAME_SIZE]);

/* @text without the lines that set one of @names (NULL at the end). */
char *text_without_settings(const char *text, const char *const *names);

/* @text without the lines that contain one of @words (NULL at the end). */
char *text_without_lines(const char *text, const char *const *words);

/* Only the lines that set one of @names. */
char *text_settings(const char *text, const char *const *names);

/* What @text, a postgresql.conf, sets @name to, without quotes; the last line counts. NULL: nothing. */
char *text_setting_value(const char *text, const char *name);

/* What stands between the lines @begin and @end of @text; empty if they are not there. */
char *text_block(const char *text, const char *begin, const char *end);

/* @text with @block between the lines @begin and @end: where these are, or else at the top. */
char *text_with_block(const char *text, const char *begin, const char *end, const char *block);

/* --- lsn.c: Positions in the write-ahead log: "0/3000060" is 3000060 hexadecimal bytes from the beginning. */

enum {
        LSN_SIZE = 18, /* bytes for a printed position, with the final NUL */
        SEGMENT_NAME = 24, /* characters of a WAL file's name, the first eight are the timeline */
        WAL_PAGE = 8192,
};

/* Parses the whole of @s. Returns 0, or -EINVAL. */
int lsn_parse(const char *s, uint64_t *ret);

/* Prints as PostgreSQL does. */
void lsn_print(uint64_t lsn, char ret[static LSN_SIZE]);

/* Where the WAL file @name begins; 0 if that is not the name of one. */
uint64_t lsn_of_segment(const char *name, uint32_t segment_size);

/* The name of the file that holds @lsn. */
void lsn_name_segment(uint32_t timeline, uint64_t lsn, uint32_t segment_size,
                      char ret[static SEGMENT_NAME + 1]);

enum { PAGE_HEAD = 16 }; /* bytes */

/* The position that a page of WAL was written for. */
uint64_t lsn_of_page(const char head[static PAGE_HEAD]);

/* --- path.c */

/*
 * Finds the last place where @path has the major @version: at the start of a name, as in "15/main", or behind a word
 * such as "pg", as in "pgsql-15". It is the @ret_n bytes at @ret_at, which include a minor version.
 */
bool path_find_version(const char *path, unsigned version, size_t *ret_at, size_t *ret_n);

/* --- waldump.c */

/* What the lines of pg_waldump say of transactions. It is run with TZ=UTC; versions 13 to 18 are understood. */

enum wal_record_type {
        WAL_OTHER,
        WAL_COMMIT, /* of @xid and @subxids, at @wall */
        /* @xid changes @n_rows in @relation; 0 rows if it locks it for ALTER, TRUNCATE or DROP */
        WAL_CHANGE,
        WAL_TEST_COMMIT, /* @xid is the agent's own, and changes nothing */
        WAL_NEXT_XID, /* no transaction from @next on has written yet */
        WAL_NEXT_OID, /* the WAL_OIDS_AT_ONCE numbers below @next are given out from here on */
};

enum { WAL_OIDS_AT_ONCE = 8192 }; /* VAR_OID_PREFETCH in the server's varsup.c */

struct wal_relation {
        uint32_t tablespace; /* 0: @number is the OID of the relation, not that of its file */
        uint32_t database; /* 0: all share it */
        uint32_t number;
};

struct wal_record {
        enum wal_record_type type;
        uint64_t lsn;
        uint32_t xid;
        const char *subxids; /* in the line, for waldump_next_xid() */
        uint64_t wall; /* microseconds since 1970 */
        struct wal_relation relation;
        uint32_t n_rows;
        uint32_t next;
};

/* Returns 0, -ENOMSG for a line that is no record, or -EBADMSG for one that matters and is not understood. */
int waldump_parse(const char *line, struct wal_record *ret);

/* Takes the first one off @subxids; false at their end. */
bool waldump_next_xid(const char **subxids, uint32_t *ret);

/* Whether @line is the complaint about what follows the last good record, which is at @ret. */
bool waldump_parse_end(const char *line, uint64_t *ret);

/* --- commits.c */

/* Commits that were found in WAL, and what each of them has changed: first come all commits, then the changes. */

enum { COMMITS_XIDS_MAX = 2000000 }; /* transactions and subtransactions: about 200 MB */

struct commit_change {
        struct wal_relation relation;
        uint64_t n_rows;
};

struct commit {
        uint32_t xid;
        uint64_t wall;
        struct commit_change *changes; /* one for each relation */
        size_t n_changes;
        bool is_test; /* see WAL_TEST_COMMIT */
};

struct commits {
        struct commit *list; /* in the order of the WAL */
        size_t n, n_max;
        struct commit_xid *xids; /* which commit a transaction or subtransaction belongs to */
        size_t n_xids, n_xids_max;
        bool is_sorted; /* @xids */
        size_t n_tests;
        uint32_t oldest_xid;
};

void commits_done(struct commits *c);

/* Of a WAL_COMMIT. False if there are too many. */
bool commits_add(struct commits *c, const struct wal_record *record);

/* The one that a transaction or subtransaction belongs to, or NULL. */
struct commit *commits_find(struct commits *c, uint32_t xid);

/* Of a WAL_CHANGE. False if it belongs to none of them. */
bool commits_add_change(struct commits *c, const struct wal_record *record);

/* Of a WAL_TEST_COMMIT. */
void commits_mark_test(struct commits *c, const struct wal_record *record);

/* Whether none of them is older than @xid. */
bool commits_begin_from(const struct commits *c, uint32_t xid);

/* --- controldata.c: What pg_controldata prints about a data directory, as far as it matters to us. */

enum control_state {
        CONTROL_UNKNOWN,
        CONTROL_SHUT_DOWN, /* closed cleanly as a primary */
        CONTROL_SHUT_DOWN_IN_RECOVERY, /* closed cleanly as a standby */
        CONTROL_IN_PRODUCTION, /* runs as a primary, or did when it ended */
        CONTROL_IN_RECOVERY, /* runs as a standby, or did when it ended */
};

enum { CONTROL_LIMITS = 5 };

/* Settings of which a standby needs as much as its primary has. */
struct control_limit {
        const char *setting;
        const char *line; /* of pg_controldata */
};

extern const struct control_limit controldata_limits[CONTROL_LIMITS];
/* The names of their settings, with NULL at the end. */
void controldata_limit_names(const char *ret[static CONTROL_LIMITS + 1]);

struct controldata {
        enum control_state state;
        char system_id[24];
        uint64_t checkpoint; /* position of the last checkpoint record */
        uint32_t timeline; /* of it */
        uint64_t redo; /* where a recovery from it begins; 0 if not known */
        uint64_t recovery_end; /* a standby is not consistent before it; 0 for none */
        uint32_t recovery_end_timeline;
        uint32_t catalog_version; /* a part of the name of its directory in a tablespace */
        bool wal_log_hints;
        bool checksums;
        uint32_t next_oid; /* of the last checkpoint; 0 if not known */
        unsigned limits[CONTROL_LIMITS]; /* of the primary whose WAL was written or replayed last */
        uint32_t segment_size; /* bytes of a WAL file; 0 if not known */
};

/* Parses the output made with LC_ALL=C. Returns 0, or -EINVAL if what we need is not there. */
int controldata_parse(const char *text, struct controldata *ret);

/* Whether the database may be as initdb has left it: few OIDs were assigned by the last checkpoint. */
bool controldata_may_be_untouched(const struct controldata *c);

/* Whether it was shut down cleanly, as a primary or as a standby. */
bool controldata_is_clean(const struct controldata *c);

/* The last server in this directory wrote, as a primary. */
bool controldata_was_primary(const struct controldata *c);

/*
 * Whether @standby has all that @primary had at its shutdown checkpoint, on disk, and nothing else. No position of
 * replay and no comparison of files can show that. Of @primary, only identifier, checkpoint and timeline count.
 */
bool controldata_is_copy_at(const struct controldata *standby, const struct controldata *primary);

/* --- hba.c: failoverd's block in pg_hba.conf. Pure. */

#define HBA_BEGIN "# failoverd begins here: members may replicate and rewind"
#define HBA_END "# failoverd ends here"

struct hba_members {
        const char *user; /* in double quotes */
        const char *const *addresses; /* with their prefix lengths; NULL at the end */
        const char *method;
        bool needs_tls;
};

/*
 * @text with a block that admits @members; free() it. An existing block stays in its place, and keeps what the
 * administrator has made stricter or has added. New members get the same lines as the others.
 */
char *hba_with_members(const char *text, const struct hba_members *members);

/* --- history.c */

/*
 * Timelines and their ancestry. A promoted server begins a new timeline, and its history file says
 * at which position each earlier one was left. A server on an earlier timeline belongs to that
 * history only if it has nothing behind the point where its own timeline was left.
 */

enum {
        HISTORY_MAX = 1024, /* timelines in one history; a server with more is refused */
};

/* Timeline @timeline was left at @end, for the next one in the list. */
struct history_entry {
        uint32_t timeline;
        uint64_t end;
};

/* The ancestors of one timeline, oldest first; without those of timeline 1, which has none. */
struct history {
        struct history_entry *entries;
        size_t n;
};

void history_done(struct history *h);

/*
 * Parses the text of a .history file: lines of timeline, position and reason, comments and empty
 * lines. Timelines must grow. Returns 0, -EINVAL, or -E2BIG.
 */
int history_parse(const char *text, struct history *ret);

/* Where @timeline was left; NULL if it is no ancestor. */
const struct history_entry *history_find(const struct history *h, uint32_t timeline);

/* Whether two histories say the same up to and including where @timeline begins. */
bool history_same_start(const struct history *a, const struct history *b, uint32_t timeline);

/*
 * Whether the WAL file @name belongs entirely to these ancestors. The segment in which a timeline ends does
 * not: its valid version is that of the next timeline.
 */
bool history_has_file(const struct history *h, const char *name, uint32_t segment_size);

enum ancestry {
        ANCESTRY_SAME, /* on the same timeline */
        ANCESTRY_CHILD_FOLLOWS, /* on an ancestor and not beyond its end: may follow as it is */
        ANCESTRY_DIVERGED, /* beyond the end of a common timeline: needs a rewind */
        ANCESTRY_FOREIGN, /* on a timeline that the other one does not know: needs a rewind */
};

/* How a server at @timeline and @lsn relates to one on @primary_timeline with history @h. */
enum ancestry history_compare(const struct history *h, uint32_t primary_timeline, uint32_t timeline,
                              uint64_t lsn);

/* --- postmaster.pid, which system/pidfile.h parses */

/* Takes the port in the file and the configured one. */
#define PIDFILE_OTHER_PORT                                                                         \
        "the server listens on port %u, but the option \"port\" in failoverd's configuration is %u"

/* --- service-files.c */

/* The settings of the whole service as blocks in a node's files, and a server's complaint about them. Pure. */

#define SERVICE_BEGIN "# failoverd: the service's lines begin here; use \"failoverctl settings\""
#define SERVICE_END "# failoverd: the service's lines end here"

/* What "failoverctl settings" has stored. */
struct service_files {
        const char *conf; /* lines for postgresql.conf */
        const char *hba; /* lines for pg_hba.conf */
};

/* Whether they have a line that only a node or failoverd may write. @ret of @size bytes then says which. */
bool service_files_trespass(const struct service_files *files, char *ret, size_t size);

/* Each returns @text with @lines in place of the old block, or without a block if there are none; free() it. */
char *service_files_put_conf(const char *text, const char *lines); /* at the end, where it wins */
/* Directly below the members' block, which it therefore cannot overrule. */
char *service_files_put_hba(const char *text, const char *lines);

/* Why a server has not started, by its @log. A line of @hba that the log names by number is quoted. free() it. */
char *service_files_complaint(const char *log, const char *hba);

/* --- startconf.c: What a file says that decides whether a service manager starts a database by itself. Pure. */

/*
 * @text, the start.conf of a cluster of Debian's tools (pg_createcluster(1)), with "manual" in the place of "auto";
 * comments stay. NULL if it does not say "auto". free() it.
 */
char *startconf_manual(const char *text);

/* Whether @unit, the text of a systemd unit, starts a server in @data_dir: by PGDATA= or -D. */
bool startconf_unit_starts(const char *unit, const char *data_dir);
