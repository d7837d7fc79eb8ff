"""Stores that lose power. What was not synced is gone then, as on a real disk: each data directory is on an ext4 that
is shut down without writing anything more."""

import fcntl
import os
import struct

from expect import run
from storelab import Store, StoreLab

DISK_BYTES = 192 << 20
EXT4_IOC_SHUTDOWN = 0x8004587D
WITHOUT_LOG = struct.pack("I", 2)  # EXT4_GOING_FLAGS_NOLOGFLUSH
# Neither may the file system sync by itself what a program has forgotten to sync.
OPTIONS = "loop,noauto_da_alloc,commit=300"


class PowerStore(Store):
    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        self.lib = os.path.join(self.dir, "lib")
        self.image = os.path.join(self.dir, "disk")
        with open(self.image, "wb") as file:
            file.truncate(DISK_BYTES)
        run("mkfs.ext4", "-q", "-m", "0", self.image)
        run("mount", "-o", OPTIONS, self.image, self.lib)

    def lose_power(self):
        self.freeze()
        folder = os.open(self.lib, os.O_RDONLY)
        fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, WITHOUT_LOG)
        os.close(folder)

    def read_disk_anew(self):
        run("umount", self.lib)
        run("mount", "-o", OPTIONS, self.image, self.lib)


class PowerLab(StoreLab):
    def __init__(self, build):
        super().__init__(build, kind=PowerStore)

    def lose_power(self):
        for store in self.stores:
            store.lose_power()
        # Each machine has a view of its own of all mounts: a disk is free when none is left.
        for store in self.stores:
            store.kill()
        for store in self.stores:
            store.read_disk_anew()

    def close(self):
        super().close()
        for store in self.stores:
            run("umount", store.lib, check=False)
