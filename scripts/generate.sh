#!/bin/sh
# Generates src/gen/ringfs from proto/, below the given folder or the root of the clone. ts-proto has no
# option for another reader and writer, so its output is edited to use src/gen/protobuf.ts.
set -eu
cd "$(dirname "$0")/.."
out=${1:-.}
rm -rf "$out/src/gen/ringfs"
PATH="$PWD/node_modules/.bin:$PATH" buf generate proto --output "$out"
sed -i \
  -e 's|"@bufbuild/protobuf/wire"|"../../protobuf.ts"|' \
  -e 's|new Uint8Array(0)|BinaryReader.NO_BYTES|g' \
  -e 's|^function longToNumber(int64: .*): number {|function longToNumber(num: number): number {|' \
  -e '/^  const num = globalThis.Number(int64.toString());$/d' \
  "$out"/src/gen/ringfs/v1/*.ts
node scripts/compile-kernel.mjs >"$out/src/gen/ringfs/dot-kernel.ts"
