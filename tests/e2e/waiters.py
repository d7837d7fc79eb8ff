"""Clients that only wait, with no timeout and no keepalive, and a server that never answers them."""

import contextlib
import ctypes
import errno
import resource
import select
import socket
import struct

from expect import LIMIT, check, equal, now

CLONE_NEWNET = 0x40000000


@contextlib.contextmanager
def inside(namespace):
    """Sockets that this thread makes meanwhile belong to that machine."""
    def enter(file):
        equal(ctypes.CDLL(None).setns(file.fileno(), CLONE_NEWNET), 0, "the result of setns()")

    with open("/proc/thread-self/ns/net", "rb") as here, open("/run/netns/" + namespace, "rb") as there:
        enter(there)
        try:
            yield
        finally:
            enter(here)


def listen(namespace, port):
    """For both families, as a server in Java does."""
    with inside(namespace):
        return socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)


def abort(connection):
    """Leaves nothing in the kernel that could send a packet later."""
    if connection.fileno() >= 0:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.close()


class Waiters(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.clients, self.backends = [], []

    def connect(self, namespace, address, listener, count=1, source=None):
        with inside(namespace):
            for _ in range(count):
                self.clients.append(socket.create_connection((address, listener.getsockname()[1]), LIMIT, source))
                self.callback(abort, self.clients[-1])
                self.backends.append(listener.accept()[0])
                self.callback(abort, self.backends[-1])

    def wait_reset(self, limit=LIMIT):
        """When each client has learned that its connection is gone. Leaves out those that still wait at the limit."""
        waiting, times, end = {client.fileno(): client for client in self.clients}, [], now() + limit
        with select.epoll() as poll:
            for fd in waiting:
                poll.register(fd, select.EPOLLIN | select.EPOLLONESHOT)
            while len(times) < len(waiting) and now() < end:
                ready = poll.poll(1)
                times += [now()] * len(ready)
                check(all(events & select.EPOLLERR for _, events in ready), "a client got something else than a reset")
        return times

    def assert_reset(self):
        self.wait_reset()
        resets = errno.ECONNRESET, errno.ECONNABORTED
        waiting = {(client.getsockname()[0], client.getpeername()[0]) for client in self.clients
                   if client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) not in resets}
        check(not waiting, "these still wait: %s" % waiting)

    def assert_work(self):
        for client, backend in zip(self.clients, self.backends):
            backend.sendall(b"x")
            equal(client.recv(1), b"x", "what a client gets")
