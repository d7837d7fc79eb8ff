/*
 * The socket at which root can ask the executor for something: "reload", by failoverctl. Who asks is told lines
 * until its answer is complete.
 */
#include <errno.h>
#include <event2/listener.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "election/base/memory.h"

enum { CLIENTS_MAX = 16 };

#define SOCKET_NAME "control"

struct client {
        struct control *control;
        struct link *link; /* NULL: the place is free */
        bool has_asked;
        bool is_marked;
};

struct control {
        struct executor *executor;
        void (*on_reload)(struct executor *x);
        struct evconnlistener *listener;
        struct client clients[CLIENTS_MAX];
};

static void hang_up(struct client *c)
{
        link_free(c->link);
        *c = (struct client){ .control = c->control };
}

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct client *c = userdata;

        (void)l;
        (void)message;
        if (strcmp(type, "reload") != 0) {
                hang_up(c);
                return;
        }
        c->has_asked = true;
        c->control->on_reload(c->control->executor);
}

static void on_closed(struct link *l, int r, void *userdata)
{
        (void)l;
        (void)r; /* whatever it was, nobody is there any more */
        hang_up(userdata);
}

static void on_connected(struct evconnlistener *listener, evutil_socket_t fd, struct sockaddr *from,
                         int size, void *userdata)
{
        static const struct link_events events = { .message = on_message, .closed = on_closed };
        struct control *control = userdata;

        (void)listener;
        (void)from;
        (void)size;
        for (size_t i = 0; i < CLIENTS_MAX; i++) {
                struct client *c = &control->clients[i];

                if (!c->link && link_new(control->executor->base, fd, PRIORITY_ORDINARY, &events, c,
                                         &c->link) == 0)
                        return;
        }
        (void)close(fd); /* it sees that there is no room */
}

void control_mark(struct control *control)
{
        for (size_t i = 0; i < CLIENTS_MAX; i++)
                control->clients[i].is_marked = control->clients[i].has_asked;
}

void control_tell(struct control *control, json_t *message, bool is_last)
{
        for (size_t i = 0; i < CLIENTS_MAX; i++) {
                struct client *c = &control->clients[i];

                if (!c->is_marked)
                        continue;
                if (link_send(c->link, json_incref(message)) < 0) {
                        hang_up(c);
                } else if (is_last) {
                        c->has_asked = false;
                        c->is_marked = false;
                }
        }
        json_decref(message);
}

/* A path of any length: the name of a socket may have 107 bytes. */
static int open_socket(struct executor *x)
{
        struct sockaddr_un at = { .sun_family = AF_UNIX };
        int fd;

        if (unlinkat(x->run_fd, SOCKET_NAME, 0) < 0 && errno != ENOENT)
                return -errno;
        (void)snprintf(at.sun_path, sizeof(at.sun_path), "/proc/self/fd/%d/" SOCKET_NAME,
                       x->run_fd);
        fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (fd < 0)
                return -errno;
        /* Before anybody can connect, because nobody listens yet. */
        if (bind(fd, (struct sockaddr *)&at, sizeof(at)) < 0 ||
            fchmodat(x->run_fd, SOCKET_NAME, 0600, 0) < 0) {
                int r = -errno;

                (void)close(fd); /* nobody has used it */
                return r;
        }
        return fd;
}

int control_new(struct executor *x, void (*on_reload)(struct executor *x), struct control **ret)
{
        struct control *control = must_alloc(1, sizeof(*control));
        int fd = open_socket(x);

        control->executor = x;
        control->on_reload = on_reload;
        for (size_t i = 0; i < CLIENTS_MAX; i++)
                control->clients[i].control = control;
        *ret = control;
        if (fd < 0) { /* the databases do not need it */
                (void)log_warning(fd,
                                  "cannot listen at %s/" SOCKET_NAME
                                  ": only SIGHUP can reload the configuration",
                                  x->conf->node.run_dir);
                return 0;
        }
        control->listener = evconnlistener_new(x->base, on_connected, control,
                                               LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC,
                                               CLIENTS_MAX, fd);
        if (control->listener)
                return 0;
        (void)close(fd); /* nobody has used it */
        return log_error(-ENOMEM, "cannot create the control socket");
}

void control_free(struct control *control)
{
        if (!control)
                return;
        for (size_t i = 0; i < CLIENTS_MAX; i++)
                link_free(control->clients[i].link);
        if (control->listener)
                evconnlistener_free(control->listener);
        free(control);
}
