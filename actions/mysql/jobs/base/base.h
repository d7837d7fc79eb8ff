/* What the jobs share. All of it may block. */
#pragma once

#include <mysql.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "actions/agent/settings.h"
#include "actions/agent/work.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/base/dialect.h"
#include "actions/mysql/formats/formats.h"
#include "actions/mysql/jobs/base/sql.h"
#include "election/base/gtid.h"

/* --- accounts.c: Accounts for the members, as which they replicate and copy from this server. */

/* Makes those that are missing, or have another password. Returns 0, or fails the job. */
int accounts_make(struct work *w, MYSQL *m);

/* Whether this member's account, which is changed last, has the password of the configured file. */
int accounts_have_password(struct work *w, bool *ret);
/*
 * Fails the job if a commit would now wait for a standby. On MySQL, a change of an account that waits
 * blocks all logins, including that standby's.
 */
int accounts_refuse_to_wait(struct work *w, MYSQL *m);

/* The same, but fails if that is left to the administrator. */
int accounts_change_password(struct work *w, MYSQL *m);

/* Sets a password, which no log gets. A missing account is created locked. */
int accounts_identify(struct work *w, MYSQL *m, const char *account, const char *password);

/* The temporary account of "failoverctl verify", and the lock that a run holds while it needs it. */
#define ACCOUNTS_READER "failoverd_verify"

/* Drops that account. Fails the job on a read-only server, which would diverge by it. */
int accounts_drop_reader(struct work *w, MYSQL *m);

/* The same, unless a run is using it. */
int accounts_sweep(struct work *w, MYSQL *m);

/*
 * --- aside.c: Where a data directory has to stay, the copy in the making and what the last copy
 * has replaced are in it. A server reads every directory in its own when it starts, and MySQL's
 * does not start if it finds a tablespace twice: so these are closed to it meanwhile.
 */

/* Before a server starts. */
void aside_close(const struct work *w);

/* Before they are moved or removed. */
void aside_open(const struct work *w);

/* --- clients.c: Who is connected to the server here. */

/* Ends all connections but those of replication and of this agent. */
int clients_end(struct work *w, MYSQL *m);

/* The same, but a statement that would leave a table damaged comes to its end first. */
int clients_end_softly(struct work *w, MYSQL *m);

/* Also those of the agent's account, which an administrator may use as well; all but @m. */
int clients_end_all(struct work *w, MYSQL *m);

/* The same, but spares the connection of the health check. */
int clients_end_for_promotion(struct work *w, MYSQL *m);

/* Runs @statement of a promotion. If a lock holds it up, as that of a backup does, the clients are ended. */
int clients_overrule(struct work *w, MYSQL *m, const char *statement);

/* Ends those of the standbys, which come back within a second. */
int clients_end_standbys(struct work *w, MYSQL *m);

/* Ends those whose numbers are the answer to @question. */
int clients_end_listed(struct work *w, MYSQL *m, const char *question);

/* --- create.c: Making a new, empty database. */

/* These create a new database, with the owning user as its administrator. Return 0, or fail the job. */
int create_mariadb(struct work *w);
int create_mysql(struct work *w);

/* A throwaway database in @data_dir. @scratch is from apparmor_find_scratch(). */
int create_mysql_in(struct work *w, const char *scratch, const char *data_dir);
/* The same of either family, with none of this node's options. */
int create_for_trial(struct work *w, const char *scratch, const char *data_dir);

/* --- events.c: The server's own scheduled statements. */

/*
 * Records in our table which events are enabled. On a standby all events are disabled, so after its promotion
 * it could not tell which to enable.
 */
int events_note(struct work *w, MYSQL *m);

/* Enables the events that ran on the last master. @is_wanted: this node's option files turn the scheduler on. */
int events_enable(struct work *w, MYSQL *m, bool is_wanted);

/* Disables all events, as a standby needs. */
int events_disable(struct work *w, MYSQL *m);

/*
 * --- identity.c: Whose data are in the data directory: of our service, of another one, or of
 * nobody yet.
 */

#define IDENTITY_NOTE "failoverd.service" /* in the data directory of a member */

/*
 * A copy replaces only data of the same service, and a database that has no tables but the server's own. @there is the
 * primary that is to be copied. Returns 0, or fails the job.
 */
int identity_check(struct work *w, MYSQL *there);

