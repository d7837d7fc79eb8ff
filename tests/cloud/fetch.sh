#!/bin/sh
# Prints the folder from which the named Python can import moto and the clouds' clients. The first run gets them from PyPI.
set -eu
umask 022 # other users run what this installs
here=$(cd "$(dirname "$0")" && pwd)
python=$1
root=/var/cache/failoverd-tests/cloud-$("$python" -c 'import sys; print(sys.implementation.cache_tag)')

mkdir -p "${root%/*}"
exec 9>"$root.lock" # somebody else may be installing them
flock 9
if ! cmp -s "$here/requirements.txt" "$root/requirements.txt"; then
        "$python" -m venv "$root" >&2
        "$root/bin/pip" install -q --no-compile -r "$here/requirements.txt" >&2
        cp "$here/requirements.txt" "$root/"
fi
echo "$root"/lib/python*/site-packages
