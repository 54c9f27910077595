#!/bin/sh
# Generates src/gen/ringfs from proto/, below the given folder or the root of the clone.
set -eu
cd "$(dirname "$0")/.."
out=${1:-.}
rm -rf "$out/src/gen/ringfs"
PATH="$PWD/node_modules/.bin:$PATH" buf generate proto --output "$out"
node scripts/compile-kernel.mjs >"$out/src/gen/ringfs/dot-kernel.ts"
