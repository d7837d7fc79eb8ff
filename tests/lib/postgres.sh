#!/bin/sh
# Runs a command at the top of this repository on a Debian that has PostgreSQL VERSION:
#
#     tests/lib/postgres.sh 18 make BUILD=build/postgres-18 all
#
# That Debian is a folder under /var/cache/failoverd-tests, made at the first time from where this machine has its
# own packages, in two minutes. The command has mounts and processes of its own, and PG_VERSION and PG_BIN in its
# environment. Needs root.
set -eu
umask 022 # other users run what this installs
version=$1
shift
case $version in
13) suite=bookworm also=bullseye ;;
15) suite=bookworm also= ;;
17) suite=trixie also= ;;
18) suite=forky also= ;;
*)
        echo "no Debian that is known here has PostgreSQL $version: 13, 15, 17 or 18" >&2
        exit 2
        ;;
esac
here=$(cd "$(dirname "$0")/../.." && pwd)
root=/var/cache/failoverd-tests/postgres-$version

. "$here/tests/lib/suite.sh"
need_root gcc make pkg-config libc6-dev uthash-dev "postgresql-$version"
export PG_VERSION="$version" PG_BIN="/usr/lib/postgresql/$version/bin"
inside "$root" "$@"
