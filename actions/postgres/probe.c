/* A startup packet, and the first message of the answer. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "actions/postgres/server.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/proc.h"

enum {
        PROTOCOL_VERSION_3 = 3 << 16,
        ANSWER_MAX = 1024, /* an error message is a few hundred bytes */
        HEADER_SIZE = 5, /* type and length */
};

struct probe {
        struct event_base *base;
        const struct settings *settings;
        void (*on_answer)(enum probe_answer answer, void *userdata);
        void *userdata;
        int fd;
        struct event *readable; /* a question is under way */
        struct loop_timer failed; /* delivers an answer that is known at once */
        bool is_elsewhere; /* in template1, because the first half of the time has brought no answer */
        char answer[ANSWER_MAX];
        size_t n;
};

static void ask(struct probe *p, const char *dbname);

void probe_reset(struct probe *p)
{
        if (p->readable)
                event_free(p->readable);
        p->readable = NULL;
        if (p->fd >= 0)
                close(p->fd);
        p->fd = -1;
        p->n = 0;
        loop_timer_stop(&p->failed);
}

static void answer(struct probe *p, enum probe_answer a)
{
        probe_reset(p);
        p->on_answer(a, p->userdata);
}

/* The field 'C' of an error message is its SQLSTATE; fields are a letter and a string each. */
static enum probe_answer read_error(const char *fields, size_t n)
{
        while (n > 1 && *fields != '\0') {
                size_t n_field = strnlen(fields, n) + 1;

                if (n_field > n)
                        break;
                if (strcmp(fields, "C57P03") == 0)
                        return PROBE_BUSY;
                if (strncmp(fields, "C53", 3) == 0 && strcmp(fields, "C53300") != 0)
                        return PROBE_STARVED;
                /* A system error, an internal one, or an unusable state. */
                if (strncmp(fields, "C58", 3) == 0 || strncmp(fields, "CXX", 3) == 0 ||
                    strcmp(fields, "C42501") == 0 || strcmp(fields, "C55000") == 0)
                        return PROBE_SHUT;
                fields += n_field;
                n -= n_field;
        }
        return PROBE_ACCEPTS; /* whatever it complains about, it is alive */
}

static void on_readable(evutil_socket_t fd, short what, void *userdata)
{
        struct probe *p = userdata;
        uint32_t length;
        ssize_t n;

        if (what & EV_TIMEOUT) {
                if (p->is_elsewhere) {
                        answer(p, PROBE_SILENT);
                        return;
                }
                /* A database that is dropped just now gives none, however well the server is. */
                probe_reset(p);
                p->is_elsewhere = true;
                ask(p, "template1");
                return;
        }
        n = recv(fd, p->answer + p->n, sizeof(p->answer) - p->n, MSG_DONTWAIT);
        if (n < 0 && errno == EAGAIN)
                return;
        if (n <= 0) {
                answer(p, PROBE_REFUSED);
                return;
        }
        p->n += (size_t)n;
        if (p->answer[0] != 'E') {
                answer(p, PROBE_ACCEPTS);
                return;
        }
        if (p->n < HEADER_SIZE)
                return;
        memcpy(&length, p->answer + 1, sizeof(length));
        if (p->n > ntohl(length) || p->n == sizeof(p->answer))
                answer(p, read_error(p->answer + HEADER_SIZE, p->n - HEADER_SIZE));
}

static void on_failed(void *userdata)
{
        answer(userdata, PROBE_REFUSED);
}

static int connect_socket(const struct settings *s)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        int n, fd;

        n = snprintf(address.sun_path, sizeof(address.sun_path), "%s/.s.PGSQL.%u", s->own->socket_dir,
                     s->port);
        if (n < 0 || (size_t)n >= sizeof(address.sun_path))
                return -ENAMETOOLONG;
        fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd < 0)
                return -errno;
        if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0) {
                int error = errno;

                close(fd);
                return -error;
        }
        return fd;
}

/* The socket's buffer is empty, so the few bytes of a startup packet fit. */
static int send_startup(int fd, const char *user, const char *dbname)
{
        static const char name[] = "application_name\0failoverd";
        char packet[8 + sizeof(name) + sizeof("user") + NAME_SIZE + sizeof("database") + DBNAME_SIZE + 1] = { 0 };
        uint32_t version = htonl(PROTOCOL_VERSION_3), length;
        size_t n = 8;

        memcpy(packet + 4, &version, sizeof(version));
        memcpy(packet + n, name, sizeof(name));
        n += sizeof(name);
        memcpy(packet + n, "user", sizeof("user"));
        n += sizeof("user");
        memcpy(packet + n, user, strlen(user) + 1);
        n += strlen(user) + 1;
        memcpy(packet + n, "database", sizeof("database"));
        n += sizeof("database");
        memcpy(packet + n, dbname, strlen(dbname) + 1);
        n += strlen(dbname) + 2;
        length = htonl((uint32_t)n);
        memcpy(packet, &length, sizeof(length));
        return send(fd, packet, n, MSG_NOSIGNAL | MSG_DONTWAIT) == (ssize_t)n ? 0 : -EIO;
}

static void ask(struct probe *p, const char *dbname)
{
        usec_t timeout = p->settings->health_timeout / 2;
        struct timeval tv = timeval_of(timeout);

        p->fd = connect_socket(p->settings);
        if (p->fd >= 0 && send_startup(p->fd, p->settings->user, dbname) == 0)
                p->readable = event_new(p->base, p->fd, EV_READ | EV_PERSIST, on_readable, p);
        if (!p->readable || event_add(p->readable, &tv) < 0) {
                probe_reset(p);
                loop_timer_start(&p->failed, 0);
        }
}

static bool listens(const struct probe *p, pid_t postmaster, bool may_run)
{
        char path[PATH_SIZE + 32], waits_in[64];

        snprintf(path, sizeof(path), "%s/.s.PGSQL.%u", p->settings->own->socket_dir, p->settings->port);
        return access(path, W_OK) == 0 && proc_read(postmaster, "wchan", waits_in, sizeof(waits_in)) > 0 &&
               (strstr(waits_in, "poll") || strstr(waits_in, "select") || (may_run && strcmp(waits_in, "0") == 0));
}

bool probe_is_needless(const struct probe *p, pid_t postmaster)
{
        return listens(p, postmaster, false);
}

bool probe_finds_awake(const struct probe *p, pid_t postmaster)
{
        return listens(p, postmaster, true);
}

void probe_ask(struct probe *p)
{
        if (p->readable)
                return;
        p->is_elsewhere = false;
        ask(p, p->settings->own->dbname);
}

struct probe *probe_new(struct event_base *base, const struct settings *s,
                        void (*on_answer)(enum probe_answer answer, void *userdata), void *userdata)
{
        struct probe *p = must_alloc(1, sizeof(*p));

        *p = (struct probe){
                .base = base, .settings = s, .on_answer = on_answer, .userdata = userdata, .fd = -1
        };
        loop_timer_init(&p->failed, base, on_failed, p);
        return p;
}

void probe_free(struct probe *p)
{
        if (!p)
                return;
        probe_reset(p);
        loop_timer_done(&p->failed);
        free(p);
}
