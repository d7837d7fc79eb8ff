/* Lines of JSON over non-blocking descriptors. */
#include "system/link.h"

#include <assert.h>
#include <errno.h>
#include <event2/buffer.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "election/base/memory.h"

enum {
        READ_ROUNDS_MAX = 64, /* of link_read() */
};

struct link {
        int fd_in;
        int fd_out;
        bool owns_fd; /* both are one socket, which ends with the conversation */
        struct event *readable;
        struct event *writable;
        char *in; /* LINK_LINE_MAX bytes: what has been read and is no whole line yet */
        size_t n_in;
        struct evbuffer *out;
        const struct link_events *events;
        void *userdata;
        bool is_over; /* the owner was told */
        bool in_callback; /* its memory is still needed when the callback returns */
        bool freed; /* by the callback */
};

int link_pair(int ret_fds[2])
{
        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ret_fds) < 0)
                return -errno;
        return 0;
}

static int make_nonblocking(int fd)
{
        int flags = fcntl(fd, F_GETFL);

        if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0)
                return -errno;
        return 0;
}

static int prepare_socket(int fd)
{
        struct stat st;

        if (fstat(fd, &st) < 0)
                return -errno;
        if (!S_ISSOCK(st.st_mode))
                return -EBADF;
        if (fcntl(fd, F_SETFD, FD_CLOEXEC) < 0)
                return -errno;
        return make_nonblocking(fd);
}

int link_fd_inherited(void)
{
        const char *text = getenv(LINK_FD_ENVIRONMENT);
        char *end;
        long fd;
        int r;

        if (!text)
                return -EBADF;
        errno = 0;
        fd = strtol(text, &end, 10);
        if (errno || end == text || *end || fd <= STDERR_FILENO || fd > INT16_MAX)
                return -EBADF;
        if (unsetenv(LINK_FD_ENVIRONMENT) < 0)
                return -errno;
        r = prepare_socket((int)fd);
        return r < 0 ? r : (int)fd;
}

static void link_destroy(struct link *l)
{
        if (l->readable)
                event_free(l->readable);
        if (l->writable)
                event_free(l->writable);
        free(l->in);
        if (l->out)
                evbuffer_free(l->out);
        if (l->owns_fd)
                (void)close(l->fd_in); /* a socket: nothing is lost that was not lost before */
        free(l);
}

void link_free(struct link *l)
{
        if (!l)
                return;
        if (!l->in_callback) {
                link_destroy(l);
                return;
        }
        l->freed = true;
        (void)event_del(l->readable);
        (void)event_del(l->writable); /* both exist once there are callbacks */
}

static void tell_closed(struct link *l, int r)
{
        l->is_over = true;
        (void)event_del(l->readable); /* it exists */
        l->events->closed(l, r, l->userdata);
}

/* One line without its newline. */
static void handle_line(struct link *l, const char *line, size_t n)
{
        json_error_t error = { .text = "" };
        json_t *message;
        const char *type;

        if (n == 0 && l->events->garbage)
                return;
        message = json_loadb(line, n, JSON_REJECT_DUPLICATES, &error);
        type = message_get_string(message, "type");
        if (type)
                l->events->message(l, type, message, l->userdata);
        else if (l->events->garbage)
                l->events->garbage(l, message ? "not an object with a type" : error.text, l->userdata);
        else
                tell_closed(l, -EBADMSG);
        json_decref(message);
}

static void handle_lines(struct link *l)
{
        const char *line = l->in, *end;

        while (!l->is_over && !l->freed && (end = memchr(line, '\n', l->n_in))) {
                handle_line(l, line, (size_t)(end - line));
                l->n_in -= (size_t)(end + 1 - line);
                line = end + 1;
        }
        memmove(l->in, line, l->n_in);
        if (!l->is_over && !l->freed && l->n_in == LINK_LINE_MAX)
                tell_closed(l, -EBADMSG);
}

/* Returns whether more may be there; if not, the owner may have freed it. */
static bool read_some(struct link *l)
{
        ssize_t n = read(l->fd_in, l->in + l->n_in, LINK_LINE_MAX - l->n_in);

        if (n < 0 && (errno == EAGAIN || errno == EINTR))
                return false;
        l->in_callback = true;
        if (n > 0) {
                l->n_in += (size_t)n;
                handle_lines(l);
        } else {
                tell_closed(l, n == 0 || errno == ECONNRESET ? 0 : -errno);
        }
        l->in_callback = false;
        if (!l->freed)
                return !l->is_over;
        link_destroy(l);
        return false;
}

static void on_readable(evutil_socket_t fd, short what, void *userdata)
{
        (void)fd;
        (void)what;
        (void)read_some(userdata); /* the event comes again if more is there */
}

