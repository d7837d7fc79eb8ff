#!/bin/sh
# apt-get.sh install|build-dep ARGUMENT...: runs apt-get without questions, unless that would remove a database server,
# or upgrade one while it runs. A running server cannot load the libraries of a newer build.
set -eu

# By default, a newer libpq-dev would bring all installed packages of PostgreSQL along.
set -- -y -q --no-install-recommends -o APT::Get::Upgrade-By-Source-Package=false -o DPkg::Lock::Timeout=300 "$@"
plan=$(LC_ALL=C apt-get --simulate "$@" 2>&1) || true # the real run reports the error

check() { # check PACKAGES PROCESSES
        harm="Remv ($1) "
        ! grep -qsxE "$2" /proc/[0-9]*/comm || harm="$harm|Inst ($1) \["
        hit=$(echo "$plan" | grep -E "^($harm)") || return 0
        printf 'Nothing was installed, because apt would remove or upgrade your database server:\n%s\n' "$hit" >&2
        echo 'Upgrade the server yourself and try again, or use another machine.' >&2
        exit 1
}

check 'postgresql-[0-9]+' 'postgres'
check '(mariadb|mysql|mysql-community|percona-server)-server[^ ]*' 'mariadbd|mysqld'
DEBIAN_FRONTEND=noninteractive exec apt-get "$@"
