#!/bin/sh
# npm test: all checks and tests that a change must pass. The last line is "N passed, N failed".
set -u
cd "$(dirname "$0")/.."
. scripts/stages.sh
unset EXCEPT

# Building the images mostly waits for downloads. The stage that needs them reports a failure.
sh docker/rig-image.sh >/dev/null 2>&1 &
images=$!
linters
tests unit contract model sim
wait "$images"
tests integration posix
stage 'tests: other versions of Node.js'
sh scripts/test-node-versions.sh || echo 'FAILED: other versions of Node.js'
# The rig mostly waits, so the slowest check runs beside it.
eslint_start
check 'rig: the leader is killed' node dist/test/rig/main.js kill-leader
check 'rig: a mount is cut off from the leader' node dist/test/rig/main.js partition-mount
check 'rig in containers: the leader, then a mount is killed' node dist/test/rig/main.js --docker kill-leader kill-mount
check 'docker rig' sh docker/smoke.sh
eslint_result

finish
