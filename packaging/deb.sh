#!/bin/sh
# deb.sh VERSION BUILD [JOBS]: makes BUILD/failoverd_VERSION_ARCH.deb of the sources around this file. What
# building needs and this machine lacks is installed, or named if that takes root.
set -eu
umask 022

version=$1
build=$2
jobs=${3:-auto}
tree=$build/deb/failoverd
objects=${OBJECTS:-$build}
cd "$(dirname "$0")/.."

if ! command -v apt-get >/dev/null; then
        echo 'This system has no apt, and the package can only be built on Debian. Use "make install" here.' >&2
        exit 1
fi
if [ "$(id -u)" -ne 0 ] && ! command -v dpkg-checkbuilddeps >/dev/null; then
        echo 'dpkg-dev and other build tools are missing. As root, "make deb" installs them.' >&2
        exit 1
fi

# The package has objects and flags of its own: the variables of a make that runs this must not reach it.
unset MAKEFLAGS MFLAGS MAKELEVEL

# Tests ask for the package at the same time.
mkdir -p "$build"
exec 9>"$build/deb.lock"
flock 9

# Objects stay from one time to the next, outside of the tree, as long as they are made in the same way.
if [ -n "$(find Makefile packaging/make packaging/debian/rules -newer "$build/deb/log" 2>&1)" ]; then
        rm -rf "$build/deb"
fi
# The tests set OBJECTS to the folder of their build, so that nothing is compiled twice.
if [ -n "${OBJECTS:-}" ]; then
        mkdir -p "$build/deb/objects"
        (cd "$OBJECTS" && find actions conf daemon election netlink packaging system -name '*.o' ! -name version.o \
                -exec cp -p --parents -t "$build/deb/objects" {} +)
fi
rm -rf "$tree"
mkdir -p "$tree"
tar --exclude=./build --exclude=./.git --exclude="./${build##*/}" --exclude="./${objects##*/}" -cf - . | tar -xf - -C "$tree"
cp -r packaging/debian "$tree/debian"
cat >"$tree/debian/changelog" <<EOF
failoverd ($version) unstable; urgency=medium

  * CHANGELOG.md says what is new.

 -- $(sed -n 's/^Maintainer: //p' packaging/debian/control)  $(date -R -r CHANGELOG.md)
EOF

cd "$tree"
if ! missing=$(dpkg-checkbuilddeps 2>&1); then
        if [ "$(id -u)" -ne 0 ]; then
                printf '%s\nAs root, "make deb" installs them.\n' "$missing" >&2
                exit 1
        fi
        apt-get update -q
        packaging/apt-get.sh build-dep ./
fi
BUILD=$build/deb/objects dpkg-buildpackage -b -us -uc -nc --jobs-try="$jobs" >"$build/deb/log" 2>&1 || {
        tail -n 40 "$build/deb/log"
        exit 1
}
rm -rf "$tree"
mv "$build/deb/failoverd_${version}_"*.deb "$build/"
ls "$build/failoverd_${version}_"*.deb
