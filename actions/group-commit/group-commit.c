/*
 * Group commit for the relay log of MariaDB and MySQL: a library that the agent preloads into the server.
 *
 * With sync_relay_log = 1, a standby's I/O thread syncs after each event, and then acknowledges. We put those syncs
 * off while more events wait in the socket, and hold back what the thread sends meanwhile. One sync then releases it
 * all. So no byte leaves the thread before the syncs that the server has asked for, and we need not understand the
 * protocol or TLS. Without this library, or in a case that it does not recognize, the server syncs for each event.
 *
 * It runs inside another program: it exports only libc's names, and takes no lock.
 */
#undef _FORTIFY_SOURCE /* which would define read() and recv() itself */

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

/* The function that ours hides. Other libraries may call it before any constructor of ours has run. */
#define NEXT(name)                                                                                 \
        __extension__({                                                                            \
                static void *_Atomic next;                                                         \
                if (!next)                                                                         \
                        next = dlsym(RTLD_NEXT, #name);                                            \
                (__typeof__(&(name)))next;                                                         \
        })

#define IO_THREAD "rpl_rca_io" /* MySQL's name for it, before a number */

enum {
        HELD_MAX = 16 * 1024, /* bytes; an acknowledgement has about 50 */
        BATCH_MAX = 1024 * 1024, /* bytes received, after which a sync is put off no longer */

        /* In a log file: the magic number, and then the header of the first event. */
        MAGIC_SIZE = 4,
        FLAGS_OFFSET = MAGIC_SIZE + 17,
        LOG_EVENT_RELAY_LOG_F = 0x40,
};

struct inode {
        dev_t device;
        ino_t number;
};

/* The syncs that are put off, and what waits for them. */
struct batch {
        int log, socket; /* duplicates, because another thread may close the server's descriptors */
        size_t n_received;
        size_t n_held;
        uint8_t held[HELD_MAX];
};

/* A thread that has opened a TCP connection, as the I/O thread does. Other threads are left alone. */
struct receiver {
        int source; /* its last connection */
        struct inode source_inode;
        struct inode log_inode; /* the relay log that it has synced last */
        struct batch *batch; /* or NULL */
};

static _Thread_local struct receiver self __attribute__((tls_model("initial-exec")));
static pthread_key_t thread_end;
static bool is_ready;

static struct inode inode_of(const struct stat *st)
{
        return (struct inode){ st->st_dev, st->st_ino };
}

static bool is_open_on(int fd, struct inode inode)
{
        struct stat st;

        return fstat(fd, &st) == 0 && st.st_dev == inode.device && st.st_ino == inode.number;
}

/* --- Batches */

static void batch_free(struct batch *b)
{
        if (b->log >= 0)
                (void)close(b->log); /* a duplicate */
        if (b->socket >= 0)
                (void)close(b->socket);
        free(b);
}

static bool batch_begin(int log)
{
        struct batch *b = malloc(sizeof(*b));

        if (!b)
                return false;
        b->log = fcntl(log, F_DUPFD_CLOEXEC, 0);
        b->socket = fcntl(self.source, F_DUPFD_CLOEXEC, 0);
        b->n_received = b->n_held = 0;
        if (b->log < 0 || !is_open_on(b->socket, self.source_inode) ||
            pthread_setspecific(thread_end, &self) != 0) {
                batch_free(b);
                return false;
        }
        self.batch = b;
        return true;
}

/* After a failed sync the kernel may have dropped the data, and a second one would succeed. InnoDB aborts, too. */
static void sync_or_abort(int fd)
{
        while (NEXT(fdatasync)(fd) < 0)
                if (errno != EINTR) {
                        perror("[ERROR] failoverd-group-commit.so: cannot sync the relay log");
                        abort();
                }
}

/* Syncs, and then sends what was held. */
static void batch_end(void)
{
        struct batch *b = self.batch;
        int saved = errno;

        if (!b)
                return;
        self.batch = NULL;
        sync_or_abort(b->log);
        /* The server believes that these bytes were sent, so the connection cannot go on without them. */
        if (b->n_held > 0 && NEXT(send)(b->socket, b->held, b->n_held,
                                        MSG_DONTWAIT | MSG_NOSIGNAL) != (ssize_t)b->n_held)
                (void)shutdown(b->socket, SHUT_RDWR); /* or it has ended already */
        batch_free(b);
        errno = saved;
}

static void on_thread_end(void *unused)
{
        (void)unused;
        batch_end();
}

/* A child has a copy of the batch, which only the parent may send. */
static void on_fork(void)
{
        self = (struct receiver){ 0 };
}

__attribute__((constructor)) static void init(void)
{
        is_ready = pthread_key_create(&thread_end, on_thread_end) == 0 &&
                   pthread_atfork(NULL, NULL, on_fork) == 0;
}

/* --- Syncing */

/* MySQL encrypts the first event too, so there the thread's name has to tell. */
static bool is_relay_log(int fd)
{
        uint8_t head[FLAGS_OFFSET + 1];
        char path[32], thread[16] = "";
        ssize_t n;
        int flags = fcntl(fd, F_GETFL), reader;

        /* To open and close one of InnoDB's files would drop its lock. They are not opened as logs are. */
        if (flags < 0 || ((flags & O_ACCMODE) != O_WRONLY && !(flags & O_APPEND)))
                return false;
        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd); /* fits */
        reader = open(path, O_RDONLY | O_CLOEXEC);
        if (reader < 0)
                return false;
        n = pread(reader, head, sizeof(head), 0);
        (void)close(reader); /* was only read */
        if (n != (ssize_t)sizeof(head))
                return false;
        if (memcmp(head, "\375bin", MAGIC_SIZE) == 0)
                return prctl(PR_GET_NAME, thread) == 0 &&
                       strncmp(thread, IO_THREAD, strlen(IO_THREAD)) == 0;
        return memcmp(head, "\376bin", MAGIC_SIZE) == 0 &&
               (head[FLAGS_OFFSET] & LOG_EVENT_RELAY_LOG_F);
}

