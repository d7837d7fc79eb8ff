#!/usr/bin/env python3
"""A client of Redis that adds numbers to the set "ledger" one after the other, and says which were accepted:
redis-writer.py ADDRESS PORT FIRST PAUSE-MSEC TIMEOUT-MSEC. "ack N USEC" and "error USEC TEXT", as build/e2e/writer."""

import socket
import sys
import time


def usec():
    return time.clock_gettime_ns(time.CLOCK_MONOTONIC) // 1000


def main():
    address, port, number, pause, timeout = sys.argv[1], *map(int, sys.argv[2:])
    link = None
    while True:
        try:
            if not link:
                link = socket.create_connection((address, port), timeout / 1000)
                link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            link.sendall(b"SADD ledger %d\r\n" % number)
            answer = link.recv(1000)
            if not answer.startswith(b":"):
                raise OSError(answer.decode().strip() or "closed")
            print("ack %d %d" % (number, usec()), flush=True)
        except OSError as error:
            print("error %d %s" % (usec(), error), flush=True)
            if link:
                link.close()
            link = None
            time.sleep(0.01)
        number += 1
        time.sleep(pause / 1000)


if __name__ == "__main__":
    main()
