#!/bin/sh
# The checks that a change must pass, in two parts: `main` is npm test, and `matrix` is
# npm run test:matrix. The last line is "N passed, N failed".
# usage: scripts/test.sh [main] [matrix]
set -u
cd "$(dirname "$0")/.."
case "$*" in
  main | matrix | 'main matrix') ;;
  *) echo 'usage: scripts/test.sh [main] [matrix]; scripts/run-tests.sh runs single layers and files' >&2 && exit 2 ;;
esac
. scripts/stages.sh
unset EXCEPT ISOLATE JOBS PART RINGFS_IMAGE
# The factor for the time that a rig holds a fault.
if [ -n "${RINGFS_LONG:-}" ]; then holds=1; else holds=0.3; fi

# Both parts run these two functions, and scripts/list-tests.sh divides the files between the parts.
# The layers with the longest processes come first, so that no core is idle at the end.
with_clusters() (
  export PART="$part" JOBS="$1"
  tests posix integration
)

# These tests only compute. They use the time in which real processes wait for timers and disks.
without_clusters() (
  export PART="$part" JOBS="$1"
  tests sim unit model contract
)

main() {
  linters
  in_background without_clusters 3
  with_clusters 2
  join_background
}

matrix() {
  # Building the images mostly waits for downloads. The stage that needs them reports a failure.
  sh docker/rig-image.sh >/dev/null 2>&1 &
  images=$!
  check 'compilation' $tsc -b
  # The matrix has few and long processes of this kind. All start at once, so that none is left alone at the end.
  in_background without_clusters 8
  stage 'tests: other versions of Node.js'
  sh scripts/test-node-versions.sh || echo 'FAILED: other versions of Node.js'
  # These files often wait for timeouts.
  with_clusters 3
  check 'rig: a mount is killed' node dist/test/rig/main.js --scale "$holds" kill-mount
  check 'rig: all servers lose their power' node dist/test/rig/main.js --scale "$holds" power-cut
  stage 'images of the containers'
  wait "$images"
  check 'rig in containers: a mount is cut off from the leader' node dist/test/rig/main.js --scale "$holds" --docker partition-mount
  check 'compose files: the leader is killed' sh docker/smoke.sh
  join_background
}

for part; do
  export TIMES="dist/times-$part.txt"
  printf '%8s %8s  %s\n' seconds CPU file >"$TIMES"
  "$part"
  echo "the time of each file is in $TIMES"
done
finish
