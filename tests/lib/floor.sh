#!/bin/sh
# Runs make with the oldest compiler, headers and libraries that failoverd is meant for. The programs also run with them:
#
#     tests/lib/floor.sh BUILD=build/floor demo
#
# glibc 2.34, the headers of Linux 5.14, curl 7.76 and OpenSSL 3.0.0 come from conda-forge, and the other libraries from
# Debian 11, which is older than RHEL 9 and Ubuntu 22.04. They are unpacked once, under /var/cache/failoverd-tests. Where
# they cannot be, the exit status is 77. The compiler is gcc 11 if that is installed. Needs root, and amd64.
set -eu
umask 022 # other users run what this installs
DEBIAN='libconfuse-dev libevent-dev libexpat1-dev libjansson-dev libmariadb-dev libmnl-dev libncurses-dev libpcre2-dev
        libpq-dev libsystemd-dev libyaml-dev uthash-dev'
SYSTEM='sysroot_linux-64=2.34 kernel-headers_linux-64=5.14 openssl=3.0.0'
CURL='libcurl=7.76.1' # it brings OpenSSL 1.1, so it has a folder of its own
cache=/var/cache/failoverd-tests/floor-$(echo "$DEBIAN $SYSTEM $CURL" | cksum | cut -d ' ' -f 1)
root=$cache/system/x86_64-conda-linux-gnu/sysroot
libraries=$root/usr/lib/x86_64-linux-gnu

# shellcheck disable=SC2086 # lists of words
fetch()
{
        rm -rf "$cache"
        mkdir -p "$cache/apt"
        micromamba create -y -p "$cache/system" -c conda-forge --no-deps $SYSTEM
        micromamba create -y -p "$cache/curl" -c conda-forge $CURL
        cd "$cache/apt"
        apt_of bullseye apt-get -qq update
        apt_of bullseye apt-get -qq --download-only --no-install-recommends install $DEBIAN
        rm -f archives/libc6* archives/libc-* archives/linux-libc-dev_* archives/libssl-dev_*
        mkdir -p tree/usr/lib
        ln -s usr/lib tree/lib
        for package in archives/lib*.deb archives/uthash*.deb archives/zlib*.deb; do
                dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C tree
        done
        cp -a --remove-destination tree/usr/include/. ../system/include/openssl ../curl/include/curl "$root/usr/include/"
        mv tree/usr/lib/x86_64-linux-gnu "$libraries"
        cd "$libraries"
        find . -maxdepth 1 -lname '/*' | while read -r link; do ln -sf "$(basename "$(readlink "$link")")" "$link"; done
        for name in system/lib/libssl system/lib/libcrypto curl/lib/libcurl; do
                cp -a "$cache/$name".so* .
                sed -e 's|^prefix=.*|prefix=/usr|' "$cache/${name%/*}/pkgconfig/${name##*/}.pc" >"pkgconfig/${name##*/}.pc"
        done
        cp -a "$cache"/curl/lib/libnghttp2.so* "$cache"/curl/lib/libssh2.so* "$cache"/curl/lib/libcom_err.so.3* .
        rm -r "$cache/apt" # curl keeps its folder, where it looks for CAs
        touch "$cache/complete"
}

. "$(dirname "$0")/suite.sh"
if [ "${1:-}" = --fetch ]; then # in a process of its own, where "set -e" holds
        [ -e "$cache/complete" ] || fetch
        exit
fi
if [ ! -e "$cache/complete" ] && ! { mkdir -p "${cache%/*}" && flock "$cache.lock" "$0" --fetch >"$cache.log" 2>&1; }; then
        echo "the oldest libraries cannot be fetched, which takes root, micromamba and apt: see $cache.log" >&2
        exit 77
fi

compiler=gcc
[ ! -x /usr/bin/gcc-11 ] || compiler=gcc-11
[ "$(id -u)" -ne 0 ] || export PATH="/usr/lib/ccache:$PATH" CCACHE_DIR=/var/cache/failoverd-tests/objects
export PKG_CONFIG_SYSROOT_DIR="$root" PKG_CONFIG_LIBDIR="$libraries/pkgconfig"
# The old kind of search path also holds for the libraries that libraries need.
exec make CC="$compiler --sysroot=$root" CFLAGS=-O0 WERROR=1 LDFLAGS="-B$root/usr/lib64 -L$root/usr/lib64 -L$libraries \
-Wl,--disable-new-dtags,-rpath,$root/lib64:$libraries,--dynamic-linker,$root/lib64/ld-linux-x86-64.so.2" "$@"
