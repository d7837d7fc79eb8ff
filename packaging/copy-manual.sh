#!/bin/sh
# copy-manual.sh FOLDER: copies the manual, and puts the pages at the top of the sources beside its index.
set -eu
umask 022

mkdir -p "$1"
cp -R docs/. ./*.md "$1/"
cp conf/failoverd.conf "$1/failoverd.conf.sample"
find "$1" -name __pycache__ -prune -exec rm -r {} +
chmod -R u=rwX,go=rX "$1"
find "$1" -name '*.md' -exec sed -E -i \
        -e 's,]\(docs/,](,g' \
        -e 's,]\(\.\./((\.\./)?[A-Z]+\.md),](\1,g' \
        -e 's,]\(\.\./(\.\./)?conf/failoverd\.conf\),](\1failoverd.conf.sample),g' \
        -e 's,\[([^]]*)]\(LICENSE\),\1,g' {} +
