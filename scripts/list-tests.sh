#!/bin/sh
# Prints the compiled test files of layers, in the order of the arguments.
# usage: scripts/list-tests.sh LAYER|FOLDER|FILE...      paths below dist/test
#   PART=main       only the files of npm test, by test/main.txt and test/matrix.txt
#   PART=matrix     only the other files
#   EXCEPT=REGEXP   leaves out the files whose path matches
set -u
cd "$(dirname "$0")/../test"
of_part() {
  awk -v wanted="${PART:-}" '
    FILENAME == "main.txt" { listed[$0] = "main"; next }
    FILENAME == "matrix.txt" { listed[$0] = "matrix"; next }
    { part = ($0 in listed) ? listed[$0] : ($0 ~ /^(posix|integration)\//) ? "matrix" : "main" }
    wanted == "" || part == wanted
  ' main.txt matrix.txt -
}
# The sources decide, because dist/ may have deleted tests or lack new ones.
for layer; do
  case $layer in *.js) layer=${layer%.js}.ts ;; esac
  find "$layer" -name '*.test.ts' | sort
done | of_part | sed 's|\(.*\)\.ts$|dist/test/\1.js|' | grep -Ev "${EXCEPT:-^$}"
