#!/bin/sh
# npm run test:kernel: runs the checks of several mounts on a kernel of Debian, in QEMU. README.md
# in this folder has the arguments and variables. The last line is "N passed, N failed".
set -eu
cd -P "$(dirname "$0")/../.."
if [ "$(id -u)" != 0 ] || [ "$(dpkg --print-architecture 2>/dev/null)" != amd64 ]; then
  echo 'test:kernel needs root on Debian for amd64' >&2
  exit 2
fi

missing=""
for package in qemu-system-x86 kmod iproute2 e2fsprogs xz-utils python3 git; do
  [ "$(dpkg-query -Wf '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing="$missing $package"
done
ls /usr/lib/postgresql/*/bin/postgres >/dev/null 2>&1 || missing="$missing postgresql"
RINGFS_SETUP_EXTRA=$missing sh scripts/setup.sh
node_modules/@typescript/native/bin/tsc -b
node=$(sh scripts/node-version.sh 26)

work=$(mktemp -d -t ringfs-kernel.XXXXXX)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
sh test/kernel/boot-files.sh "$work" "${KERNEL:-6.1}"

# The namespaces hide the server from this machine, and end it together with host.sh.
[ $# -gt 0 ] || set -- sh test/kernel/checks.sh
env -i HOME="$work" PATH="$(dirname "$node"):/usr/sbin:/usr/bin:/sbin:/bin" \
  CPUS="${CPUS:-2}" ONLY="${ONLY:-}" SCALE="${SCALE:-0.5}" MOUNT_OPTIONS="${MOUNT_OPTIONS:-}" \
  unshare --net --pid --fork --kill-child --mount-proc bash test/kernel/host.sh "$work" "$@"
