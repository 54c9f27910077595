#!/bin/sh
# Builds a Debian package with the files of the archive and the library, for the architecture of this machine.
# usage: scripts/build-deb.sh [FOLDER]      prints the path of the package; default folder: dist
set -eu
# The services run as another user.
umask 022
cd "$(dirname "$0")/.."
mkdir -p "${1:-dist}"
target=$(cd "${1:-dist}" && pwd)
[ -d node_modules ] || sh scripts/setup.sh
version=$(node -p "JSON.parse(fs.readFileSync('package.json')).version")
arch=$(dpkg --print-architecture)
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
trap 'exit 1' INT TERM
chmod 755 "$stage"

lib="$stage/usr/lib/ringfs"
mkdir -p "$lib" "$stage/DEBIAN" "$stage/usr/bin" "$stage/usr/sbin" "$stage/lib/systemd/system" "$stage/etc/ringfs/mount" \
  "$stage/usr/share/doc/ringfs/examples"
# Programs can import the library from this folder, so it gets all npm packages.
packed=$(npm pack --silent --pack-destination "$stage")
tar -xzf "$stage/$packed" --strip-components=1 -C "$lib"
rm "$stage/$packed"
# The lock file gives the package the versions that the tests have seen.
cp package-lock.json .npmrc "$lib"
npm install --prefix "$lib" --omit=dev --ignore-scripts --no-audit --no-fund --loglevel=error >&2
rm -f "$lib/package-lock.json" "$lib/.npmrc"
sh scripts/build-folder.sh "$lib"

ln -s ../lib/ringfs/ringfs "$stage/usr/bin/ringfs"
# fstab(5) has the first type. For a remount or a bind mount, the type of the mount table counts.
for type in ringfs fuse.ringfs fuseblk.ringfs; do
  for helper in mount umount; do ln -s "../lib/ringfs/$helper.ringfs" "$stage/usr/sbin/$helper.$type"; done
done
cp packaging/systemd/*.service "$stage/lib/systemd/system"
install -D -t "$stage/lib/systemd/system-generators" packaging/systemd/ringfs-generator
cp packaging/etc/* "$stage/usr/share/doc/ringfs/examples"
cp LICENSE "$stage/usr/share/doc/ringfs/copyright"
cp packaging/debian/* "$stage/DEBIAN"
# The versions of the libraries are those that the binary of RocksDB needs.
cat >"$stage/DEBIAN/control" <<CONTROL
Package: ringfs
Version: $version
Architecture: $arch
Maintainer: The RingFS authors <maintainers@ringfs.invalid>
Section: admin
Priority: optional
Depends: adduser, mount, libc6 (>= 2.34), libgcc-s1, libstdc++6 (>= 12)
Recommends: fuse3
Suggests: nodejs (>= 20.19)
Installed-Size: $(du -sk "$stage/usr" | cut -f 1)
Description: distributed file system that is mounted as a local directory
 Names and attributes are kept by a Raft cluster, file content as blocks on a
 Chord ring with three copies of each.
CONTROL
file="$target/ringfs_${version}_$arch.deb"
dpkg-deb --root-owner-group --build "$stage" "$file" >&2
echo "$file"