/* Notes in @dir that its data belong to the service of @m, so that this is known when its server does not run. */
int identity_note(struct work *w, MYSQL *m, const char *dir);

/* Whether the entry @name of a data directory is certainly no database of a user. */
bool identity_is_system(const char *name);

/* --- group-commit.c: The library that makes one sync of the relay log serve many commits. */

/* Its path, or NULL. The server is durable without it, too. */
const char *group_commit_find_library(void);

void group_commit_preflight(const struct work *w, pid_t server);

/*
 * The server reports events as received before their sync. This syncs the relay log from @applier_file on.
 * Returns 0, or fails the job.
 */
int group_commit_sync(struct work *w, MYSQL *m, const char *applier_file);

/* --- log-files.c: Reading the files of a log. All return 0 or a negative errno. */

struct log_place;

struct log_file {
        char path[PATH_SIZE];
        const uint8_t *bytes;
        size_t n;
};

struct log_files {
        const char *data_dir;
        char *text;
        char **names; /* in @text, the oldest first */
        size_t n;
};

int log_file_open(const char *path, struct log_file *ret);
void log_file_close(struct log_file *f);

int log_files_list(const struct log_place *log, struct log_files *ret);
int log_files_open(const struct log_files *files, size_t i, struct log_file *ret);
void log_files_done(struct log_files *files);

/*
 * --- log-name.c: Under another name MariaDB begins a new binary log, and has then forgotten its
 * GTIDs.
 */

struct options;

/* Fails the job if the next start would do so, and says which line keeps the present name. @o may be empty. */
int log_name_check(struct work *w, const struct options *o);

/*
 * --- lost.c: Transactions that a binary log has and another server does not: which ones, and where
 * they stand in its files.
 */

/* Where a binary log is: @index lists its files, those of @data_dir without a directory. */
struct log_place {
        const char *data_dir;
        const char *index;
};

/* Consecutive lost transactions in the file @path. */
struct lost_run {
        char path[PATH_SIZE];
        size_t begin, end; /* bytes */
        bool is_torn; /* what follows in the file is no event, as after a full disk */
};

/* All transactions of the log, to its last whole event. Errors as below. */
int lost_read_log(const struct log_place *log, struct gtid_set *ret);

/*
 * What of the log is not in @theirs goes to @ret, and how many transactions that are to @ret_n. Returns 0, -EACCES if the
 * log is encrypted, or another negative errno.
 */
int lost_find(const struct log_place *log, const struct gtid_set *theirs, struct gtid_set *ret,
              uint64_t *ret_n);

/* Calls @take for each run of transactions that are in @lost. Returns 0, or a negative errno, also that of @take. */
int lost_each(const struct log_place *log, const struct gtid_set *lost,
              int (*take)(const struct lost_run *run, void *userdata), void *userdata);

/* Whether some of @lost may have been in files that are gone. */
bool lost_is_purged(const struct log_place *log, const struct gtid_set *lost);

/* All transactions of the log before @run. Errors as above. */
int lost_read_before(const struct lost_run *run, struct gtid_set *ret);

/* Calls @take for each event of @run. Returns 0, or a negative errno, also that of @take. */
int lost_each_event(const struct lost_run *run, int (*take)(struct log_event *e, void *userdata),
                    void *userdata);

/*
 * --- option-files.c: Notices that the option files have changed, without starting the server's
 * program.
 */

/* A checksum of the files and all that they include, continued from @crc. */
uint32_t option_files_checksum(const struct settings *s, uint32_t crc);

/* The last file that seems to set @name, which is a pattern; otherwise words for all of them. */
const char *option_files_find(const struct settings *s, const char *name);

/* The command that puts failoverd's example where the server reads it last. */
const char *option_files_example_command(const struct settings *s, const struct dialect *d);

/* Whether the package mariadb-common, on which failoverd 1.0 depended, has taken MySQL's option files away. */
bool option_files_are_diverted(const struct settings *s, const struct dialect *d);
#define OPTION_FILES_DIVERTED                                                                      \
        "MySQL starts without its option files, because my.cnf leads to MariaDB's"
#define OPTION_FILES_REMEDY "update-alternatives --set my.cnf /etc/mysql/mysql.cnf"

/* --- flush.c: Writing a master's dirty pages before its shutdown. */

/* Takes back the settings of work_flush(), if that has run. */
int flush_end(struct work *w, MYSQL *m);

