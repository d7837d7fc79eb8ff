#!/bin/sh
# apt-get.sh install|build-dep ARGUMENT...: runs apt-get without questions, unless that would remove a database server,
# or upgrade one that runs or that systemd may start. A running server cannot load the libraries of a newer build.
set -eu

POSTGRESQL='postgresql-[0-9]+'
MYSQL='(mariadb|mysql|mysql-community|percona-server)-server[^ ]*'
# By default, a newer libpq-dev brings all installed packages of PostgreSQL along.
SPARING=-oAPT::Get::Upgrade-By-Source-Package=false

simulate() {
        plan=$(LC_ALL=C apt-get --simulate "$@" 2>&1) || true # the real run reports the error
}

check() { # check PACKAGES PROCESSES
        harm="Remv ($1) "
        if [ -d /run/systemd/system ] || grep -qsxE "$2" /proc/[0-9]*/comm; then
                harm="$harm|Inst ($1) \["
        fi
        hit=$(echo "$plan" | grep -E "^($harm)") || return 0
        printf 'Nothing was installed, because apt would remove or upgrade your database server:\n%s\n' "$hit" >&2
        echo 'Upgrade the server yourself and try again, or use another machine.' >&2
        exit 1
}

set -- -y -q --no-install-recommends -oDPkg::Lock::Timeout=300 "$@"
simulate "$SPARING" "$@"
if echo "$plan" | grep -qE "^Inst ($POSTGRESQL|$MYSQL) \["; then
        simulate "$@" # half an upgrade would break the server
else
        set -- "$SPARING" "$@"
fi
check "$POSTGRESQL" postgres
check "$MYSQL" 'mariadbd|mysqld'

# MariaDB's client library brings mariadb-common, which would take MySQL's option files away.
keep_my_cnf() {
        [ "$(readlink /etc/alternatives/my.cnf)" = "$my_cnf" ] || update-alternatives --set my.cnf "$my_cnf"
}
my_cnf=$(readlink /etc/alternatives/my.cnf) || true
if [ -n "$my_cnf" ] && [ -x /usr/sbin/mysqld ]; then
        trap keep_my_cnf EXIT
        trap 'exit 1' HUP INT TERM
fi
DEBIAN_FRONTEND=noninteractive apt-get "$@"
