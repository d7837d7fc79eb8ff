#!/bin/sh
# scriptlet.sh preinst|postinst|prerm|postrm: prints that script of the Debian package as a scriptlet for rpm.
# shellcheck disable=SC2016 # the scriptlet expands them
set -eu

# "arguments" turns rpm's count of the versions that will be installed into dpkg's word.
# "helper" does what debhelper adds to the script.
case $1 in
preinst)
        arguments='if [ "$1" -eq 1 ]; then set -- install; else set -- upgrade; fi'
        helper=
        ;;
postinst)
        arguments='versions=$1; set -- configure'
        helper='systemd-sysusers failoverd.conf
[ "$versions" -gt 1 ] || systemctl -q enable failoverd.service || true'
        ;;
prerm)
        arguments='[ "$1" -eq 0 ] || exit 0; set -- remove
# Unlike dpkg, rpm runs no other script after a refusal.
start_again() { [ ! -d /run/systemd/system ] || timeout 20 systemctl restart failoverd.service || true; }
trap start_again EXIT'
        helper='trap - EXIT
systemctl -q disable failoverd.service || true'
        ;;
postrm)
        arguments='[ "$1" -eq 0 ] || exit 0; set -- remove'
        helper='[ ! -d /run/systemd/system ] || systemctl --system daemon-reload >/dev/null || true'
        ;;
esac

while IFS= read -r line; do
        case $line in
        '#!/bin/sh') line=$arguments ;;
        '#DEBHELPER#') line=$helper ;;
        esac
        printf '%s\n' "$line"
done <"$(dirname "$0")/../debian/$1" | sed 's/deb-systemd-invoke/systemctl/; s/%/%%/g'
