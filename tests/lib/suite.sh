# shellcheck shell=sh disable=SC2154
# Another suite of Debian in a folder, for postgres.sh and its like. They set $here, the top of this repository, $root,
# the folder, $suite, and $also, a second suite or nothing. With $foreign, the libraries are of that architecture.

make_root()
{
        mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | head -n 1)
        keys=/usr/share/keyrings/debian-archive-keyring.gpg
        script=/usr/share/debootstrap/scripts/$suite

        "$here/tests/lib/deps.sh" build debootstrap
        [ -e "$script" ] || script=/usr/share/debootstrap/scripts/sid
        mkdir -p "$root.part/etc/dpkg/dpkg.cfg.d"
        printf '%s\n' force-unsafe-io 'path-exclude=/usr/share/doc/*' 'path-exclude=/usr/share/locale/*' \
                'path-include=/usr/share/locale/de/*' >"$root.part/etc/dpkg/dpkg.cfg.d/failoverd-tests"
        debootstrap --variant=minbase --keyring="$keys" "$suite" "$root.part" "$mirror" "$script" || return
        cp /etc/resolv.conf "$root.part/etc/"
        for file in /etc/apt/apt.conf.d/99*; do # how this machine reaches its packages
                [ ! -e "$file" ] || cp "$file" "$root.part/etc/apt/apt.conf.d/"
        done
        [ -z "$also" ] || echo "deb [signed-by=$keys] $mirror $also main" >"$root.part/etc/apt/sources.list.d/also.list"
        mkdir -p "$root.part/etc/postgresql-common"
        echo 'create_main_cluster = false' >"$root.part/etc/postgresql-common/createcluster.conf"
        printf '#!/bin/sh\nexit 101\n' >"$root.part/usr/sbin/policy-rc.d" # no package starts its server
        chmod 755 "$root.part/usr/sbin/policy-rc.d"
        [ -z "${foreign:-}" ] || chroot "$root.part" dpkg --add-architecture "$foreign" || return
        mv "$root.part" "$root"
}

# Installs what the build and the tests need, and the named packages, unless the folder has them already.
install_packages()
{
        # shellcheck disable=SC2046 # a list of words
        set -- $(printf "%s${foreign:+:$foreign} " libevent-dev libmnl-dev libcurl4-openssl-dev libjansson-dev \
                libconfuse-dev libpq-dev libmariadb-dev libsystemd-dev libncurses-dev libpcre2-dev libssl-dev libexpat1-dev \
                libyaml-dev) \
                iproute2 nftables procps e2fsprogs python3 python3-pytest python3-pytest-xdist python3-pytest-timeout "$@"
        [ "$(cat "$root/etc/failoverd-test-packages" 2>/dev/null)" != "$*" ] || return 0
        export DEBIAN_FRONTEND=noninteractive LC_ALL=C
        inside "$root" sh -c 'apt-get update -o Acquire::Languages=none &&
                apt-get install -y --no-install-recommends "$@"' sh "$@" || return
        echo "$*" >"$root/etc/failoverd-test-packages"
}

# Runs a command in a tree, with this repository at /src.
inside()
{
        tree=$1
        shift
        # shellcheck disable=SC2016 # it is the inner shell that expands
        unshare --mount --ipc --pid --fork --kill-child sh -c '
                set -eu
                tree=$1 here=$2
                shift 2
                mount --make-rprivate /
                mount --bind "$tree" "$tree"
                mkdir -p "$tree/src"
                mount --bind "$here" "$tree/src"
                mount --rbind /dev "$tree/dev"
                # A lab removes shared memory that it sees nobody use, and sees no process outside.
                mount -t tmpfs -o mode=1777 tmpfs "$tree/dev/shm"
                mount --rbind /sys "$tree/sys"
                mount -t proc proc "$tree/proc"
                # By chroot alone /proc would show longer paths of processes with mounts of their own.
                cd "$tree"
                pivot_root . mnt
                cd /src
                umount -l /mnt
                unset TMPDIR MAKEFLAGS MFLAGS MAKELEVEL # the job server of an outer make is out of reach
                exec "$@"' sh "$tree" "$here" "$@"
}

# Makes the folder unless it is there, and sees to it that it has these packages.
need_root()
(
        unset TMPDIR # the new system has no such folder
        mkdir -p "${root%/*}"
        exec 9>"$root.lock" # somebody else may be making it
        flock 9
        if [ ! -d "$root" ]; then
                rm -rf "$root.part"
                echo "making $root, a Debian $suite"
        fi
        if ! { { [ -d "$root" ] || make_root; } && install_packages "$@"; } >"$root.log" 2>&1; then
                tail "$root.log"
                exit 1
        fi
)

# apt_of SUITE apt-get|apt-cache ARGUMENT...: for a system without packages, whose state is in the current folder. It uses
# the mirror of this machine, whichever release that runs.
apt_of()
(
        mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | head -n 1)
        echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >sources.list
        mkdir -p lists/partial archives/partial
        shift
        "$@" -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$PWD/lists" \
                -o Dir::Cache="$PWD" -o Dir::State::Status=/dev/null -o APT::Sandbox::User=root -o Debug::NoLocking=1
)
