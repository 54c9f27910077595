#!/bin/sh
# Runs the compiled tests of the given layers, which are folders of test/. Fails if there are none.
# The last line is "N passed, N failed". With RINGFS_TALLY=FILE, the two numbers are also appended
# to FILE. Files whose path matches the regular expression EXCEPT are left out. JOBS files run at
# a time; by default two. The small files of unit, contract and model share a process for each
# folder, unless ISOLATE is set.
set -u
cd "$(dirname "$0")/.."
files=""
for layer in "$@"; do
  found=$(find "dist/test/$layer" -name '*.test.js' 2>/dev/null | grep -Ev "${EXCEPT:-^$}" | sort)
  # dist/ may have tests whose sources were deleted.
  for file in $found; do
    source="${file#dist/}"
    [ -f "${source%.js}.ts" ] && files="$files $file"
  done
done
if [ -z "$files" ]; then
  echo "no tests in: $*"
  echo '0 passed, 1 failed'
  exit 1
fi
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
output=$scratch/output
entries=""
for file in $files; do
  case "${ISOLATE:+alone}$file" in
    dist/test/unit/*/*) folder=${file#dist/test/unit/} && entry=$scratch/unit-${folder%%/*}.mjs ;;
    dist/test/contract/*) entry=$scratch/contract.mjs ;;
    dist/test/model/*) entry=$scratch/model.mjs ;;
    *) entries="$entries $file" && continue ;;
  esac
  if [ ! -f "$entry" ]; then
    echo "const { runFile } = await import(process.cwd() + '/dist/test/support/one-process.js');" >"$entry"
    entries="$entries $entry"
  fi
  echo "await runFile('$file');" >>"$entry"
done
# The timeout only ends files that hang, so that the others still run.
NODE_COMPILE_CACHE=$scratch/cache UV_THREADPOOL_SIZE=16 node --enable-source-maps --test --test-timeout=900000 \
  --test-concurrency="${JOBS:-2}" $entries >"$output" 2>&1
status=$?
if [ "$status" -ne 0 ] || [ -n "${VERBOSE:-}" ]; then cat "$output"; fi
count() { sed -n "s/^[#ℹ] $1 \([0-9][0-9]*\)$/\1/p" "$output" | tail -n 1; }
passed=$(count pass)
failed=$(count fail)
cancelled=$(count cancelled)
skipped=$(count skipped)
failed=$((${failed:-0} + ${cancelled:-0}))
passed=${passed:-0}
if [ "$passed" -eq 0 ] && [ "$failed" -eq 0 ]; then failed=1; fi
if [ "$status" -ne 0 ] && [ "$failed" -eq 0 ]; then failed=1; fi
if [ "${skipped:-0}" -ne 0 ]; then
  echo "skipped ${skipped}:"
  grep -E '# SKIP|﹣' "$output"
fi
[ -n "${RINGFS_TALLY:-}" ] && echo "$passed $failed" >>"$RINGFS_TALLY"
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
