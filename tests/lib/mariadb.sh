#!/bin/sh
# Runs a command at the top of this repository on a Debian that has MariaDB 11.8:
#
#     tests/lib/mariadb.sh python3 -m pytest tests/e2e/mysql -m mariadb
#
# The programs that were built here run there, with its libraries. That Debian is a folder under
# /var/cache/failoverd-tests, made at the first time, in two minutes; where it cannot be, the exit status is 77. Needs root.
set -eu
umask 022 # other users run what this installs
here=$(cd "$(dirname "$0")/../.." && pwd)
root=/var/cache/failoverd-tests/mariadb-11.8
suite=trixie also=

. "$here/tests/lib/suite.sh"
# The laboratory of the tests looks for PostgreSQL's folder and user.
if ! need_root mariadb-server mariadb-backup postgresql-client postgresql-common; then
        echo "Debian $suite with MariaDB 11.8 cannot be installed, see $root.log"
        exit 77
fi
inside "$root" "$@"
