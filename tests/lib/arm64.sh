#!/bin/sh
# Runs a command at the top of this repository on a Debian 12 that can cross-build for arm64:
#
#     tests/lib/arm64.sh make BUILD=build/arm64 CC=aarch64-linux-gnu-gcc unit
#
# On this machine, the headers of libpq and MariaDB for arm64 would replace the native ones. So that Debian is a folder
# under /var/cache/failoverd-tests, made at the first time; where it cannot be, the exit status is 77. Needs root.
set -eu
umask 022 # other users run what this installs
here=$(cd "$(dirname "$0")/../.." && pwd)
root=/var/cache/failoverd-tests/arm64
suite=bookworm also='' foreign=arm64

. "$here/tests/lib/suite.sh"
if ! need_root build-essential crossbuild-essential-arm64 debhelper qemu-user pkgconf:arm64 \
        uthash-dev:arm64 libcmocka-dev:arm64; then
        echo "Debian $suite with a compiler for arm64 cannot be installed, see $root.log"
        exit 77
fi
inside "$root" "$@"
