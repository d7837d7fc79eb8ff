#!/bin/sh
# Installs, by Debian's own package manager, what building and testing need and this machine lacks;
# also the packages that are named. With --demo, only what `make demo` needs.
set -eu

packages="gcc make pkg-config libevent-dev libmnl-dev libcurl4-openssl-dev libjansson-dev libexpat1-dev libconfuse-dev libpq-dev libmariadb-dev
libsystemd-dev libpcre2-dev libssl-dev uthash-dev python3 iproute2 procps util-linux postgresql"
if [ "${1:-}" = --demo ]; then
        shift
else
        packages="$packages clang clang-format clang-tidy flake8 libclang-rt-14-dev valgrind libcmocka-dev patch nftables
postgresql-client curl openssl haproxy systemd debhelper lintian man-db bash-completion serf etcd-client python3-etcd python3-idna patroni
prometheus nagios4-core libfaketime
debootstrap systemd-container keepalived redis-server mypy python3-pytest python3-pytest-xdist python3-pytest-timeout mariadb-server mariadb-backup"
fi
packages="$packages $*"

missing=
for package in $packages; do
        dpkg-query -W -f '${Status}\n' "$package" 2>/dev/null | grep -q '^install ok installed$' ||
                missing="$missing $package"
done
[ -n "$missing" ] || exit 0

if [ "$(id -u)" -ne 0 ]; then
        echo "these packages are missing, and only root can install them:$missing" >&2
        exit 1
fi
# The package would make and start a database of its own, which nobody here uses.
if [ ! -e /etc/postgresql-common/createcluster.conf ]; then
        mkdir -p /etc/postgresql-common
        echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf
fi
# Nor does anybody need the servers that others start as soon as they are installed.
if [ ! -e /usr/sbin/policy-rc.d ]; then
        trap 'rm -f /usr/sbin/policy-rc.d' EXIT
        printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
        chmod 755 /usr/sbin/policy-rc.d
fi
echo "installing:$missing"
export DEBIAN_FRONTEND=noninteractive
apt-get update -q
# shellcheck disable=SC2086 # a list of words
apt-get install -y -q --no-install-recommends $missing
