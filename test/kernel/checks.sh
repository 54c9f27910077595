#!/bin/sh
# Runs in the guest: mounts the cluster three times, and runs the checks of several mounts.
set -u
. scripts/checks.sh
mounts="$TMPDIR/a $TMPDIR/b $TMPDIR/c"

# Under emulation, code that V8 generates costs more than it saves. So the script `ringfs` is not used.
node='node --no-opt --no-maglev --no-sparkplug --single-threaded --min-semi-space-size=16'
export UV_THREADPOOL_SIZE=16

mount_all() {
  for mount in $mounts; do
    mkdir "$mount"
    mkfifo "$mount.ready"
    $node dist/cli/main.js mount -f "$mount" -o "nosharecache,timeout=300,${MOUNT_OPTIONS:-async}" \
      >"$mount.ready" 2>"$mount.log" &
    pids="${pids:-} $!"
    grep -q '^ready' "$mount.ready" || { cat "$mount.log"; return 1; }
  done
}

unmount_all() {
  for mount in $mounts; do umount -i "$mount" || return; done
  for pid in $pids; do wait "$pid" || return; done
}

# usage: program NAME COMMAND...      COMMAND gets one new directory, as each of the mounts shows it
program() {
  echo "$1" | grep -Eq -e "$ONLY" || return 0
  mkdir "$TMPDIR/a/$1"
  check "$@" "$TMPDIR/a/$1" "$TMPDIR/b/$1" "$TMPDIR/c/$1"
}

echo "Linux $(uname -rv)"
check 'three mounts start' mount_all
mountpoint -q "$TMPDIR/c" || finish
echo "the type of the mounts is $(findmnt -no FSTYPE "$TMPDIR/a")"

suite 'cases across mounts' $node dist/test/posix/run-cases.js $mounts --scale "$SCALE" --only "$ONLY"
program cached-attributes python3 test/posix/programs/cached-attributes.py
if echo sync | grep -Eq -e "$ONLY"; then
  check 'sync and unmount with the default options' sh test/posix/programs/sync-and-unmount.sh \
    "$node dist/cli/main.js mount" "$TMPDIR/default" "$TMPDIR/a" sync 'sync -f' 'umount -ic' 'umount -il'
fi

check 'the mounts store their data and end' unmount_all
grep -E '^\{"level":"(warn|error|fatal)"' "$TMPDIR"/*.log | tail -n 20

if echo takeovers | grep -Eq -e "$ONLY"; then
  suite takeovers $node dist/test/posix/takeovers.js --servers "$RINGFS_SERVERS" --upgrades 2 --kills 4 --pace 20 \
    --ringfs "$node $PWD/dist/cli/main.js"
fi
finish
