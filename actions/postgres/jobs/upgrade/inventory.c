/* Takes inventories, compares them, and carries over what pg_upgrade has left behind. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/postgres/jobs/upgrade/inventory.h"
#include "system/io.h"
#include "system/json.h"

/* --- What a cluster has outside of its databases */

/* The rehearsal has no passwords, slots and tablespaces of users. */
#define IS_REAL "(TABLE run)"
#define ROLE_SQL(oid)                                                                              \
        "CASE " oid " WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(" oid ")) END"
#define GRANTS_SQL(object, acl)                                                                    \
        "(SELECT string_agg(DISTINCT format('GRANT %s ON %s TO %s%s', privilege_type, " object     \
        ", " ROLE_SQL("grantee") ", CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END)"         \
                                 " COLLATE \"C\", ';') FROM aclexplode(" acl "))"
#define OBJECTS_SQL                                                                                      \
        "(SELECT 'DATABASE ' || quote_ident(datname), datdba, coalesce(datacl, acldefault('d', datdba))" \
        " FROM pg_database UNION ALL SELECT 'TABLESPACE ' || quote_ident(spcname), spcowner,"            \
        " coalesce(spcacl, acldefault('t', spcowner)) FROM pg_tablespace"                                \
        " WHERE spcname ~ '^pg_' OR " IS_REAL ") o(object, owner, acl)"
#define DESCRIBED_SQL                                                                              \
        ", pg_identify_object(classoid, objoid, 0) o"                                              \
        " WHERE o.type IN ('role', 'database') OR o.identity ~ '^pg_' OR " IS_REAL

/*
 * Each query gives what an item is called, its value, and the statements that create it in the new cluster, if any can.
 * Name and value must not depend on the version or on an OID.
 */
static const struct {
        const char *sql;
        unsigned since; /* the first old version for which it counts */
        bool yields_to_force;
} queries[] = {
        { .sql = "SELECT format('the role %I', rolname), concat(rolsuper, rolinherit, rolcreaterole, rolcreatedb,"
                 " rolcanlogin, rolreplication, rolbypassrls, rolconnlimit, to_json(rolvaliduntil AT TIME ZONE 'UTC'),"
                 " CASE WHEN " IS_REAL
                 " THEN rolpassword END), NULL FROM pg_authid WHERE rolname !~ '^pg_'" },
        { .sql = "SELECT format('the membership of %s in %s', member::regrole, roleid::regrole),"
                 " bool_or(admin_option)::text, format('GRANT %s TO %s%s', roleid::regrole, member::regrole,"
                 " CASE WHEN bool_or(admin_option) THEN ' WITH ADMIN OPTION' END) FROM pg_auth_members"
                 " WHERE member IN (SELECT oid FROM pg_authid) AND roleid IN (SELECT oid FROM pg_authid)"
                 " GROUP BY member, roleid" },
        { .sql = "SELECT format('the options of the membership of %s in %s', member::regrole, roleid::regrole),"
                 " concat(bool_or(inherit_option), bool_or(set_option)), NULL FROM pg_auth_members"
                 " GROUP BY member, roleid",
          .since = 16 },
        /* ALTER ROLE would quote the value of a list once more. */
        { .sql = "SELECT format('the setting %s of %s in %s', name, coalesce('role ' || rolname, 'ROLE ALL'),"
                 " coalesce('database ' || datname, 'all databases')), line,"
                 " format('INSERT INTO pg_db_role_setting SELECT %1$s, %2$s, ''{}'' WHERE NOT EXISTS"
                 " (SELECT FROM pg_db_role_setting WHERE (setdatabase, setrole) = (%1$s, %2$s));"
                 " UPDATE pg_db_role_setting SET setconfig = ARRAY(SELECT l FROM unnest(setconfig) l"
                 " WHERE lower(split_part(l, ''='', 1)) <> lower(%3$L)) || %4$L::text"
                 " WHERE (setdatabase, setrole) = (%1$s, %2$s)',"
                 " format('coalesce((SELECT oid FROM pg_database WHERE datname = %L), 0)', datname),"
                 " format('coalesce((SELECT oid FROM pg_authid WHERE rolname = %L), 0)', rolname), name, line)"
                 " FROM pg_db_role_setting LEFT JOIN pg_authid r ON r.oid = setrole"
                 " LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) line, split_part(line, '=', 1) name"
                 " WHERE (setrole = 0 OR r.oid IS NOT NULL) AND (setdatabase = 0 OR d.oid IS NOT NULL)" },
        { .sql = "SELECT format('the database %I', datname), concat(datistemplate, datconnlimit),"
                 " format('ALTER DATABASE %I IS_TEMPLATE %s CONNECTION LIMIT %s', datname, datistemplate::text,"
                 " datconnlimit) FROM pg_database" },
        { .sql = "SELECT 'the owner of ' || object, pg_get_userbyid(owner)::text,"
                 " format('ALTER %s OWNER TO %s', object, owner::regrole) FROM " OBJECTS_SQL },
        { .sql = "SELECT 'the privileges on ' || object, grants,"
                 " format('REVOKE ALL ON %s FROM PUBLIC, %s; %s', object, owner::regrole, grants) FROM " OBJECTS_SQL
                 ", LATERAL " GRANTS_SQL("object", "acl") " g(grants)" },
        { .sql = "SELECT 'the privileges on the parameter ' || parname, " GRANTS_SQL(
                  "parname", "paracl") ", NULL FROM pg_parameter_acl",
          .since = 15 },
        { .sql = "SELECT format('the option %s of the tablespace %I', option_name, spcname), option_value,"
                 " format('ALTER TABLESPACE %I SET (%I = %L)', spcname, option_name, option_value)"
                 " FROM pg_tablespace, pg_options_to_table(spcoptions) WHERE spcname ~ '^pg_' OR " IS_REAL },
        { .sql = "SELECT format('the comment on %s %s', o.type, o.identity), description,"
                 " format('COMMENT ON %s %s IS %L', o.type, o.identity, description)"
                 " FROM pg_shdescription" DESCRIBED_SQL },
        { .sql = "SELECT format('the security label for %s on %s %s', provider, o.type, o.identity), label,"
                 " format('SECURITY LABEL FOR %I ON %s %s IS %L', provider, o.type, o.identity, label)"
                 " FROM pg_shseclabel" DESCRIBED_SQL },
        { .sql = "SELECT format('the replication origin %s', roname), lsn::text,"
                 " format('SELECT pg_replication_origin_create(%1$L) WHERE pg_replication_origin_oid(%1$L) IS NULL;"
                 " SELECT pg_replication_origin_advance(%1$L, %2$L)', roname, lsn) FROM pg_replication_origin"
                 " LEFT JOIN pg_replication_origin_status ON local_id = roident, nullif(remote_lsn, '0/0') lsn"
                 " WHERE roname !~ '^pg_[0-9]'" },
        { .sql = "SELECT format('the %s subscription %I in database %I', CASE WHEN subenabled THEN 'enabled'"
                 " ELSE 'disabled' END, subname, datname), concat(subconninfo, subslotname, subpublications), NULL"
                 " FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE " IS_REAL },
        { .sql = "SELECT format('the position of the subscription %I in database %I', subname, datname),"
                 " remote_lsn::text, NULL FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid"
                 " JOIN pg_replication_origin_status ON external_id = 'pg_' || s.oid"
                 " WHERE remote_lsn <> '0/0' AND " IS_REAL,
          .since = UPGRADE_KEEPS_LOGICAL },
        /* revival_run() creates the physical ones. */
        { .sql = "SELECT 'the logical slot ' || slot_name, concat(plugin, database), NULL FROM pg_replication_slots"
                 " WHERE slot_type = 'logical' AND NOT temporary AND " IS_REAL,
          .yields_to_force = true },
};

