#!/bin/sh
# Sets up this clone like `npm start`, then runs a compiled program.
# usage: sh scripts/run.sh dist/PROGRAM.js ARGS...
set -eu
cd "$(dirname "$0")/.."
sh scripts/setup.sh
node_modules/@typescript/native/bin/tsc -b
exec node --enable-source-maps "$@"
