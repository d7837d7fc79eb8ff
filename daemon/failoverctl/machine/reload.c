/* reload: has the failoverd of this machine read its configuration again, and says what came of it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "system/clock.h"

#define RELOAD_TIMEOUT (30 * USEC_PER_SEC)

struct reloading {
        struct ctl *c;
        /* the service manager has started us: our output goes to the journal, where all that is
         * already */
        bool is_quiet;
        json_t *changes; /* all that was told, as arrays */
        json_t *warnings;
        const char *error; /* why it was refused; belongs to @last */
        json_t *last;
};

/* The name of a socket has 107 bytes at most, a path may have more. */
static int connect_in(const char *dir)
{
        struct sockaddr_un at = { .sun_family = AF_UNIX };
        int dir_fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC), fd, r = 0;

        if (dir_fd < 0)
                return -errno;
        (void)snprintf(at.sun_path, sizeof(at.sun_path), "/proc/self/fd/%d/control", dir_fd);
        fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0 || connect(fd, (struct sockaddr *)&at, sizeof(at)) < 0)
                r = -errno;
        (void)close(dir_fd); /* only a name */
        if (r == 0)
                return fd;
        if (fd >= 0)
                (void)close(fd); /* nothing was said */
        return r;
}

/* A changed run_dir takes a restart: until then it is the other one. */
static int connect_here(const struct conf *conf)
{
        int fd = connect_in(conf->node.run_dir);

        if (fd == -ENOENT && strcmp(conf->node.run_dir, CTL_RUN_DIR_USUAL) != 0)
                fd = connect_in(CTL_RUN_DIR_USUAL);
        return fd;
}

static void print_told(const struct reloading *r, const char *type, const json_t *message)
{
        const char *text = text_at(message, "text");

        if (strcmp(type, "warning") == 0) {
                ctl_print_colored(r->c, stderr, CTL_YELLOW, "warning");
                fprintf(stderr, ": %s\n", text);
        } else if (bool_at(message, "taken")) {
                puts(text);
        } else {
                ctl_print_colored(r->c, stdout, CTL_YELLOW, "not yet in effect");
                printf(": %s\n    to apply it: %s\n", text, text_at(message, "advice"));
        }
}

/* Returns whether @message, which it takes over, is the last one. */
static bool take_message(struct reloading *r, json_t *message)
{
        const char *type = text_at(message, "type");
        bool is_change = strcmp(type, "change") == 0, is_warning = strcmp(type, "warning") == 0;

        if (!is_change && !is_warning) {
                r->last = message;
                if (strcmp(type, "reloaded") != 0)
                        r->error = text_at(message, "text");
                return true;
        }
        if (!r->c->options.json && !r->is_quiet)
                print_told(r, type, message);
        (void)json_object_del(message, "type"); /* it is there */
        (void)json_array_append_new(is_change ? r->changes : r->warnings, message);
        return false;
}

/* Asks, and takes the answer line by line. Returns 0 or a negative errno. */
static int talk(struct reloading *r, int fd)
{
        static const char question[] = "{\"type\":\"reload\"}\n";
        usec_t timeout = r->c->options.timeout ? r->c->options.timeout : RELOAD_TIMEOUT;
        const struct timeval tv = timeval_of(timeout);
        _cleanup_(freep) char *line = NULL;
        bool is_complete = false;
        FILE *answer;
        size_t size = 0;
        int result;

        if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv)) < 0 ||
            send(fd, question, sizeof(question) - 1, MSG_NOSIGNAL) < 0 ||
            !(answer = fdopen(fd, "r"))) {
                result = -errno;
                (void)close(fd); /* nobody answers */
                return result;
        }
        errno = 0;
        while (!is_complete && getline(&line, &size, answer) > 0) {
                json_t *message = json_loads(line, 0, NULL);

                is_complete = message && take_message(r, message);
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): _cleanup_ frees the line */
        result = is_complete ? 0 : errno == EAGAIN ? -ETIMEDOUT : -ECONNRESET;
        (void)fclose(answer); /* only read from */
        return result;
}

static enum ctl_exit print_end(const struct reloading *r)
{
        if (r->c->options.json) {
                json_t *o = json_pack("{s:b, s:s?, s:O, s:O}", "ok", r->error == NULL, "error",
                                      r->error, "changes", r->changes, "warnings", r->warnings);

                ctl_print_json(o);
                json_decref(o);
        } else if (r->is_quiet) {
                return r->error ? CTL_NO : CTL_YES;
        } else if (r->error) {
                ctl_print_colored(r->c, stderr, CTL_RED, "refused");
                fprintf(stderr, ", nothing has changed: %s\n", r->error);
        } else if (json_array_size(r->changes) == 0) {
                puts("reloaded; no option has changed, and any files with secrets were read again");
        }
        return r->error ? CTL_NO : CTL_YES;
}

static enum ctl_exit reload(struct ctl *c, int fd)
{
        struct reloading r = { .c = c,
                               .is_quiet = getenv("MAINPID") != NULL,
                               .changes = json_array(),
                               .warnings = json_array() };
        int result = talk(&r, fd);
        enum ctl_exit exit_status = result == -ETIMEDOUT ? CTL_TIMED_OUT : CTL_UNKNOWN;

        if (result == 0)
                exit_status = print_end(&r);
        else
                fprintf(stderr, "failoverctl: no confirmation from failoverd: %s\n",
                        strerror(-result));
        json_decref(r.changes);
        json_decref(r.warnings);
        json_decref(r.last);
        return exit_status;
}

enum ctl_exit ctl_reload(struct ctl *c)
{
        struct conf_complaint complaint;
        struct conf *conf;
        int fd;

        if (conf_read(c->options.config, &conf, &complaint) < 0) {
                fprintf(stderr, "%s:%u: %s\nNothing has changed.\n", complaint.file, complaint.line,
                        complaint.text);
                return CTL_NO;
        }
        fd = connect_here(conf);
        if (fd < 0)
                fprintf(stderr, "failoverctl: failoverd does not answer at %s/control: %s\n",
                        conf->node.run_dir, strerror(-fd));
        conf_free(conf);
        return fd < 0 ? CTL_UNKNOWN : reload(c, fd);
}
