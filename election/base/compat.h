/*
 * What the headers of glibc 2.34, Linux 5.14 and curl 7.76 lack. The numbers are part of an ABI. So
 * every build has the same code, and uses a feature wherever it finds it at run time.
 */
#pragma once

#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

/* <sys/pidfd.h> and P_PIDFD came with glibc 2.36, the system calls with Linux 5.4. */
#define COMPAT_P_PIDFD ((idtype_t)3)

static inline int pidfd_open(pid_t pid, unsigned flags)
{
        return (int)syscall(SYS_pidfd_open, pid, flags);
}

static inline int pidfd_send_signal(int fd, int signo, siginfo_t *info, unsigned flags)
{
        return (int)syscall(SYS_pidfd_send_signal, fd, signo, info, flags);
}

/* Kernels before 5.18 ignore this attribute. */
#define COMPAT_IFA_PROTO 11

/* Newer headers warn about this option, and older libraries lack its successor. */
#define CURLOPT_COMPAT_PROTOCOLS ((CURLoption)181)

/* An older libcurl refuses these options. */
#define CURLOPT_COMPAT_PREREQFUNCTION ((CURLoption)20312) /* 7.80 */
#define CURLOPT_COMPAT_PREREQDATA ((CURLoption)10313) /* 7.80 */
#define CURLOPT_COMPAT_MAXLIFETIME_CONN ((CURLoption)314) /* 7.80 */
#define CURLOPT_COMPAT_CA_CACHE_TIMEOUT ((CURLoption)321) /* 7.87 */