/* --- options.c: What a server would be started with: its option files, read by its own program. */

enum { LAYOUT_OPTIONS = 3 };

/* An option with which a server cannot be a member. */
struct refused_option {
        const char *name, *why;
};

struct options {
        const struct dialect *dialect;
        bool has_log; /* the binary log */
        bool has_log_in_engine; /* not in files that we can read */
        bool syncs_log; /* before each commit */
        bool has_server_id; /* one of its own */
        bool runs_events;
        bool has_general_log;
        bool has_tls_options; /* the administrator has decided about TLS */
        bool resolves_names; /* of clients, before it greets them */
        bool waits_for_standbys; /* with each commit */
        const char *missing; /* a line that the option files need; or NULL */
        char flaw[TEXT_SIZE]; /* an error that the program prints and goes on; or empty */
        /* the advised options that the files lack; NULL at the end */
        const struct advised_option *advised[ADVISED_OPTIONS_MAX + 1];
        char listen[TEXT_SIZE]; /* addresses, separated by commas; empty: all */
        struct member admin; /* where a full server still lets somebody in; port 0: nowhere */
        char log_base[PATH_SIZE]; /* the path of the binary log, without a number */
        char log_index[PATH_SIZE], relay_index[PATH_SIZE]; /* list the files of a log; or empty */
        char parallel_mode[NAME_SIZE]; /* of MariaDB's applier */
        const struct refused_option *refused; /* the first one that is set; or NULL */
        /* options that are fixed when a data directory is created, as arguments */
        char layout[LAYOUT_OPTIONS][PATH_SIZE];
        unsigned version; /* of the program: 101119 */
        char unclonable[TEXT_SIZE]; /* why a clone would lack data or keys; or empty */
};

/* Returns 0, or fails the job with what the program complained about. */
int options_read(struct work *w, struct options *ret);

/* Whether bind_address has a list of addresses, to which our start of the server can add. */
bool options_may_extend_listen(const struct work *w, const struct options *o);

/*
 * Fails the job if the option files lack a required option. They must give a read-only server that can be
 * replicated from, even if somebody else starts it.
 */
int options_check(struct work *w);

/* All options of the files as arguments, in their order; @ret is allocated or NULL. Returns 0, or fails the job. */
int options_list(struct work *w, char **ret);

/* @ret is empty if the server logs to its standard error. Returns 0, or fails the job. */
int options_find_error_log(struct work *w, char ret[static PATH_SIZE]);

/* Takes the next option off such a list. Returns its name as a variable has it, or NULL at the end. */
const char *options_next(char **list, const char **ret_value);

/*
 * @ret is an option of the files that keeps changes from the standbys, or NULL. Returns 0, or fails
 * the job.
 */
int options_find_filter(struct work *w, const char **ret);

/* Whether @path is below the data directory, so that a clone replaces it. */
bool options_is_in_data(const struct work *w, const char *path);

/* Fails the job if dialect.validate finds a mistake. It knows no plugin that a statement has installed. */
int options_validate(struct work *w, const struct dialect *d);

/* Finds the dialect from the installed program, for when no server runs. Returns 0, or fails the job. */
int options_find_dialect(struct work *w, const struct dialect **ret);

/* --- overrides.c: The settings in which failoverd overrules the administrator. */

enum override_need { OVERRIDE_OTHER, OVERRIDE_STANDBY, OVERRIDE_SYNC, OVERRIDE_RELAY_LOG };

/* Puts back the configured values of those that were set for @need. A failure is only logged. */
void overrides_end(const struct work *w, MYSQL *m, enum override_need need);

/* Before this job starts a server. */
void overrides_limit_lookups(const struct work *w);

void overrides_preflight(const struct work *w, const struct options *o);

/* --- password.c: The password of the replication account. */

/*
 * The first line of passfile, or what stands behind "password" in an option file as the server's own programs read it;
 * empty if there is no passfile. Returns 0, or fails the job.
 */
int password_read(struct work *w, char ret[static PASSWORD_SIZE]);

/* The same, and fails the job if a replica of @d would not accept it. */
int password_read_for(struct work *w, const struct dialect *d, char ret[static PASSWORD_SIZE]);

/* Replaces @password by an earlier one if @m still wants that. Returns as passwords_find(). */
int password_read_at(const struct work *w, const struct member *m,
                     char password[static PASSWORD_SIZE]);

