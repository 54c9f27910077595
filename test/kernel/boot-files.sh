#!/bin/sh
# Makes FOLDER/vmlinuz and FOLDER/initrd. The Debian packages are unpacked in node_modules/.cache,
# and not installed.
# usage: boot-files.sh FOLDER KERNEL      KERNEL is a series such as 6.1, a package, or a .deb file
set -eu
folder=$1
wanted=$2
cache=$PWD/node_modules/.cache/kernel
MODULES='virtio_pci virtio_net virtio_blk 9pnet_virtio 9p crc32c ext4 overlay loop fuse'

fail() {
  echo "test:kernel: $*" >&2
  exit 2
}

# Prints the newest package that fits, or nothing.
find_package() {
  case "$wanted" in
    [0-9]*) pattern="linux-image-$wanted\.[0-9]+(-[0-9]+|\+[a-z0-9+]+)-amd64" && flag=-E ;;
    *) pattern=$wanted && flag=-F ;;
  esac
  apt-cache pkgnames linux-image- | grep -x "$flag" -e "$pattern" | sort -V | tail -n 1
}

unpack() {
  [ ! -d "$cache/$1" ] || return 0
  echo "fetching $1"
  (cd "$folder" && apt-get -qq -o APT::Sandbox::User=root download "$1") || fail 'try again after: apt-get update'
  mkdir -p "$cache"
  dpkg-deb -x "$folder/$1"_*.deb "$cache/$1.part"
  mv "$cache/$1.part" "$cache/$1"
}

[ -n "$(find_package)" ] || apt-get -qq update
if [ -f "$wanted" ]; then
  kernel=$folder/kernel
  dpkg-deb -x "$wanted" "$kernel"
else
  package=$(find_package)
  [ -n "$package" ] || fail "apt has no kernel $wanted; set KERNEL to another series, a package or a .deb file"
  unpack "$package"
  kernel=$cache/$package
fi
cp "$kernel"/boot/vmlinuz-* "$folder/vmlinuz" 2>/dev/null || fail "$wanted contains no kernel; is it a meta-package?"
[ -e "$kernel/lib" ] || ln -s usr/lib "$kernel/lib"
release=$(ls "$kernel/lib/modules")
[ -f "$kernel/lib/modules/$release/modules.dep.bin" ] || depmod -b "$kernel" "$release"

unpack busybox-static
root=$folder/initramfs
mkdir -p "$root/bin" "$root/modules"
find "$cache/busybox-static" -path '*/bin/busybox' -exec cp {} "$root/bin" \;
install -m 755 test/kernel/init.sh "$root/init"
# The numbers in the names give the order of loading.
modprobe -C /dev/null -d "$kernel" -S "$release" --show-depends -a $MODULES |
  awk 'sub(/^insmod /, "") && !seen[$0]++ { print 100 + NR, $0 }' |
  while read -r number file; do xz -dcf "$file" >"$root/modules/$number-$(basename "$file" .xz)"; done
(cd "$root" && find . | bin/busybox cpio -o -H newc >../initrd 2>/dev/null)
