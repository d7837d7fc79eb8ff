"""Keeps a lab up, and lets a browser on this machine reach its members."""

import contextlib
import ctypes
import signal
import socket
import threading

from lab import Lab, Node

CLONE_NEWNET = 0x40000000


def copy(source: socket.socket, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


def relay(browser: socket.socket, node: Node) -> None:
    with browser, contextlib.suppress(OSError), socket.create_connection((node.address, 4001)) as member:
        threading.Thread(target=copy, args=(browser, member), daemon=True).start()
        copy(member, browser)


def enter(namespace: str) -> None:
    """Moves this thread, and those that it starts later, into a network namespace."""
    with open("/run/netns/" + namespace, "rb") as file:
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), CLONE_NEWNET) < 0:
            raise OSError(ctypes.get_errno(), "cannot enter the network of the lab")


def serve(listener: socket.socket, node: Node) -> None:
    """This thread and its children connect from the client's machine, where nobody has a local user's rights."""
    enter(node.lab.client)
    while True:
        threading.Thread(target=relay, args=(listener.accept()[0], node), daemon=True).start()


def stay(lab: Lab) -> None:
    """Says where the status pages are, and returns at Ctrl-C."""
    lab.write_by_address(first=10 ** 9)
    print("\nThe cluster stays up, and a client keeps writing. Each member has a status page:")
    for node in lab.nodes.values():
        listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=serve, args=(listener, node), daemon=True).start()
        print("  %-8s http://127.0.0.1:%d/ui/" % (node.name, listener.getsockname()[1]))
    token = next(w for w in lab.witness.ctl("token", "add", "demo", "operate").split() if w.startswith("fod."))
    with contextlib.suppress(KeyboardInterrupt):
        print("To switch over from the page, sign in with this token:\n  %s\nPress Ctrl-C to end." % token, flush=True)
        signal.pause()
