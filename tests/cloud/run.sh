#!/bin/sh
# Runs a script of this folder with what it needs: moto and the clouds' clients from PyPI, and keystone and neutron from
# Debian if "openstack" is among the arguments. That is fetched here, because the script has no network.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cache=/var/cache/failoverd-tests
script=$1
shift

fetch()
{
        flock 9
        if ! cmp -s "$here/requirements.txt" "$cache/cloud/requirements.txt"; then
                python3 -c 'import ensurepip' || "$here/../lib/deps.sh" demo python3-venv || return
                python3 -m venv "$cache/cloud" || return
                "$cache/cloud/bin/pip" install -q --no-compile -r "$here/requirements.txt" || return
                cp "$here/requirements.txt" "$cache/cloud/"
        fi
        case " $* " in
        *" openstack "*) "$here/unpack-openstack.sh" "$cache/openstack" ;;
        esac
}

mkdir -p "$cache"
if ! fetch "$@" 9>"$cache/cloud.lock"; then
        echo "SKIPPED $script: the counterparts of the clouds cannot be installed"
        exit 0
fi
# Of these large packages only what is used is compiled, once.
unset PYTHONDONTWRITEBYTECODE
PYTHONPYCACHEPREFIX=$cache/cloud/compiled PYTHONPATH=$here/../e2e exec "$cache/cloud/bin/python" "$here/$script" "$@"
