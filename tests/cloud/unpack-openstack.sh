#!/bin/sh
# Unpacks Debian's keystone and neutron, with what they need and this machine lacks, into the folder that is named.
# Nothing is installed: they are some two hundred packages, which Debian's Python can use from there.
set -eu
umask 022 # other users run what this installs
root=$1
[ ! -d "$root" ] || exit 0
rm -rf "$root.part"
mkdir -p "$root.part/debs/partial"
apt-get install -y -qq --no-install-recommends --download-only -o Debug::NoLocking=1 \
        -o Dir::Cache::archives="$root.part/debs" python3-keystone python3-neutron neutron-common
for package in "$root.part"/debs/*.deb; do
        dpkg-deb -x "$package" "$root.part"
done
rm -r "$root.part/debs"
mv "$root.part" "$root"
