#!/bin/sh
# Runs a test program as root on Linux 6.1, the kernel of Debian 12, in an emulated machine:
#
#     tests/lib/kernel.sh build/unit/test-netlink-gate
#
# The machine has ip, nft and the modules that the gate needs. The kernel is downloaded once, into
# /var/cache/failoverd-tests. Needs root, and the packages qemu-system-x86, busybox-static and cpio.
# With --where in place of a program, it only prints the folder that has the kernel and its modules.
set -eu
program=$1
modules='crc32c_generic libcrc32c nfnetlink nf_tables nf_reject_ipv4 nf_reject_ipv6 nft_reject nft_reject_inet
         inet_diag tcp_diag veth
         watchdog softdog i6300esb virtio virtio_ring virtio_pci virtio_pci_legacy_dev virtio_pci_modern_dev
         failover net_failover virtio_net netfs fscache 9pnet 9pnet_virtio 9p'
cache=/var/cache/failoverd-tests/kernel-6.1-$(echo "$modules" | cksum | cut -d ' ' -f 1)

. "$(dirname "$0")/suite.sh"

fetch_kernel()
{
        apt_of bookworm apt-get -qq update
        apt_of bookworm apt-get -qq download "$(apt_of bookworm apt-cache depends linux-image-amd64 | sed -n 's/^ *Depends: //p')"
        dpkg -x linux-image-*.deb tree
        mkdir "$cache.part"
        cp tree/boot/vmlinuz-* "$cache.part/vmlinuz"
        for module in $modules; do
                (cd tree && find lib/modules -name "$module.ko" -exec cp --parents {} "$cache.part" ';')
        done
        mv "$cache.part" "$cache"
}

add_program() # add_program FILE NAME
{
        cp "$1" "$work/root/bin/$2"
        for library in $(ldd "$1" | grep -o '/[^ ]*'); do
                cp -L --parents "$library" "$work/root"
        done
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "${cache%/*}"
exec 9>"$cache.lock" # somebody else may be fetching it
flock 9
if [ ! -d "$cache" ]; then
        rm -rf "$cache.part"
        (cd "$work" && fetch_kernel)
fi
exec 9>&-
if [ "$program" = --where ]; then
        echo "$cache"
        exit
fi

mkdir -p "$work/root/bin" "$work/root/sbin" "$work/root/proc" "$work/root/dev"
cp -r "$cache/lib" "$work/root"
cp /bin/busybox "$work/root/bin"
for applet in depmod grep mount poweroff sed tr uname; do
        ln -s busybox "$work/root/bin/$applet"
done
ln -s ../bin/busybox "$work/root/sbin/modprobe" # the kernel loads modules by itself, as on a real machine
add_program /bin/dash sh
add_program "$(command -v ip)" ip
add_program "$(command -v nft)" nft
add_program "$program" program
cat >"$work/root/init" <<'END'
#!/bin/sh
export PATH=/bin
mount -t proc proc /proc
mount -t devtmpfs dev /dev
depmod
uname -sr
program
echo "exit status $?"
poweroff -f
END
chmod +x "$work/root/init"
(cd "$work/root" && find . | cpio --quiet -o -H newc) >"$work/initrd"

qemu-system-x86_64 -accel tcg -m 384 -nodefaults -display none -nic none -serial stdio -no-reboot \
        -kernel "$cache/vmlinuz" -initrd "$work/initrd" -append 'console=ttyS0 panic=-1 quiet' </dev/null | tee "$work/log"
grep -q '^exit status 0' "$work/log"
