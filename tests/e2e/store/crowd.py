"""Thousands of clients in one process: connections that are silent, wait for changes, or stand still in the
middle of a request."""

import resource
import select
import socket

from expect import LIMIT, now, run

API = 4001
# Where crowds come from: with one address, the kernel would be short of ports.
SOURCES = ["10.79.0.%d" % n for n in range(200, 216)]


def prepare():
    """Lets this process, on the bridge of a StoreLab, have thousands of connections."""
    for source in SOURCES:
        run("ip", "addr", "replace", source + "/24", "dev", "br0")
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


def request(path, method="GET"):
    return ("%s %s HTTP/1.1\r\nHost: store\r\n\r\n" % (method, path)).encode()


class Crowd:
    """Clients of one member that all do the same."""

    def __init__(self, address, port=API):
        prepare()
        self.target = (address, port)
        self.poll = select.epoll()
        self.clients = {}
        self.texts = {}  # what each has said

    def join(self, n, text=b""):
        """@n more clients connect, and say @text."""
        for _ in range(n):
            client = socket.create_connection(self.target, LIMIT, (SOURCES[len(self.clients) % len(SOURCES)], 0))
            if text:
                client.sendall(text)
            client.setblocking(False)
            self.clients[client.fileno()] = client
            self.texts[client.fileno()] = text
            self.poll.register(client, select.EPOLLIN)

    def say(self, text):
        for client in self.clients.values():
            client.sendall(text)

    def hear(self, seconds):
        """What comes from now on: (client, bytes), b"" for who was cut off; until nothing has come for @seconds."""
        while self.clients:
            ready = self.poll.poll(seconds, 1024)
            if not ready:
                return
            for fd, _ in ready:
                client = self.clients[fd]
                try:
                    text = client.recv(65536)
                except ConnectionResetError:
                    text = b""
                if not text:
                    self.drop(fd)
                yield fd, text

    def count(self, sign, n, limit=LIMIT):
        """Waits until @sign was heard by @n clients; how many heard it within @limit seconds."""
        heard, end = set(), now() + limit
        while len(heard) < n and now() < end:
            for fd, text in self.hear(0.05):
                if sign in text:
                    heard.add(fd)
                if len(heard) >= n or now() > end:
                    break
        return len(heard)

    def drop(self, fd):
        self.poll.unregister(fd)
        self.clients.pop(fd).close()

    def leave(self):
        for fd in list(self.clients):
            self.drop(fd)
        self.poll.close()
