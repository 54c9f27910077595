#!/bin/sh
# Builds the Debian package, and runs it and its units in a Debian 13 with systemd (test/systemd).
# Needs root on a Debian machine, and the mirrors of Debian and npm. Installs all else.
# usage: sh scripts/test-systemd.sh [OPTIONS OF node --test]
# RINGFS_DEB names a package that is built already. RINGFS_DEBIAN names the folder that keeps the system.
set -eu
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo 'test-systemd: this needs root' >&2 && exit 2; }
sh scripts/setup.sh
node_modules/@typescript/native/bin/tsc -b

export RINGFS_DEBIAN="${RINGFS_DEBIAN:-/var/cache/ringfs-test/trixie}"
sh scripts/debian-root.sh "$RINGFS_DEBIAN" trixie systemd-sysv dbus nodejs adduser fuse3 procps

[ -n "${RINGFS_DEB:-}" ] || RINGFS_DEB=$(DPKG_DEB_COMPRESSOR_TYPE=none sh scripts/build-deb.sh dist/test)
export RINGFS_DEB
exec node --enable-source-maps --test --test-reporter=spec "$@" dist/test/systemd/units.test.js
