#!/bin/sh
# Runs a command at the top of this repository on Debian unstable, with its MySQL, which no other suite has:
#
#     tests/lib/mysql-debian.sh python3 -m pytest tests/e2e/mysql -m mysql
#
# The programs that were built here run there, with MYSQL_BIN in their environment. That Debian is a folder under
# /var/cache/failoverd-tests, made at the first time, in three minutes; where it cannot be, the exit status is 77. Needs root.
set -eu
umask 022 # other users run what this installs
here=$(cd "$(dirname "$0")/../.." && pwd)
root=/var/cache/failoverd-tests/mysql-debian
suite=sid also=

. "$here/tests/lib/suite.sh"
# The laboratory of the tests looks for PostgreSQL's folder and user.
if ! need_root mysql-server-core mysql-client-core libncurses6 postgresql-client postgresql-common; then
        echo "Debian $suite with MySQL cannot be installed, see $root.log"
        exit 77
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
export MYSQL_BIN=/usr/sbin
inside "$root" "$@"