/* A random one that the usual policies accept. */
int password_invent(struct work *w, char ret[static PASSWORD_SIZE]);

/*
 * --- persisted.c: Settings that MySQL keeps in its data directory. They count for more than option
 * files and arguments, so that one of them could open a server that has to start closed.
 */

/*
 * Removes the settings that would make the next server writable, start its replication, or discard its relay
 * log. Returns 0, or fails the job.
 */
int persisted_close(struct work *w);

/* The persisted value of a variable, which lasts as long as the job; or NULL. */
const char *persisted_find(const struct work *w, const char *name);

/*
 * --- position.c: Which transactions a copy has: its binary log begins anew, so they stand in a
 * file beside the data until a server has been told.
 */

/*
 * Writes the file into @dir, a copy that the backup programs have made of @there. @before
 * is the state of its binary log from when they began. Returns 0, or fails the job.
 */
int position_note(struct work *w, MYSQL *there, const char *dir, const char *before);

/*
 * Puts it where the server reads it at its first start, before any client can write. @log_base is
 * the path of its binary log, which has no files yet.
 */
int position_install(struct work *w, const char *log_base);

/* Makes sure that the server here knows its position. To be done before it writes or receives anything. */
int position_settle(struct work *w, MYSQL *m);

/*
 * Call these before and after a flashback to @goal. In between the data match no position, and
 * position_settle() refuses them, even after a power failure. Return 0, or fail the job.
 */
int position_leave(struct work *w, const struct gtid_set *goal);
/* Takes that back, if the flashback has changed nothing. */
int position_stay(struct work *w);
int position_arrive(struct work *w, MYSQL *m);

/* --- preflight-rights.c: Whether an account has the rights that rights.c says. */

/* What the account of @m lacks, separated by commas, or nothing. Returns 0, or fails the job. */
int preflight_find_missing(struct work *w, MYSQL *m, const struct right *rights,
                           char ret[static TEXT_SIZE]);

/* Tells about the agent's own account. @runs_events: on the master, as the option files say. */
void preflight_rights(struct work *w, MYSQL *here, bool runs_events);

/* The command that makes all accounts, and where. Returns @ret of @size bytes. */
const char *preflight_grants(const struct work *w, const struct dialect *d, char *ret, size_t size);

/* --- relay-log.c: Where MariaDB's applier has to go on in the relay log. */

struct relay_place {
        char file[TEXT_SIZE];
        unsigned long long offset;
};

/*
 * A server that replicates by GTIDs saves its applier's place only with each new file, so after a
 * crash it would repeat transactions. Moves @place behind those that are in @applied. It stays if
 * the log cannot be read that far: nothing is passed over unseen.
 */
void relay_log_skip_applied(MYSQL *m, const struct gtid_set *applied, struct relay_place *place);

/* --- replica.c: What a server replicates, as its jobs see it. */

/* In the data directory of a clone that has not replicated yet: the delay that it is to have, in seconds. */
#define REPLICA_DELAY_NOTE "failoverd.delay"

/* In the data directory: the tail of the old master's log, until a promotion applies it or the receiver starts. */
#define REPLICA_TAIL "failoverd.tail"

enum { REPLICA_RECEIVED_SIZE = 64 * GTID_RANGES_MAX };

struct replica {
        bool has_source;
        bool receives; /* or tries to */
        bool applies;
        bool is_connected;
        bool is_denied; /* the source has refused the receiver's password, or TLS fails */
        bool uses_tls;
        unsigned long delay_seconds; /* on purpose */
        const char *filter; /* the name of a replication filter that is set; or NULL */
        bool others_run; /* channels with a name, which are the administrator's */
        char host[ADDRESS_SIZE];
        unsigned port;
        char user[NAME_SIZE];
        /* the last of each domain; empty: not known since the server's start */
        char received[REPLICA_RECEIVED_SIZE];
        bool is_all_applied; /* while it applies: it has read all that is here */
        struct relay_place relay; /* of the applier */
        struct relay_place applied; /* the same in its source's log */
        char source_file[TEXT_SIZE]; /* with the next field: how much of its source's log it has */
        unsigned long source_place;
        char error[TEXT_SIZE]; /* why nothing is applied */
};

/* The channel without a name, which is ours. */
int replica_read(struct work *w, MYSQL *m, struct replica *ret);

