"""A replica without a server: it reads the binary log over the master's socket, and can acknowledge what comes."""

import contextlib
import socket
import struct
import threading

QUERY, BINLOG_DUMP = b"\x03", b"\x12"
PROTOCOL_41, SECURE_CONNECTION, PLUGIN_AUTH = 1 << 9, 1 << 15, 1 << 19
SEMI_SYNC = b"\xef"
SETUP = ("SET @master_binlog_checksum = @@global.binlog_checksum, @source_binlog_checksum = @@global.binlog_checksum,"
         " @mariadb_slave_capability = 4, @master_heartbeat_period = 200000000, @source_heartbeat_period = 200000000,"
         " @rpl_semi_sync_slave = {0}, @rpl_semi_sync_replica = {0}")


class Reader:
    ACCOUNT = "CREATE USER reports@localhost; GRANT REPLICATION SLAVE ON *.* TO reports@localhost"

    def __init__(self, master, acknowledges, reads=True):
        self.master, self.acknowledges, self.reads = master, acknowledges, reads
        self.socket = socket.socket(socket.AF_UNIX)
        self.file = master.sql("SHOW BINARY LOGS").split("\n")[-1].split()
        self.sequence = 0

    def __enter__(self):
        self.socket.connect(self.master.socket)
        self.receive()
        self.send(struct.pack("<IIB23x", PROTOCOL_41 | SECURE_CONNECTION | PLUGIN_AUTH, 1 << 24, 45)
                  + b"reports\0\0caching_sha2_password\0", 1)
        while self.receive()[0] == 0xfe:  # another plugin; the password is empty for all
            self.send(b"", self.sequence + 1)
        self.send(QUERY + SETUP.format(int(self.acknowledges)).encode())
        self.receive()
        name, size = self.file[:2]
        self.send(BINLOG_DUMP + struct.pack("<IHI", int(size), 0, 90 + self.acknowledges) + name.encode())
        self.receive()
        if self.reads:
            threading.Thread(target=self.follow, daemon=True).start()
        return self

    def __exit__(self, *what):
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()

    def send(self, payload, sequence=0):
        self.socket.sendall(struct.pack("<I", len(payload) | sequence << 24) + payload)

    def receive(self):
        head, = struct.unpack("<I", self.socket.recv(4, socket.MSG_WAITALL))
        self.sequence = head >> 24
        payload = self.socket.recv(head & 0xffffff, socket.MSG_WAITALL)
        if payload[:1] == b"\xff":
            raise ConnectionError(payload)
        return payload

    def follow(self):
        with contextlib.suppress(OSError, struct.error):
            while event := self.receive():
                if self.acknowledges and event[1:3] == SEMI_SYNC + b"\x01":
                    end, = struct.unpack_from("<I", event, 3 + 13)
                    self.send(SEMI_SYNC + struct.pack("<Q", end) + self.file[0].encode())
