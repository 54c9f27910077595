#!/bin/sh
# Runs the tests that depend on the version of Node.js, on each supported one but 26, which test.sh
# uses: the store, gRPC, private interfaces of Node.js and grpc-js, and a cluster with a mount. Like
# run-tests.sh, it prints "N passed, N failed" for each.
set -u
cd "$(dirname "$0")/.."
status=0
for major in 20 22 24; do
  if ! node=$(sh scripts/node-version.sh "$major"); then
    echo "NOT TESTED: no binary of Node.js $major could be fetched"
    [ -n "${RINGFS_TALLY:-}" ] && echo '0 1' >>"$RINGFS_TALLY"
    status=1
    continue
  fi
  echo "Node.js $("$node" --version)"
  PATH="$(dirname "$node"):$PATH" EXCEPT='contract/(block-store|meta-service)|dispatcher-fuzz' \
    sh scripts/run-tests.sh contract unit/io unit/mount/devfuse unit/cli/ringfs-script.test.js integration/up.test.js || status=1
done
exit $status
