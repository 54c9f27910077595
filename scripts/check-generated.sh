#!/bin/sh
# Checks that src/gen is the output of buf for proto/.
set -eu
cd "$(dirname "$0")/.."
node_modules/.bin/buf lint
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
sh scripts/generate.sh "$scratch"
diff -r src/gen/ringfs "$scratch/src/gen/ringfs"
