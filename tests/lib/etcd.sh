#!/bin/sh
# Runs a command with ETCD_BIN set to the folder of a release of etcd: $ETCD_VERSION, like v3.6.0, or the newest.
#
#     tests/lib/etcd.sh COMMAND...
#
# Debian has only an old release, so Go builds this one under /var/cache/failoverd-tests. Needs root.
set -eu
umask 022
PATH=$PATH:/usr/local/go/bin
modules=go.etcd.io/etcd

if ! command -v go >/dev/null; then
        echo "Install a current Go, or set ETCD_BIN to the folder of etcd and etcdutl and run \"make e2e-etcd\"." >&2
        exit 1
fi
version=$(go list -m -f '{{.Version}}' "$modules/server/v3@${ETCD_VERSION:-latest}")
root=/var/cache/failoverd-tests/etcd-$version

# "go install" refuses etcd's modules, because they have replace directives.
if [ ! -x "$root/etcd" ]; then
        rm -rf "$root"
        mkdir -p "$root"
        (
                cd "$root"
                go mod init build
                go get "$modules/server/v3@$version" "$modules/etcdutl/v3@$version"
                go build -mod=mod -o etcdutl "$modules/etcdutl/v3"
                go build -mod=mod -o etcd "$modules/server/v3"
        )
fi
echo "etcd $version"
ETCD_BIN=$root exec "$@"
