#!/bin/sh
# Generates src/gen/ringfs from proto/, below the given folder or the root of the clone.
set -eu
cd "$(dirname "$0")/.."
out=${1:-.}
rm -rf "$out/src/gen/ringfs"
PATH="$PWD/node_modules/.bin:$PATH" buf generate proto --output "$out"
# ts-proto turns each 64-bit integer into text and back, and gives each inode and extent empty arrays
# of their own. It has no option for either. Without them, rows and commands decode twice as fast.
gen=$out/src/gen/ringfs/v1
sed -i 's/globalThis.Number(int64.toString())/globalThis.Number(int64)/' "$gen"/*.ts
sed -i -e 's/new Uint8Array(0)/EMPTY_BYTES/g' \
  -e '/@bufbuild/a import { EMPTY_BYTES } from "../../../base/bytes.ts";' "$gen/namespace.ts"
node scripts/compile-kernel.mjs >"$out/src/gen/ringfs/dot-kernel.ts"
