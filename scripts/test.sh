#!/bin/sh
# npm test: all checks and tests that a change must pass. The last line is "N passed, N failed".
set -u
cd "$(dirname "$0")/.."
. scripts/stages.sh
unset EXCEPT ISOLATE JOBS RINGFS_IMAGE
# npm run test:long has these too: the POSIX cases on the local disk, and rings that change under load.
long_only='posix/local-disk|integration/(churn|drain)'
[ -n "${RINGFS_LONG:-}" ] || export EXCEPT="$long_only"
# The factor for the time that a rig holds a fault.
if [ -n "${RINGFS_LONG:-}" ]; then holds=1; else holds=0.3; fi

# Building the images mostly waits for downloads. The stage that needs them reports a failure.
sh docker/rig-image.sh >/dev/null 2>&1 &
images=$!
linters

# Tests without clusters only compute. They use the time in which real processes wait for timers and
# disks. The simulations are three long processes. The short ones come last, to keep all cores busy.
without_clusters() {
  (export JOBS=3 && tests sim)
  tests unit contract model
}
in_background without_clusters

# Long files and the rigs leave a core idle, so they come while there is work in the background.
tests posix
stage 'tests: other versions of Node.js'
sh scripts/test-node-versions.sh || echo 'FAILED: other versions of Node.js'
[ -z "${RINGFS_LONG:-}" ] || check 'rig: a mount is killed' node dist/test/rig/main.js kill-mount
wait "$images"
check 'rig in containers: a mount is cut off from the leader' node dist/test/rig/main.js --scale "$holds" --docker partition-mount
[ -z "${RINGFS_LONG:-}" ] || check 'compose files: the leader is killed' sh docker/smoke.sh
tests integration
join_background

finish