const char *inventory_query(const char *items)
{
        /* A cast to bytea takes any bytes. Shared catalogs have the encodings of all databases. */
        return work_text(
                "SELECT concat_ws(' ', encode(sha256(replace(value, '\\', '\\\\')::bytea), 'hex'),"
                " yields_to_force, encode(replace(coalesce(statements, ''), '\\', '\\\\')::bytea, 'hex'),"
                " regexp_replace(name, '[[:cntrl:]\\\\]', '?', 'g')) FROM (%s) i(name, value, statements, yields_to_force)",
                items);
}

const char *inventory_cluster_query(const struct layout *l, bool is_real)
{
        const char *items = work_text("WITH run AS (SELECT %s)", is_real ? "true" : "false");

        for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]); i++)
                if (l->old.version >= queries[i].since)
                        items = work_text(
                                "%s %s SELECT a COLLATE \"C\", concat(a COLLATE \"C\", '=', b), c::text COLLATE \"C\", %s FROM (%s) q(a, b, c)",
                                items, i > 0 ? "UNION ALL" : "",
                                queries[i].yields_to_force ? "true" : "false", queries[i].sql);
        return inventory_query(items);
}

/* --- Taking one */

/* Whatever the configuration says, this is how the queries are meant. */
static const char session[] =
        " -c search_path=pg_catalog -c standard_conforming_strings=on -c jit=off"
        " -c quote_all_identifiers=off -c exit_on_error=off"
        " -c log_min_messages=warning -c log_statement=none"
        " -c session_preload_libraries= -c local_preload_libraries=";

