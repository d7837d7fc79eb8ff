#!/bin/bash
# Stands in for Debian's initdb in the mount namespace of a worker (isolation.py). Hundreds of labs begin with the same
# empty database, which takes a second to create and a fraction of that to copy.
#
# Only the first database that an agent creates in a sandbox is a copy. Any other needs a system identifier of its own.
set -eu
AGENT_OPTIONS='-U postgres -E UTF8 --locale=C --data-checksums --auth-local=peer --auth-host=scram-sha-256'

cache=@CACHE@ # has the real initdb

# initdb finds the server by the name under which it was called.
if [[ ${1:-} != -D || ${*:3} != "$AGENT_OPTIONS" ]] || ! mkdir /dev/shm/initdb-has-run 2>/dev/null; then
        exec -a "$0" "$cache/initdb" "$@"
fi
if [ ! -d "$cache/data" ]; then
        rm -rf "$cache/part"
        (exec -a "$0" "$cache/initdb" -D "$cache/part" "${@:3}")
        mv "$cache/part" "$cache/data"
fi
mkdir -p "$2"
cp -aT "$cache/data" "$2"
exec -a "$0" "$cache/initdb" --sync-only -D "$2"