/* Runs a statement like "STOP REPLICA" for that channel, and for no other. */
int replica_run(struct work *w, MYSQL *m, const char *statement);

/* Stops the channel, without waiting for the rest of a transaction whose source has failed. */
int replica_stop(struct work *w, MYSQL *m);

/*
 * Points the stopped channel to @source, and starts it after the last transaction in the binary log. It uses
 * the same password and TLS mode as our connection @source.
 */
int replica_start_from(struct work *w, MYSQL *m, MYSQL *source);

/* Lets a frozen standby receive from the same source again. */
int replica_resume(struct work *w, MYSQL *m);

/* Stops the channel, and begins a new relay log that is to get other events than the receiver's. */
int replica_empty_relay_log(struct work *w, MYSQL *m);

/* Stops the channel; from its next start on it applies without delay what it has received. */
int replica_end_delay(struct work *w, MYSQL *m);

/* Keeps the unapplied relay log across the applier's next start. Call it whenever both threads have stopped. */
int replica_keep_received(struct work *w, MYSQL *m, const struct replica *here);

/* All transactions of the binary log of @whom, for messages. */
int replica_get_written(struct work *w, MYSQL *m, const char *whom, struct gtid_set *ret);

/* The transactions that the server @here has and the primary @there lacks, however long their history. */
int replica_get_surplus(struct work *w, MYSQL *here, MYSQL *there, struct gtid_set *ret,
                        uint64_t *ret_n);

/* Which service the data belong to; empty if failoverd has never been told. */
int replica_get_system_id(struct work *w, MYSQL *m, char ret[static NAME_SIZE]);

/*
 * --- semi-sync.c: Commits that wait until a standby has them, by the order of the service or else
 * by the option files.
 */

#define SEMI_SYNC_FOR_EVER "4294967295" /* milliseconds, 49 days: the most that MySQL takes */
/* In the process list: a dump thread that will send nothing more. MariaDB's can stay so; see free_dump_thread(). */
#define ENDS_DUMP "state <=> 'Waiting to finalize termination'"

enum semi_sync_side { SEMI_SYNC_SOURCE, SEMI_SYNC_REPLICA };

/*
 * Turns the wait for acknowledgements off. Otherwise a standby's applier, and the first commit of a new
 * master, would wait for a replica that does not exist.
 */
int semi_sync_end(struct work *w, MYSQL *m);

/*
 * On a master: commits wait only while a standby is connected. Otherwise waiting clients would use up all
 * connections, and the standby could not come back. @is_wanted: the option files say that commits wait.
 */
int semi_sync_follow(struct work *w, MYSQL *m, bool is_wanted);

/* On a master, or one that is about to be: puts the order in force, if there is one. */
int semi_sync_enforce(struct work *w, MYSQL *m);

/* On a standby: from the next start of its receiver on it acknowledges or not, if there is an order. */
int semi_sync_acknowledge(struct work *w, MYSQL *m, bool is_wanted);

/* The number in Rpl_semi_sync_@side_@name of SHOW STATUS; ON is 1, and one that is not there 0. */
int semi_sync_get_status(struct work *w, MYSQL *m, enum semi_sync_side side, const char *name,
                         unsigned long *ret);

#define SEMI_SYNC_KILLED "a commit was killed while it waited for a standby"

/* Lets the commits through that wait now; later ones wait again. */
int semi_sync_release(struct work *w, MYSQL *m);

/*
 * Notes that we are releasing commits whose clients are disconnected, so that they are not reported as an
 * escape.
 */
void semi_sync_excuse(const struct work *w);
bool semi_sync_is_excused(const struct work *w);

/* Whether it was off in the last ten minutes, so that no poll misses that. @is_off: it is now. */
bool semi_sync_was_off(const struct work *w, bool is_off);

/* Whether commits wait, and no acknowledgement comes within a moment. */
bool semi_sync_is_stuck(struct work *w, MYSQL *m);

/* --- server-id.c: The number by which servers tell each other apart. */

/* A server_id that is unique to this machine. */
unsigned server_id_make(const struct settings *s);

/*
 * Replaces the default server_id, 1, by a unique one. Open sessions keep the old id, so @ret_changed, unless
 * NULL, says whether it has changed.
 */
int server_id_settle(struct work *w, MYSQL *m, bool *ret_changed);

