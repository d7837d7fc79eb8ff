/*
 * The stand-in. Patroni and failoverd cannot both listen at one port, and in the middle of a handover neither has the
 * right answers. So the kernel diverts the port to a process that repeats the last ones, which stay true because both
 * managers are paused or idle. It outlives the command, and ends by itself if roles can have changed after all,
 * or if the database has gone.
 *
 * It holds the lock of a file that has this node's stage, and ends when that file is removed.
 */
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "daemon/tls/tls.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "netlink/diversion.h"
#include "system/files.h"
#include "system/io.h"

#define STAGE_FILE "/run/failoverd-stand-in"
#define LOOK_INTERVAL (500 * USEC_PER_MSEC)
#define ALIKE_TIMEOUT (30 * USEC_PER_SEC) /* for the port to answer alike */

enum {
        REQUEST_MAX = 8192,
        REQUEST_SECONDS = 10,
        CLIENTS_MAX = 64, /* at a time; more wait in the kernel */
        LOOKS_UNPAUSED_MAX = 20, /* a Patroni that starts does not know of the pause yet */
        PATHS_OF_ROLE = 7, /* the first ones */
};

/* clang-format off */
static const char *const paths[] = {
        "/primary", "/replica", "/health", "/read-only", "/sync", "/async", "/quorum",
        "/", "/master", "/leader", "/read-write", "/standby-leader", "/standby_leader", "/liveness", "/readiness",
        "/synchronous", "/asynchronous", "/read-only-sync", "/read-only-synchronous", "/read-only-quorum",
        "/patroni", "/cluster", "/config", "/history", "/metrics",
};
/* clang-format on */

struct stand_in {
        struct handover *h;
        int listener, stage;
        uint16_t port; /* Patroni's */
        enum server_role role; /* of which the answers tell */
        SSL_CTX *tls; /* or NULL */
        bool requires_tls;
};

/* --- One client */

/* Of the filters in a query, only tags can tell healthy standbys apart. */
static bool meets_tags(struct handover *h, char *query)
{
        for (char *field; (field = strsep(&query, "&"));) {
                const char *key = strsep(&field, "=");

                if (strncmp(key, "tag_", strlen("tag_")) == 0 && field && field[0] &&
                    strcasecmp(field, handover_text(h, json_object_get(value_at(h->local, "tags"),
                                                                       key + strlen("tag_")))) != 0)
                        return false;
        }
        return true;
}

static const char *answer_to(const struct stand_in *s, char *request)
{
        const char *method = strsep(&request, " ");
        char *query = request ? strsep(&request, " \r\n") : NULL, stage[NAME_SIZE] = "";
        const char *path = query ? strsep(&query, "?") : "";
        const json_t *answer = json_object_get(s->h->answers, path);
        bool is_get = strcmp(method, "GET") == 0;
        bool only_reads = is_get || strcmp(method, "HEAD") == 0 || strcmp(method, "OPTIONS") == 0;
        int status = answer && only_reads ? (int)integer_at(answer, "status") : 503;
        const char *body = is_get ? text_at(answer, "body") : "";

        if (status == 200 && integer_at(s->h->answers, "/primary.status") != 200 &&
            !meets_tags(s->h, query))
                status = 503;
        (void)!pread(s->stage, stage, sizeof(stage) - 1, 0); /* or it has none */
        return host_print(
                s->h->host,
                "HTTP/1.0 %d %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\n" STAND_IN_HEADER
                ": %s\r\n\r\n%s",
                status, status == 200 ? "OK" : "Service Unavailable",
                has_text(answer, "type") ? text_at(answer, "type") : "application/json",
                strlen(body), stage, body);
}

/* The listener has a port of its own, at all addresses, and Patroni did not answer there. */
static bool was_diverted(const struct stand_in *s, int fd)
{
        struct sockaddr_in at = { 0 };
        socklen_t n = sizeof(at);

        return getsockname(fd, (struct sockaddr *)&at, &n) == 0 && ntohs(at.sin_port) == s->port;
}

/* A client that fails has only itself to blame, and nobody to tell. */
static void serve_client(const struct stand_in *s, int fd)
{
        char request[REQUEST_MAX] = "";
        const char *answer;
        uint8_t first = 0;
        SSL *ssl = NULL;

        (void)alarm(REQUEST_SECONDS);
        if (s->tls && recv(fd, &first, 1, MSG_PEEK) == 1 && first == TLS_FIRST_BYTE) {
                ssl = SSL_new(s->tls);
                if (!ssl || SSL_set_fd(ssl, fd) != 1 || SSL_accept(ssl) != 1)
                        return;
        }
        if (!was_diverted(s, fd) || (s->requires_tls && !ssl))
                return;
        for (size_t n = 0; !strstr(request, "\r\n\r\n") && !strstr(request, "\n\n");) {
                size_t room = sizeof(request) - 1 - n;
                ssize_t got = ssl ? SSL_read(ssl, request + n, (int)room)
                                  : read(fd, request + n, room);

                if (got <= 0)
                        return;
                n += (size_t)got;
        }
        answer = answer_to(s, request);
        if (!ssl)
                (void)write_all(fd, answer, strlen(answer));
        else if (SSL_write(ssl, answer, (int)strlen(answer)) > 0)
                (void)SSL_shutdown(ssl);
}

