/* A connection that is never completed. */
#include "daemon/base/syn-probe.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>

#include "daemon/base/sockaddr.h"
#include "election/base/cleanup.h"
#include "system/io.h"

enum { TCP_FLAGS_OFFSET = 13 };

/* A reset passes, and ends the attempt as usual. */
static int discard_syns(int fd)
{
        struct sock_filter code[] = {
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, TCP_FLAGS_OFFSET),
                BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, TH_SYN, 0, 1),
                BPF_STMT(BPF_RET | BPF_K, 0),
                BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
        };
        const struct sock_fprog program = { .len = sizeof(code) / sizeof(code[0]), .filter = code };

        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
}

/* EPERM and EACCES are the answers of a firewall or a route. */
static enum syn_probe_result result_of(int error)
{
        return error == ECONNREFUSED || error == EHOSTUNREACH || error == ENETUNREACH ||
                               error == ETIMEDOUT || error == EPERM || error == EACCES
                       ? SYN_PROBE_CLOSED
                       : SYN_PROBE_UNTRIED;
}

enum syn_probe_result syn_probe_begin(const struct endpoint *at, int *ret_fd)
{
        _cleanup_(closep) int fd = socket(at->address.family,
                                          SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        struct sockaddr_storage address;
        socklen_t size = sockaddr_put(at, &address);

        if (fd < 0 || discard_syns(fd) < 0)
                return SYN_PROBE_UNTRIED;
        if (connect(fd, (const struct sockaddr *)&address, size) < 0 && errno != EINPROGRESS)
                return result_of(errno);
        *ret_fd = fd;
        fd = -1; /* NOLINT(clang-analyzer-deadcode.DeadStores): _cleanup_ reads it */
        return SYN_PROBE_SILENT;
}

/* The kernel counts what the filter discards. */
enum syn_probe_result syn_probe_look(int fd)
{
        uint32_t memory[SK_MEMINFO_VARS] = { 0 };
        socklen_t memory_size = sizeof(memory), error_size = sizeof(int);
        int error = 0;

        if (getsockopt(fd, SOL_SOCKET, SO_MEMINFO, memory, &memory_size) < 0 ||
            getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &error_size) < 0)
                return SYN_PROBE_UNTRIED;
        if (memory_size <= SK_MEMINFO_DROPS * sizeof(memory[0])) /* as under qemu-user */
                return SYN_PROBE_UNTRIED;
        if (error != 0)
                return result_of(error);
        return memory[SK_MEMINFO_DROPS] > 0 ? SYN_PROBE_OPEN : SYN_PROBE_SILENT;
}
