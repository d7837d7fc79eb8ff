/* lost --sql: the rows that the agent on this machine has kept. They are private, so they never pass the API. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/orders/orders.h"
#include "daemon/failoverctl/services/services.h"
#include "daemon/problems/problems.h"
#include "election/base/buffer.h"
#include "election/base/status/lost.h"
#include "election/base/words.h"
#include "system/io.h"

#define SAVING_TIMEOUT (600 * USEC_PER_SEC)

/* The files belong to the database's user, and we may be root: only a plain file will do. */
FILE *lost_open_file(const char *path)
{
        int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
        FILE *file = NULL;
        struct stat st;

        if (fd < 0)
                return NULL;
        if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode))
                file = fdopen(fd, "r");
        if (!file)
                (void)close(fd); /* read only */
        return file;
}

/* The lists of this machine's losses, oldest first. Returns 0, or a negative errno if they cannot be read. */
static int find_lists(const struct ctl *c, glob_t *ret)
{
        _cleanup_(closep) int fd = -1;
        _cleanup_(buffer_done) struct buffer pattern = { 0 };
        char dir[PATH_MAX];

        if (!c->conf)
                return 0;
        words_print(dir, sizeof(dir), "%s/agents/%s/" LOST_DIR, c->conf->node.data_dir,
                    c->options.arguments[0]);
        fd = open(dir, O_RDONLY | O_CLOEXEC | O_DIRECTORY | O_NOFOLLOW);
        if (fd < 0)
                return errno == ENOENT ? 0 : -errno;
        for (const char *s = dir; *s; s++) {
                buffer_put_text(&pattern, strchr("*?[\\", *s) ? "\\" : "");
                buffer_put(&pattern, s, 1);
        }
        buffer_put(&pattern, "/*" LOST_LIST, sizeof("/*" LOST_LIST));
        (void)glob((const char *)pattern.bytes, 0, NULL, ret); /* then there are none */
        return 0;
}

static const char *name_beside(const char *list, const char *suffix, char ret[static PATH_MAX])
{
        words_print(ret, PATH_MAX, "%.*s%s", (int)(strlen(list) - strlen(LOST_LIST)), list, suffix);
        return ret;
}

void lost_release_files(const struct ctl *c)
{
        _cleanup_(globfree) glob_t lists = { 0 };
        char path[PATH_MAX];

        (void)find_lists(c, &lists); /* then they are kept */
        for (size_t i = 0; i < lists.gl_pathc; i++)
                (void)mknod(name_beside(lists.gl_pathv[i], LOST_ACKNOWLEDGED, path), S_IFREG | 0600,
                            0);
}

/* It may have been acknowledged on another member. */
static bool is_acknowledged(const struct ctl *c, const json_t *history, const char *list)
{
        const json_t *events = value_at(history, "events"), *event;
        char path[PATH_MAX];
        size_t i;

        json_array_foreach(events, i, event)
                if (is_at(event, "node", c->conf->node.name) &&
                    is_at(event, "details.list", list) && loss_is_acknowledged(events, event))
                        return true;
        return access(name_beside(list, LOST_ACKNOWLEDGED, path), F_OK) == 0;
}

/* Any user of the database can choose names and statements, and a terminal would obey them. */
static bool print_file(const char *path)
{
        FILE *file = lost_open_file(path);
        bool is_terminal = isatty(STDOUT_FILENO), is_read;

        if (!file)
                return false;
        for (int byte; (byte = getc(file)) != EOF;)
                putchar(is_terminal && byte < ' ' && byte != '\n' && byte != '\t' ? '?' : byte);
        is_read = !ferror(file);
        (void)fclose(file); /* read only */
        return is_read;
}

static bool is_unlocked(struct waiting *w, const json_t *service, void *list)
{
        (void)w;
        (void)service;
        return flock(fileno(list), LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK;
}

/* A loss is told at once, but saving its rows can take minutes. Returns false if the time is up. */
static bool wait_until_saved(struct ctl *c, const char *path)
{
        struct waiting w = waiting_begin(c, SAVING_TIMEOUT);
        FILE *list = lost_open_file(path);
        bool is_over;

        if (!list)
                return true;
        if (!is_unlocked(&w, NULL, list))
                fputs("waiting for rows that are still being saved\n", stderr);
        w.skips_status = true;
        is_over = waiting_until(&w, is_unlocked, list);
        (void)fclose(list); /* read only */
        return is_over;
}

static enum ctl_exit print_loss(struct ctl *c, const char *list)
{
        char path[PATH_MAX];

        if (!wait_until_saved(c, list))
                return ctl_fail(c, CTL_TIMED_OUT, "the rows of %s are not saved yet", list);
        if (print_file(name_beside(list, LOST_SQL, path)))
                return CTL_YES;
        if (print_file(name_beside(list, LOST_SQL_PART, path)))
                return ctl_fail(c, CTL_NO, "these are not all lost rows; the journal says why");
        return ctl_fail(c, CTL_NO, "the rows of %s were not kept; the journal says why", list);
}

/* A loss of another node must not look like no loss. */
static enum ctl_exit name_other_nodes(struct ctl *c, const json_t *history)
{
        const json_t *events = value_at(history, "events"), *event;
        enum ctl_exit status = CTL_YES;
        size_t i;

        json_array_foreach(events, i, event)
                if (is_at(event, "kind", "lost") && !bool_at(event, "repeated") &&
                    !is_at(event, "label", "discarded") && !loss_is_acknowledged(events, event) &&
                    !(c->conf && is_at(event, "node", c->conf->node.name)))
                        status = ctl_fail(c, CTL_NO,
                                          "for the loss found %s, run this command as root on %s",
                                          text_at(event, "at"), text_at(event, "node"));
        return status;
}

enum ctl_exit lost_print_sql(struct ctl *c)
{
        _cleanup_(ctl_answer_done) struct ctl_answer history = { 0 };
        _cleanup_(globfree) glob_t lists = { 0 };
        char url[CTL_URL_SIZE] = "/v1/services/", path[PATH_MAX];
        enum ctl_exit status = CTL_YES, printed, elsewhere;
        size_t n_printed = 0;
        int r;

        ctl_url_append(url, c->options.arguments[0], false);
        ctl_url_append(url, "/history", true);
        ctl_ask(c, &(struct ctl_question){ .path = url, .timeout = c->options.timeout }, &history);
        r = find_lists(c, &lists);
        if (r < 0)
                return ctl_fail(c, CTL_UNKNOWN,
                                "cannot read the lost rows: %s; run this command as root",
                                strerror(-r));
        /* The files can be read without failoverd. */
        if (history.status != 200 && lists.gl_pathc == 0)
                return ctl_complain(c, &history);
        for (size_t i = 0; i < lists.gl_pathc; i++) {
                if (is_acknowledged(c, history.body, lists.gl_pathv[i])) {
                        if (access(name_beside(lists.gl_pathv[i], LOST_SQL, path), F_OK) == 0)
                                fprintf(stderr, "left out, because it is acknowledged: %s\n", path);
                        continue;
                }
                n_printed++;
                printed = print_loss(c, lists.gl_pathv[i]);
                if (printed != CTL_YES)
                        status = printed;
        }
        if (fflush(stdout) != 0 || ferror(stdout))
                return ctl_fail(c, CTL_UNKNOWN, "cannot write the rows: %s", strerror(errno));
        elsewhere = name_other_nodes(c, history.body);
        if (n_printed == 0 && elsewhere == CTL_YES)
                fputs("this node has no lost rows to print\n", stderr);
        return n_printed > 0 ? status : elsewhere;
}
