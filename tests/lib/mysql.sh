#!/bin/sh
# Prints the folder with the programs of MySQL, which Debian does not have, of a version like 8.4, or the newest:
#
#     tests/lib/mysql.sh 8.4
#
# It is $MYSQL_BIN if that is set, else one from conda-forge, which micromamba installs at the first time under
# /var/cache/failoverd-tests. Needs root.
set -eu
umask 022 # other users run what this installs
version=${1:-9}
root=/var/cache/failoverd-tests/mysql-$version

if [ -n "${MYSQL_BIN:-}" ]; then
        echo "$MYSQL_BIN"
        exit
fi
if [ ! -d "$root" ]; then
        if ! command -v micromamba >/dev/null; then
                echo "there is no MySQL here: set MYSQL_BIN to the folder of its mysqld, or install micromamba" >&2
                exit 1
        fi
        mkdir -p "${root%/*}"
        exec 9>"$root.lock" # somebody else may be installing it
        flock 9
fi
if [ ! -d "$root" ]; then
        rm -rf "$root.part"
        if ! micromamba create -y -p "$root.part" -c conda-forge "mysql-server=$version" "mysql-client=$version" \
                >"$root.log" 2>&1; then
                tail "$root.log" >&2
                exit 1
        fi
        chmod -R a+rX "$root.part" # the servers run as mysql
        mv "$root.part" "$root"
fi
echo "$root/bin"
