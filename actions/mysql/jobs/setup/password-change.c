/* The part of MariaDB and MySQL in a change of the replication password. */
#include <string.h>
#include <unistd.h>

#include "actions/agent/passwords.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

#define LOCK "'failoverd change %u'"

static int read_password(struct work *w, const struct member *m, char **ret)
{
        char password[PASSWORD_SIZE];

        (void)m;
        TRY(password_read(w, password));
        *ret = must_copy(password, strlen(password));
        return 0;
}

static int log_in(struct work *w, const struct member *member)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        return sql_probe_member(w, member, &m);
}

static int hold(struct work *w, uint32_t lock, unsigned seconds)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_member(w, &w->order.primary, &m));
        TRY(sql_run(w, m, "DO get_lock(" LOCK ", 1)", lock));
        sleep(seconds);
        return 0;
}

static int is_held(struct work *w, uint32_t lock, bool *ret)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        _cleanup_(freep) char *holder = NULL;

        TRY(sql_connect_here(w, &m));
        TRY(sql_get_whole(w, m, &holder, "SELECT is_used_lock(" LOCK ")", lock));
        *ret = holder[0] != '\0';
        return 0;
}

static int change(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        bool is_read_only = true;

        TRY(sql_connect_here(w, &m));
        TRY(sql_is_read_only(w, m, &is_read_only));
        if (is_read_only)
                return work_fail(w, "cannot change the password: the server is read-only");
        return accounts_change_password(w, m);
}

const struct password_ways mysql_passwords = {
        .read = read_password,
        .log_in = log_in,
        .hold = hold,
        .is_held = is_held,
        .change = change,
};