/*
 * --- unknown-clients.c: Replicas that are no members, and whose acknowledgements the master takes like
 * any others.
 */

/*
 * On a master whose commits wait: names such a replica in w->sync_found.unknown_client, or leaves that as
 * it is. Returns 0, or fails the job.
 */
int unknown_clients_find(struct work *w, MYSQL *m);

/* --- survey.c: What the servers of other members have, by their own word. */

struct survey_answer {
        const struct member *member;
        bool is_standby;
        /* False, too, where the replication account may not see how the server replicates. */
        bool receives, applies;
        bool acknowledges; /* only for survey_count_links() */
        char system_id[NAME_SIZE];
        struct gtid_set origin; /* see origin_sql */
        struct gtid_set applied;
        struct gtid_set received; /* with the applied ones */
};

/* Asks one server; the member is left NULL. Returns 0, or fails the job. */
int survey_server(struct work *w, MYSQL *m, struct survey_answer *ret);

/*
 * Asks all members at once, but for this one and the one named @except. Returns how many have
 * answered. One that is silent for @limit is given up.
 */
size_t survey_members(struct work *w, const char *except, usec_t limit,
                      struct survey_answer ret[static MEMBERS_MAX]);

struct survey_links {
        unsigned n_connected; /* to their source */
        unsigned n_acknowledging; /* of those */
};

/* What the other members say of their receivers. */
struct survey_links survey_count_links(struct work *w);

/* Whether @server has written the transactions of @range itself, in whatever domain and under whatever tag. */
bool survey_is_origin(const struct survey_answer *server, const struct gtid_range *range);

/* Whether a standby has all of its master's set. If one of them is partial, their sizes decide. */
bool survey_has_reached(const struct gtid_set *standby, const struct gtid_set *master);

/* --- socket-dir.c */

/* Fails the job if the server could not create its socket. */
int work_check_socket_dir(struct work *w);

/* --- apparmor.c */

/* Whether the server's program cannot open a file in @dir, although we can. */
bool apparmor_forbids(const struct work *w, const char *dir);

/* A folder for temporary files that the server can open: the state directory, or else a new one. */
int apparmor_find_scratch(struct work *w, char ret[static PATH_SIZE]);
/* The same for a job that may run beside a step's. @purpose becomes a part of the name. */
int apparmor_find_scratch_for(struct work *w, const char *purpose, char ret[static PATH_SIZE]);

/* --- under-way.c: The clients' work that a planned change must not cut off. */

#define UNDER_WAY_LONG (2 * USEC_PER_SEC) /* shorter work is a server's ordinary load */
enum { UNDER_WAY_WHAT_SIZE = 120 };

struct under_way {
        bool is_hurried; /* clients may be waiting, so long work is refused instead of followed */
        usec_t took; /* the last wait */
        usec_t longest; /* of the work that all waits have seen */
        char what[UNDER_WAY_WHAT_SIZE]; /* the last that was waited for, in words */
};

/*
 * Waits for the end of the work that is under way now, without a limit while it advances. Otherwise the job
 * fails with -ECANCELED and an error that calls the change off.
 */
int under_way_await(struct work *w, MYSQL *m, struct under_way *u);

/* For a change that cannot wait: ends the work whose rollback would keep clients out, and waits for that. */
int under_way_roll_back(struct work *w, MYSQL *m, bool needs_shutdown);

/* --- member-login.c. Those that return an int return 0, or fail the job. */

#define SERVER_CERTIFICATE "failoverd.pem" /* in MariaDB's data directory, with its key */

/* For our connections to @m. */
struct tls_files member_login_tls(const struct work *w, const struct member *m);
/* The same for a server here, which gets a copy of an automatic authority at @path. */
int member_login_tls_for_server(struct work *w, const struct member *m, const char *path,
                                struct tls_files *ret);

/* Whether the next server gets SERVER_CERTIFICATE from us. */
bool member_login_gets_certificate(const struct work *w, const struct options *o);
int member_login_provide_certificate(struct work *w);

/* Whether the password or TLS come from the members' terms. Otherwise the next two do nothing. */
bool member_login_is_automatic(const struct work *w);
/* Notes that the receiver logs in to order.primary as @source has. */
int member_login_note(struct work *w, MYSQL *source);
bool member_login_is_as_noted(const struct work *w, MYSQL *source);