void link_read(struct link *l)
{
        /* Within a callback the rest is already on its way; the limit keeps a flood from holding us. */
        if (l->is_over || l->in_callback)
                return;
        for (unsigned i = 0; i < READ_ROUNDS_MAX && read_some(l); i++)
                ;
}

/* Returns how many bytes the other side took, which may be none. */
static ssize_t write_some(int fd, const void *bytes, size_t size)
{
        ssize_t n = send(fd, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);

        if (n < 0 && errno == ENOTSOCK)
                n = write(fd, bytes, size);
        if (n >= 0)
                return n;
        return errno == EINTR || errno == EAGAIN ? 0 : -errno;
}

/* Writes what the other side takes. What it will never take is forgotten: reading ends, too, and tells the owner. */
static int flush_queue(struct link *l)
{
        struct evbuffer_iovec part;
        ssize_t n;

        while (evbuffer_peek(l->out, -1, NULL, &part, 1) > 0) {
                n = write_some(l->fd_out, part.iov_base, part.iov_len);
                if (n < 0)
                        (void)evbuffer_drain(l->out, evbuffer_get_length(l->out));
                if (n <= 0)
                        return (int)n;
                if (evbuffer_drain(l->out, (size_t)n) < 0)
                        return -ENOMEM;
        }
        return 0;
}

static void on_writable(evutil_socket_t fd, short what, void *userdata)
{
        struct link *l = userdata;

        (void)fd;
        (void)what;
        (void)flush_queue(l);
        if (evbuffer_get_length(l->out) == 0)
                (void)event_del(l->writable); /* it exists */
}

int link_new_between(struct event_base *base, int fd_in, int fd_out,
                     const struct link_events *events, void *userdata, struct link **ret)
{
        _cleanup_(link_freep)
        struct link *l = NULL;
        int r;

        assert(events->message && events->closed);
        r = make_nonblocking(fd_in);
        if (r == 0)
                r = make_nonblocking(fd_out);
        if (r < 0)
                return r;
        l = must_malloc(sizeof(*l));
        *l = (struct link){
                .fd_in = fd_in, .fd_out = fd_out, .events = events, .userdata = userdata
        };
        l->in = must_malloc(LINK_LINE_MAX);
        l->out = evbuffer_new();
        l->readable = event_new(base, fd_in, EV_READ | EV_PERSIST, on_readable, l);
        l->writable = event_new(base, fd_out, EV_WRITE | EV_PERSIST, on_writable, l);
        if (event_add(l->readable, NULL) < 0)
                return -ENOMEM;
        *ret = TAKE_PTR(l);
        return 0;
}

int link_new(struct event_base *base, int fd, int priority, const struct link_events *events,
             void *userdata, struct link **ret)
{
        struct link *l;
        int r;

        r = prepare_socket(fd);
        if (r == 0)
                r = link_new_between(base, fd, fd, events, userdata, &l);
        if (r < 0)
                return r;
        if (event_priority_set(l->readable, priority) < 0 ||
            event_priority_set(l->writable, priority) < 0) {
                link_free(l);
                return -EINVAL;
        }
        l->owns_fd = true;
        *ret = l;
        return 0;
}

int link_send(struct link *l, json_t *message)
{
        char line[LINK_LINE_MAX];
        size_t n = json_dumpb(message, line, sizeof(line), JSON_COMPACT);
        ssize_t sent;
        int r;

        json_decref(message);
        if (n == 0)
                return -ENOMEM;
        if (n >= sizeof(line))
                return -EMSGSIZE;
        line[n++] = '\n';
        if (evbuffer_get_length(l->out) + n > LINK_QUEUE_MAX)
                return -ENOBUFS;
        sent = link_is_flushed(l) ? write_some(l->fd_out, line, n) : 0;
        if (sent < 0)
                return (int)sent;
        if ((size_t)sent == n)
                return 0;
        if (evbuffer_add(l->out, line + sent, n - (size_t)sent) < 0)
                return -ENOMEM;
        r = flush_queue(l);
        if (r < 0)
                return r;
        if (evbuffer_get_length(l->out) > 0 && event_add(l->writable, NULL) < 0)
                return -ENOMEM;
        return 0;
}

bool link_is_flushed(const struct link *l)
{
        return evbuffer_get_length(l->out) == 0;
}

bool message_get_u64(const json_t *message, const char *key, uint64_t *ret)
{
        const json_t *value = json_object_get(message, key);
        json_int_t number = json_integer_value(value);

        if (!json_is_integer(value) || number < 0)
                return false;
        *ret = (uint64_t)number;
        return true;
}

const char *message_get_string(const json_t *message, const char *key)
{
        return json_string_value(json_object_get(message, key));
}

bool message_is_true(const json_t *message, const char *key)
{
        return json_is_true(json_object_get(message, key));
}
