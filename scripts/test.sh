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

# Programs that tests run on the mount, the browser for the web page, and clients of WebDAV.
extra=""
for pair in rsync:rsync sqlite3:sqlite3 git:git gcc:gcc make:make python3:python3 vim:vim-tiny fusermount3:fuse3 mkfs.ext4:e2fsprogs setfacl:acl setcap:libcap2-bin ip:iproute2 iptables:iptables chromium-headless-shell:chromium-headless-shell litmus:litmus rclone:rclone mount.davfs:davfs2; do
  command -v "${pair%%:*}" >/dev/null 2>&1 || extra="$extra ${pair##*:}"
done
ls /usr/lib/postgresql/*/bin/postgres >/dev/null 2>&1 || extra="$extra postgresql"
[ -x /usr/sbin/slapd ] || extra="$extra slapd"
# Fetches Node.js 26 during the set-up. The call below reports a failure.
sh scripts/node-version.sh 26 >/dev/null 2>&1 &
RINGFS_SETUP_EXTRA="$extra" sh scripts/setup.sh || { echo '0 passed, 1 failed'; exit 1; }
wait

# The tests run on the newest Node.js, which the images have too. The matrix has the other versions.
if node=$(sh scripts/node-version.sh 26); then PATH="$(dirname "$node"):$PATH"; fi
echo "Node.js $(node --version)"

. scripts/checks.sh

# Runs a function of stages in the background, at a lower priority. `join_background` prints its
# output. Progress and failures go to standard error, which is not held back.
in_background() {
  background_log=$(mktemp)
  (
    renice -n 11 -p "$(exec sh -c 'echo $PPID')" >/dev/null
    "$@"
  ) >"$background_log" &
  background=$!
}

# Stages that were cut short have counted no failure, so their end is a check of its own.
join_background() {
  wait "$background"
  ended=$?
  cat "$background_log"
  rm -f "$background_log"
  check 'the stages in the background have ended' test "$ended" -eq 0
}

tests() {
  stage "tests: $*"
  sh scripts/run-tests.sh "$@" || echo "FAILED: tests: $*" >&2
}

# TypeScript 7. Other tools need the library of TypeScript 6, which also has a command tsc.
tsc=node_modules/@typescript/native/bin/tsc

linters_of_imports() {
  check 'import boundaries' node_modules/.bin/depcruise --config .dependency-cruiser.cjs src mount test
  check 'unused code' node_modules/.bin/knip
}

linters() {
  in_background linters_of_imports
  check 'format and lint' node_modules/.bin/biome ci --error-on-warnings .
  check 'compilation' $tsc -b
  check 'lint with types' node_modules/.bin/oxlint src mount test
  check 'types of the web page' $tsc -p src/protocols/http/page
  check 'generated code is up to date' sh scripts/check-generated.sh
  check 'lock file names no registry' sh -c '! grep -q "\"resolved\"" package-lock.json'
  join_background
}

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
