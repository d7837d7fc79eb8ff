#!/bin/sh
# deb.sh VERSION BUILD [JOBS]: makes BUILD/failoverd_VERSION_ARCH.deb of the sources around this file. What
# building needs and this machine lacks is installed, or named if that takes root. CROSS is the GNU name of another
# architecture to build for.
set -eu
umask 022

version=$1
build=$2
jobs=${3:-auto}
work=$build/deb${CROSS:+-$CROSS}
tree=$work/failoverd
cd "$(dirname "$0")/.."

if ! command -v apt-get >/dev/null; then
        echo 'This system has no apt, and the package can only be built on Debian. Use "make rpm" or "make install" here.' >&2
        exit 1
fi
if [ "$(id -u)" -ne 0 ] && ! command -v dpkg-checkbuilddeps >/dev/null; then
        echo 'dpkg-dev and other build tools are missing. As root, "make deb" installs them.' >&2
        exit 1
fi

. packaging/stage.sh
cp -r packaging/debian "$tree/debian"
cat >"$tree/debian/changelog" <<EOF
failoverd ($version) unstable; urgency=medium

  * CHANGELOG.md says what is new.

 -- $(sed -n 's/^Maintainer: //p' packaging/debian/control)  $(date -R -r CHANGELOG.md)
EOF

cd "$tree"
architecture=$(dpkg --print-architecture)
[ -z "${CROSS:-}" ] || architecture=$(dpkg-architecture -t"$CROSS" -qDEB_HOST_ARCH)
if ! missing=$(dpkg-checkbuilddeps -a"$architecture" ${CROSS:+-Pcross} 2>&1); then
        if [ -n "${CROSS:-}" ]; then
                printf '%s\nInstall them for %s, best in a container: some replace the native ones.\n' "$missing" "$architecture" >&2
                exit 1
        fi
        if [ "$(id -u)" -ne 0 ]; then
                printf '%s\nAs root, "make deb" installs them.\n' "$missing" >&2
                exit 1
        fi
        apt-get update -q
        packaging/apt-get.sh build-dep ./
fi
BUILD=$work/objects dpkg-buildpackage -b -us -uc -nc -a"$architecture" ${CROSS:+-Pcross} --jobs-try="$jobs" \
        >"$work/log" 2>&1 || {
        tail -n 40 "$work/log"
        exit 1
}
rm -rf "$tree"
mv "$work/failoverd_${version}_$architecture.deb" "$build/"
ls "$build/failoverd_${version}_$architecture.deb"
