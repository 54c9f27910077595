#!/bin/sh
# Prints the compiled test files of layers, in the order of the arguments.
# usage: scripts/list-tests.sh LAYER|FOLDER|FILE...      paths below dist/test
#   PART=matrix     only the files that test/matrix.txt names
#   PART=main       only the other files
#   EXCEPT=REGEXP   leaves out the files whose path matches
set -u
cd "$(dirname "$0")/../test"
of_part() {
  case "${PART:-}" in
    matrix) grep -Fxf matrix.txt ;;
    main) grep -vFxf matrix.txt ;;
    *) cat ;;
  esac
}
# The sources decide, because dist/ may have deleted tests or lack new ones.
for layer; do
  case $layer in *.js) layer=${layer%.js}.ts ;; esac
  find "$layer" -name '*.test.ts' | sort
done | of_part | sed 's|\(.*\)\.ts$|dist/test/\1.js|' | grep -Ev "${EXCEPT:-^$}"
