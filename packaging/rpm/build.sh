#!/bin/sh
# build.sh VERSION BUILD [JOBS]: makes BUILD/failoverd-VERSION-1.ARCH.rpm of the sources around this file.
set -eu
umask 022

version=$1
build=$2
jobs=${3:-$(nproc)}
work=$build/rpm
tree=$work/failoverd-$version
cd "$(dirname "$0")/../.."

if ! command -v rpmbuild >/dev/null; then
        echo 'rpmbuild is missing. Install the package rpm-build, or rpm on Debian.' >&2
        exit 1
fi

. packaging/stage.sh
rm -rf "$work/RPMS" "$work/SOURCES"
mkdir "$work/SOURCES"
tar -C "$work" -I 'gzip -1' -cf "$work/SOURCES/failoverd-$version.tar.gz" "failoverd-$version"
rm -rf "$tree"

# Where rpm does not manage the system, it knows no library. make then names what is missing.
rpm --quiet -q rpm 2>/dev/null && unmanaged= || unmanaged=yes
BUILD=$work/objects rpmbuild -bb ${unmanaged:+--nodeps} --define "_topdir $work" --define "failoverd_version $version" \
        --define "_smp_mflags -j$jobs" packaging/rpm/failoverd.spec >"$work/log" 2>&1 || {
        tail -n 40 "$work/log"
        exit 1
}
package=$(ls "$work"/RPMS/*/"failoverd-$version"-*.rpm)
mv "$package" "$build/"
echo "$build/${package##*/}"