/* --- The processes */

/* Strangers talk to it, so it gives up root. */
static _Noreturn void accept_clients(const struct stand_in *s)
{
        struct user nobody;

        if (user_lookup("nobody", &nobody) < 0 || user_become(&nobody) < 0 ||
            prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
                _exit(EXIT_FAILURE);
        for (unsigned n_clients = 0;;) {
                int fd = accept(s->listener, NULL, NULL);
                pid_t child = fd < 0 ? -1 : fork();

                if (child == 0) {
                        serve_client(s, fd);
                        _exit(EXIT_SUCCESS);
                }
                closep(&fd);
                n_clients += child > 0;
                while (n_clients > 0 &&
                       waitpid(-1, NULL, n_clients < CLIENTS_MAX ? WNOHANG : 0) > 0)
                        n_clients--;
        }
}

static int end_diversion(void)
{
        _cleanup_(netlink_filter_freep) struct netlink_filter *f = NULL;

        TRY(netlink_filter_new(&f));
        return netlink_diversion_end(f);
}

static void await_end(const struct stand_in *s)
{
        unsigned n_unpaused = 0;
        int64_t first_epoch = 0;
        struct stat st;

        while (fstat(s->stage, &st) == 0 && st.st_nlink > 0 && waitpid(-1, NULL, WNOHANG) == 0) {
                const struct rest_state state = rest_ask_state(s->h, "/primary");
                enum server_role role = server_ask_role(s->h);

                first_epoch = first_epoch ? first_epoch : state.epoch;
                n_unpaused = state.is_patronis && !state.is_paused ? n_unpaused + 1 : 0;
                if (state.epoch > first_epoch || n_unpaused > LOOKS_UNPAUSED_MAX ||
                    (role != s->role && role != SERVER_BUSY)) {
                        (void)end_diversion(); /* it has no effect once we have ended */
                        break;
                }
                ctl_pause(LOOK_INTERVAL);
        }
        ctl_pause(USEC_PER_SEC); /* for clients that are in the middle of connecting */
}

static int spawn(const struct stand_in *s)
{
        int r = background_fork("stand-in", (const int[]){ s->listener, s->stage }, 2);

        if (r != 0)
                return r < 0 ? r : 0;
        if (fork() == 0)
                accept_clients(s);
        await_end(s);
        _exit(EXIT_SUCCESS);
}

/* --- Beginning */

/* With a wildcard, it is diverted at each address that the machine has. */
static int plan_diversion(struct handover *h, struct netlink_diversion *ret)
{
        struct ifaddrs *list;
        struct endpoint at;

        if (!rest_find_endpoint(h, &at) || at.address.family != AF_INET)
                return -EAFNOSUPPORT;
        *ret = (struct netlink_diversion){ { at.address }, 1, at.port, at.port };
        if (at.address.v4.s_addr != htonl(INADDR_ANY))
                return 0;
        if (getifaddrs(&list) < 0)
                return -errno;
        for (const struct ifaddrs *i = list; i && ret->n_addresses < DIVERSION_ADDRESSES_MAX;
             i = i->ifa_next)
                if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET)
                        ret->addresses[ret->n_addresses++] = (struct address){
                                .family = AF_INET,
                                .v4 = ((const struct sockaddr_in *)(void *)i->ifa_addr)->sin_addr
                        };
        freeifaddrs(list);
        return 0;
}

int stand_in_check(struct handover *h)
{
        _cleanup_(netlink_filter_freep) struct netlink_filter *f = NULL;
        struct netlink_diversion d;

        TRY(plan_diversion(h, &d));
        TRY(netlink_filter_new(&f));
        return netlink_diversion_check(f, &d);
}

static int listen_anywhere(int fd, uint16_t *ret_port)
{
        struct sockaddr_in at = { .sin_family = AF_INET };
        socklen_t n = sizeof(at);
        const int on = 1;

        /* Its connections have Patroni's port, and must not keep the next program from binding that. */
        if (fd < 0 || setsockopt(fd, IPPROTO_IP, IP_TRANSPARENT, &on, sizeof(on)) < 0 ||
            setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
            listen(fd, SOMAXCONN) < 0 || getsockname(fd, (struct sockaddr *)&at, &n) < 0)
                return -errno;
        *ret_port = ntohs(at.sin_port);
        return 0;
}

