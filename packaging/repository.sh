#!/bin/sh
# repository.sh FOLDER KEY PACKAGE: adds the package to the apt repository in FOLDER, and signs that with a key of gpg.
set -eu
umask 022

folder=$1 key=$2 package=$3
name=${package##*/}

refuse() {
        echo "$*" >&2
        exit 1
}

if ! command -v gpg >/dev/null || ! command -v apt-ftparchive >/dev/null; then
        refuse 'A repository needs gpg and apt-ftparchive. Run: apt install gnupg apt-utils'
fi
gpg --list-secret-keys "$key" >/dev/null 2>&1 ||
        refuse "gpg has no secret key \"$key\". KEY takes an address or a fingerprint from \"gpg --list-secret-keys\"."
if [ -e "$folder/$name" ] && ! cmp -s "$package" "$folder/$name"; then
        refuse "$folder has another $name, from which apt would not upgrade. Give this build a higher VERSION."
fi

# The new index is made aside, so that a wrong passphrase leaves the old one valid.
index=$(mktemp -d)
trap 'rm -rf "$index"' EXIT
mkdir -p "$folder"
install -m 644 "$package" "$folder/"
(cd "$folder" && apt-ftparchive packages .) >"$index/Packages"
release=$(apt-ftparchive -o APT::FTPArchive::Release::Origin=failoverd release "$index")
echo "$release" | gpg --local-user "$key" --clearsign >"$index/InRelease"
gpg --armor --export "$key" >"$index/failoverd.asc"
cp "$index"/* "$folder/"
echo "$folder"
