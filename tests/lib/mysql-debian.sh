#!/bin/sh
# Runs a command at the top of this repository on Debian unstable, with its MySQL, which no other suite has:
#
#     tests/lib/mysql-debian.sh python3 tests/e2e/mariadb.py --build build
#
# The programs that were built here run there, with MYSQL and MYSQL_BIN in their environment. That Debian is a folder under
# /var/cache/failoverd-tests, made at the first time, in three minutes; where it cannot be, the command is skipped. Needs root.
set -eu
here=$(cd "$(dirname "$0")/../.." && pwd)
root=/var/cache/failoverd-tests/mysql-debian
suite=sid also=

. "$here/tests/lib/suite.sh"
# The laboratory of the tests looks for PostgreSQL's folder and user.
if ! need_root mysql-server-core mysql-client-core libncurses6 postgresql-client postgresql-common; then
        echo "SKIPPED: all with Debian's MySQL: Debian $suite cannot be installed, see $root.log"
        exit 0
fi
# User and folder belong to the package that starts a server. The tests ask every server with MariaDB's client,
# whose package conflicts with that of MySQL's.
if [ ! -e "$root/usr/local/bin/mariadb" ]; then
        inside "$root" sh -euc 'id mysql || useradd --system --user-group mysql
                install -d -m 700 -o mysql -g mysql /var/lib/mysql-files
                ln -sf ../bin/mysqlbinlog /usr/sbin/
                cd "$(mktemp -d)"
                apt-get download mariadb-client-core
                dpkg-deb -x ./*.deb .
                cp usr/bin/mariadb /usr/local/bin/' >>"$root.log" 2>&1
fi
export MYSQL=9 MYSQL_BIN=/usr/sbin
inside "$root" "$@"