/* It has a session of its own, so that the end of the job does not crash it. That would empty unlogged tables. */
static int run(struct work *w, const struct single_user *s, const char *script, const char *log)
{
        const char *const argv[] = {
                "/bin/sh",
                "-c",
                work_text("exec \"$@\"%s%s template1 <\"$0\"", s->options, session),
                script,
                work_text("%s/postgres", s->programs->bin_dir),
                "--single",
                "-D",
                s->conf_dir ? s->conf_dir : s->data_dir,
                work_text("--data_directory=%s", s->data_dir),
                s->config_file && s->config_file[0] ? work_text("--config_file=%s", s->config_file)
                                                    : NULL,
                NULL,
        };
        _cleanup_(closep) int fd = open(log, O_RDWR | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC,
                                        0600);
        pid_t pid = 0;
        int status = -1;

        if (fd < 0)
                return work_fail_errno(w, -errno, "cannot write %s", log);
        TRY(work_launch(w, argv, fd, &pid));
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
                ;
        return status == 0;
}

static int take(struct work *w, const struct single_user *s, const char *statements,
                const char **ret)
{
        const char *script = work_text("%s/inventory.sql", s->layout->scratch);
        const char *lines = work_text("%s/inventory", s->layout->scratch);
        const char *log = work_text("%s.log", lines), *error;
        _cleanup_(freep) char *quoted = text_sql_quote(lines);
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *complaint = NULL;
        _cleanup_(closep) int fd = open(script, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        const char *sql = work_text("%sCOPY (%s UNION ALL SELECT '" INVENTORY_END "') TO %s\n",
                                    statements, s->query, quoted);
        int r = fd < 0 ? -errno : write_all(fd, sql, strlen(sql));

        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", script);
        (void)unlink(lines); /* there may be none */
        r = run(w, s, script, log);
        if (r < 0)
                return r;
        TRY(work_read_or_empty(w, lines, &text));
        if (r > 0 && strstr(text, INVENTORY_END "\n")) {
                *ret = work_text("%s", text);
                return 0;
        }
        free(TAKE_PTR(text));
        TRY(work_read(w, log, &text));
        error = strstr(text, WORDS_OF(postgres, "ERROR:  "));
        complaint = service_files_complaint(text, "");
        return work_fail(w, "PostgreSQL %u: %s", s->programs->version,
                         error ? work_text("%.*s", (int)strcspn(error, "\n"), error) : complaint);
}

int inventory_take(struct work *w, const struct single_user *s, const char **ret)
{
        return take(w, s, "", ret);
}

/* --- Comparing */

static const char *key_of(const char *line, char ret[static INVENTORY_KEY_SIZE + 1])
{
        words_print(ret, INVENTORY_KEY_SIZE + 1, "%.*s", (int)strcspn(line, " \n"), line);
        return ret;
}

const char *inventory_select(const char *lines, enum inventory_choice choice, const char *other)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        json_auto_t *keys = json_object();
        char key[INVENTORY_KEY_SIZE + 1];

        for (const char *line = other; *line; line = text_next_line(line))
                if (json_object_set_new(keys, key_of(line, key), json_true()) < 0)
                        memory_end(0);
        for (const char *line = lines; *line; line = text_next_line(line))
                if (strlen(key_of(line, key)) == INVENTORY_KEY_SIZE &&
                    (json_object_get(keys, key) != NULL) == (choice == INVENTORY_ALSO_IN))
                        buffer_put(&b, line, (size_t)(text_next_line(line) - line));
        buffer_put_u8(&b, '\0');
        return work_text("%s", (const char *)b.bytes);
}

bool inventory_yields_to_force(const char *line)
{
        return line[INVENTORY_KEY_SIZE + 1] == 't';
}

static const char *statements_of(const char *line)
{
        return line + INVENTORY_KEY_SIZE + strlen(" t ");
}

const char *inventory_name(const char *line)
{
        const char *name = strchr(statements_of(line), ' ') + 1;

        return work_text("%.*s", (int)strcspn(name, "\n"), name);
}

int inventory_carry(struct work *w, const struct single_user *new, const char *old,
                    const char **ret_lost)
{
        _cleanup_(buffer_done) struct buffer statements = { 0 };
        const char *found = "", *lost;

        TRY(take(w, new, "", &found));
        lost = inventory_select(old, INVENTORY_NOT_IN, found);
        /* A line break ends a statement in single-user mode, so these travel in hexadecimal digits. */
        for (const char *line = lost; *line; line = text_next_line(line)) {
                int n = (int)strcspn(statements_of(line), " ");

                if (n > 0)
                        buffer_put_text(
                                &statements,
                                work_text(
                                        "DO $$BEGIN EXECUTE convert_from('\\x%.*s', getdatabaseencoding()); END$$\n",
                                        n, statements_of(line)));
        }
        if (statements.n > 0) {
                buffer_put_u8(&statements, '\0');
                TRY(take(w, new, (const char *)statements.bytes, &found));
        }
        *ret_lost = inventory_select(old, INVENTORY_NOT_IN, found);
        return 0;
}