/*
 * The first sync of a file is never put off, and the sync of any other file ends the batch. So a rotation
 * reaches the disk in the server's order: the old file, the new one, the index.
 */
int fdatasync(int fd)
{
        struct stat st;

        if (self.source_inode.number == 0)
                return NEXT(fdatasync)(fd);
        if (is_open_on(fd, self.log_inode) && (self.batch || (is_relay_log(fd) && batch_begin(fd))))
                return 0;
        batch_end();
        if (fstat(fd, &st) == 0 && is_relay_log(fd))
                self.log_inode = inode_of(&st);
        return NEXT(fdatasync)(fd);
}

int fsync(int fd)
{
        batch_end();
        return NEXT(fsync)(fd);
}

/* --- Receiving */

int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
        struct stat st;
        int protocol = 0;
        socklen_t n = sizeof(protocol);

        batch_end();
        if (is_ready && getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &n) == 0 &&
            protocol == IPPROTO_TCP && fstat(fd, &st) == 0) {
                self.source = fd;
                self.source_inode = inode_of(&st);
        }
        return NEXT(connect)(fd, address, size);
}

/* The batch ends when the thread would have to wait for the next event. */
static void before_receiving(int fd)
{
        int n_waiting = 0;

        if (self.batch && fd == self.source &&
            (self.batch->n_received >= BATCH_MAX || ioctl(fd, FIONREAD, &n_waiting) < 0 ||
             n_waiting == 0))
                batch_end();
}

static ssize_t count_received(int fd, ssize_t n)
{
        if (self.batch && fd == self.source && n > 0)
                self.batch->n_received += (size_t)n;
        return n;
}

ssize_t read(int fd, void *bytes, size_t n)
{
        before_receiving(fd);
        return count_received(fd, NEXT(read)(fd, bytes, n));
}

ssize_t recv(int fd, void *bytes, size_t n, int flags)
{
        before_receiving(fd);
        return count_received(fd, NEXT(recv)(fd, bytes, n, flags));
}

/* --- Sending */

static bool hold(int fd, const void *bytes, size_t n)
{
        struct batch *b = self.batch;

        if (!b || fd != self.source || n > HELD_MAX - b->n_held ||
            !is_open_on(fd, self.source_inode))
                return false;
        memcpy(b->held + b->n_held, bytes, n);
        b->n_held += n;
        return true;
}

/* Whatever goes to a socket and is not held must wait for the sync. */
static void before_writing(int fd)
{
        struct stat st;

        if (self.batch && (fstat(fd, &st) < 0 || S_ISSOCK(st.st_mode)))
                batch_end();
}

ssize_t write(int fd, const void *bytes, size_t n)
{
        if (hold(fd, bytes, n))
                return (ssize_t)n;
        before_writing(fd);
        return NEXT(write)(fd, bytes, n);
}

ssize_t send(int fd, const void *bytes, size_t n, int flags)
{
        if (hold(fd, bytes, n))
                return (ssize_t)n;
        batch_end();
        return NEXT(send)(fd, bytes, n, flags);
}

/* No server acknowledges with these three. One that did would be slow, but safe. */

ssize_t writev(int fd, const struct iovec *parts, int n)
{
        before_writing(fd);
        return NEXT(writev)(fd, parts, n);
}

ssize_t sendto(int fd, const void *bytes, size_t n, int flags, __CONST_SOCKADDR_ARG address,
               socklen_t size)
{
        batch_end();
        return NEXT(sendto)(fd, bytes, n, flags, address, size);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
        batch_end();
        return NEXT(sendmsg)(fd, message, flags);
}
