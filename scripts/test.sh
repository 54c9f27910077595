#!/bin/sh
# npm test: all checks and tests that a change must pass. The last line is "N passed, N failed".
set -u
cd "$(dirname "$0")/.."
. scripts/stages.sh
unset EXCEPT ISOLATE JOBS

# Building the images mostly waits for downloads. The stage that needs them reports a failure.
sh docker/rig-image.sh >/dev/null 2>&1 &
images=$!
linters

# Tests without processes only compute. They use the time in which real processes wait for timers
# and disks: one half beside the clusters, and the other beside the rigs.
in_background tests unit contract model
(
  export JOBS=3
  tests integration posix
)
join_background
in_background tests sim
stage 'tests: other versions of Node.js'
sh scripts/test-node-versions.sh || echo 'FAILED: other versions of Node.js'
wait "$images"
check 'rig: a mount is cut off from the leader' node dist/test/rig/main.js partition-mount
check 'rig in containers: a mount is killed' node dist/test/rig/main.js --docker kill-mount
check 'compose files: the leader is killed' sh docker/smoke.sh
join_background

finish
