#!/bin/sh
# Installs the Debian packages that a tier needs and this machine lacks, and any that are named.
#
#     deps.sh build|demo|check|all [PACKAGE...]
#
# Each tier includes the ones before it. Without apt, it installs nothing and lists what is missing.
set -eu
umask 022
PATH=$PATH:/usr/sbin:/sbin

# Debian's createcluster.conf includes this folder.
NO_CLUSTER=/etc/postgresql-common/createcluster.d/failoverd-tests.conf

# Tier, Debian package, and how to find the same thing on another system.
REQUIRED='
build gcc                    program cc
build make                   program make
build pkgconf                program pkg-config
build libc6-dev              header  stdio.h
build uthash-dev             header  uthash.h
build libconfuse-dev         library libconfuse
build libcurl4-openssl-dev   library libcurl
build libevent-dev           library libevent
build libexpat1-dev          library expat
build libjansson-dev         library jansson
build libmariadb-dev         library libmariadb
build libmnl-dev             library libmnl
build libncurses-dev         library ncursesw
build libpcre2-dev           library libpcre2-8
build libpq-dev              library libpq
build libssl-dev             library openssl
build libsystemd-dev         library libsystemd
build libyaml-dev            library yaml-0.1
demo  iproute2               program ip
demo  postgresql             program initdb
demo  procps                 program pgrep
demo  python3                program python3
demo  util-linux             program unshare
check clang-format-19        program clang-format-19
check clang-tidy-19          program clang-tidy-19
check flake8                 program flake8
check libcmocka-dev          library cmocka
check mypy                   program mypy
check python3-pytest         module  pytest
check python3-pytest-timeout module  pytest_timeout
check python3-pytest-xdist   module  xdist
'

# Tier, and packages that only some tests need. Those tests are skipped without them.
OPTIONAL='
check ccache curl etcd-client git iptables mariadb-backup mariadb-server nftables openssl patch postgresql-client serf xz-utils
all   clang libclang-rt-dev strace valgrind
all   busybox-static cpio qemu-system-x86 ipmitool openipmi
all   apt-utils bash-completion debhelper gcc-11 gnupg lintian man-db rpm
all   ansible-core ansible-lint
all   debootstrap dbus-daemon e2fsprogs systemd systemd-container
all   etcd-server fence-agents haproxy keepalived patroni pgbackrest pgbouncer redis-server
all   libfaketime monitoring-plugins-basic nagios4-core prometheus
all   chromium chromium-driver mkdocs python3-pymdownx python3-selenium tmux
all   ca-certificates python3-etcd python3-idna python3-jeepney python3-jsonschema python3-pip python3-venv
'

# The rows of a table that belong to the chosen tiers, without their first column.
rows()
{
        printf '%s' "$1" | sed -nE "s/^($tiers) +//p"
}

is_present()
{
        case $1 in
        program) PATH=$PATH:${PG_BIN:-$(printf '%s:' /usr/lib/postgresql/*/bin)/bin} command -v "$2" ;;
        header) echo "#include <$2>" | ${CC:-cc} -E - ;;
        library) pkg-config --exists "$2" ;;
        module) python3 -c "import $2" ;;
        esac >/dev/null 2>&1
}

report_without_apt()
{
        missing=$(rows "$REQUIRED" | while read -r package kind name; do
                is_present "$kind" "$name" || printf '  %-8s %-16s (Debian: %s)\n' "$kind" "$name" "$package"
        done)
        [ $# -eq 0 ] || echo "This system has no apt. Make sure that it has what Debian calls: $*" >&2
        [ -n "$missing" ] || return 0
        echo "This system has no apt. Install these with its own package manager (libraries go by their" >&2
        echo "pkg-config names and need their development files; modules are Python's):" >&2
        echo "$missing" >&2
        case $missing in *initdb*) echo "If PostgreSQL is installed, set PG_BIN to the folder that has initdb." >&2 ;; esac
        return 1
}

installed_packages()
{
        dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p'
}

# Prints those of the packages that are not installed, each behind a space.
not_installed()
{
        installed=" $(installed_packages | tr '\n' ' ')"
        for package; do
                case $installed in
                *" $package "*) ;;
                *) printf ' %s' "$package" ;;
                esac
        done
}

# The tests start servers of their own, so no package is to start one, now or at the next boot, or to create a database.
hold_back_servers()
{
        before=$(installed_packages) policy=
        trap 'release_servers' EXIT
        trap 'exit 1' HUP INT TERM
        mkdir -p "${NO_CLUSTER%/*}"
        echo 'create_main_cluster = false' >"$NO_CLUSTER"
        if [ ! -e /usr/sbin/policy-rc.d ]; then
                policy=/usr/sbin/policy-rc.d
                printf '#!/bin/sh\nexit 101\n' >"$policy"
                chmod 755 "$policy"
        fi
}

# Runs even if apt fails or is interrupted.
release_servers()
{
        trap '' HUP INT TERM
        rm -f "$NO_CLUSTER" ${policy:+"$policy"}
        rmdir "${NO_CLUSTER%/*}" "${NO_CLUSTER%/*/*}" 2>/dev/null || true
        for unit in $(new_services); do
                link=/etc/systemd/system/multi-user.target.wants/$unit
                [ -L "$link" ] || continue
                echo "disabling $unit, which the tests do not need at boot"
                systemctl -q stop "$unit" 2>/dev/null || true # the machine's own policy-rc.d may have let it start
                systemctl -q disable "$unit" 2>/dev/null || rm -f "$link" # a container may have no systemctl
        done
}

# The services of the packages that were not there before, except for those of the base system.
new_services()
{
        installed_packages | grep -vxF "$before" | grep -vE '^(systemd|dbus|e2fsprogs)' | xargs -r dpkg-query -L |
                sed -nE 's|^(/usr)?/lib/systemd/system/([^/]+\.service)$|\2|p'
}

case ${1:-} in
build) tiers='build' ;;
demo) tiers='build|demo' ;;
check) tiers='build|demo|check' ;;
all) tiers='build|demo|check|all' ;;
*)
        echo "usage: $0 build|demo|check|all [PACKAGE...]" >&2
        exit 2
        ;;
esac
shift

if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
        report_without_apt "$@"
        exit
fi

# shellcheck disable=SC2046 # lists of words
required=$(not_installed $(rows "$REQUIRED" | cut -d ' ' -f 1) "$@") optional=$(not_installed $(rows "$OPTIONAL"))
[ -n "$required$optional" ] || exit 0

if [ "$(id -u)" -ne 0 ]; then
        if [ -n "$required" ]; then
                echo "These packages are missing, and only root can install them:$required$optional" >&2
                exit 1
        fi
        echo "Only root can install these packages; tests that need them will be skipped:$optional" >&2
        exit 0
fi

apt-get update -q
wanted=$required
# One call for all packages: each call can take a second.
# shellcheck disable=SC2086 # a list of words
available=$([ -z "$optional" ] || LC_ALL=C apt-cache policy $optional |
        awk -F : '/^[^ ]/ { package = $1 } /^ *Candidate: [^(]/ { print package }')
for package in $optional; do
        if echo "$available" | grep -qxF "$package"; then
                wanted="$wanted $package"
        else
                echo "This release has no package $package; tests that need it will be skipped." >&2
        fi
done
[ -n "$wanted" ] || exit 0

echo "installing:$wanted"
hold_back_servers
# shellcheck disable=SC2086 # a list of words
"$(dirname "$0")/../../packaging/apt-get.sh" install $wanted