/* It is as closed as the port that it stands in for. */
static int prepare_tls(struct handover *h, struct stand_in *s)
{
        const struct conf_patroni_api *ours = &h->c->conf->patroni_api;
        bool is_patronis = !ours->listen[0];
        const char *ca = !is_patronis               ? ours->ca_file
                         : rest_verifies_clients(h) ? handover_path(h, "patroni/api-ca.crt")
                                                    : "";

        s->requires_tls = is_patronis || ours->require_tls || ca[0];
        s->tls = SSL_CTX_new(TLS_server_method());
        if (!s->tls ||
            SSL_CTX_use_certificate_chain_file(s->tls, handover_path(h, "patroni/api.crt")) != 1 ||
            SSL_CTX_use_PrivateKey_file(s->tls, handover_path(h, "patroni/api.key"),
                                        SSL_FILETYPE_PEM) != 1)
                return -EKEYREJECTED;
        if (!ca[0])
                return 0;
        SSL_CTX_set_verify(s->tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        return SSL_CTX_load_verify_locations(s->tls, ca, NULL) == 1 ? 0 : -EKEYREJECTED;
}

static int start(struct handover *h, int stage, enum server_role role)
{
        _cleanup_(netlink_filter_freep) struct netlink_filter *f = NULL;
        _cleanup_(closep) int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        struct stand_in s = { .h = h, .listener = listener, .stage = stage, .role = role };
        struct netlink_diversion d;
        int r = 0;

        TRY(plan_diversion(h, &d));
        TRY(listen_anywhere(listener, &d.port_substitute));
        s.port = d.port;
        if (has_text(h->local, "restapi.certfile"))
                r = prepare_tls(h, &s);
        if (r == 0)
                r = spawn(&s);
        SSL_CTX_free(s.tls);
        TRY(r);
        TRY(netlink_filter_new(&f));
        return netlink_diversion_begin(f, &d);
}

/* If nothing serves the port, the answers of an earlier stand-in are the best there is. */
static bool note_answers(struct handover *h)
{
        json_auto_t *answers = json_object();

        for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
                json_t *answer = rest_ask_here(h, paths[i]);

                json_object_set_new(answers, paths[i], answer);
                if (integer_at(answer, "status") == 0)
                        return h->answers;
        }
        h->answers = host_keep(h->host, TAKE_PTR(answers));
        return handover_save(h) == CTL_YES;
}

/* The port is diverted last, so a stand-in that has no stage yet may not be reached. */
bool stand_in_announce(struct handover *h, const char *stage)
{
        _cleanup_(closep) int fd = open(STAGE_FILE, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW,
                                        0600);
        char text[NAME_SIZE] = "";
        int r = fd < 0 ? -errno : 0;
        bool is_new = r == 0 && flock(fd, LOCK_EX | LOCK_NB) == 0;

        if (r == 0 && !is_new && pread(fd, text, 1, 0) <= 0)
                return unlink(STAGE_FILE) == 0 && stand_in_announce(h, stage);
        if (is_new) {
                enum server_role role = server_ask_role(h);

                if (ftruncate(fd, 0) < 0 || role == SERVER_DOWN || role == SERVER_BUSY ||
                    !note_answers(h))
                        return false;
                r = start(h, fd, role);
        }
        memset(text, 0, sizeof(text));
        words_print(text, sizeof(text), "%s", stage);
        if (r == 0 && pwrite(fd, text, sizeof(text), 0) < 0)
                r = -errno;
        if (r < 0)
                h->host->error = host_print(h->host, "cannot stand in for Patroni's port: %s",
                                            strerror(-r));
        return r == 0;
}

/* --- End */

static bool is_running(void)
{
        _cleanup_(closep) int fd = open(STAGE_FILE, O_RDONLY | O_CLOEXEC);

        return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) < 0;
}

/* A check that the port itself answers differently, or NULL. */
static const char *find_difference(struct handover *h)
{
        for (size_t i = 0; is_running() && i < PATHS_OF_ROLE; i++)
                if (rest_ask_state(h, paths[i]).status !=
                    integer_at(json_object_get(h->answers, paths[i]), "status"))
                        return paths[i];
        return NULL;
}

bool stand_in_is_outdated(struct handover *h)
{
        return find_difference(h) != NULL;
}

/* The new manager may choose another synchronous standby, or know better. */
enum step_state stand_in_look_for_end(struct run *r)
{
        const char *path;

        if (!file_exists(STAGE_FILE))
                return STEP_DONE;
        path = run_waited(r) < ALIKE_TIMEOUT ? find_difference(r->userdata) : NULL;
        return path ? run_wait(r, "%s does not answer as before yet", path) : STEP_READY;
}

enum ctl_exit stand_in_end(struct run *r)
{
        int e = end_diversion();

        if (e == 0)
                e = file_remove(STAGE_FILE);
        return e < 0 ? ctl_fail(r->c, CTL_NO, "cannot end the stand-in: %s", strerror(-e))
                     : CTL_YES;
}
