#!/bin/sh
# Runs the compiled tests of the given layers, which are folders of test/. Fails if there are none.
# The last line is "N passed, N failed". With RINGFS_TALLY=FILE, the two numbers are also appended
# to FILE. Files whose path matches the regular expression EXCEPT are left out. JOBS files run at
# a time; by default two. The files of the layers without clusters share a few processes, unless
# ISOLATE is set. The files that took longest are listed. Each process has a sandbox, and each
# failure goes to standard error when it happens.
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
# The tests fetch this program when they need it, but their home lacks the settings for that.
if grep -qs 'objects/real-store' $files; then sh scripts/garage.sh >/dev/null; fi
scratch=$(realpath "$(mktemp -d -t rt.XXXXXX)") || exit 1
chmod 755 "$scratch"
# The folders in it are the sandboxes of processes that were killed.
trap 'find "$scratch" -mindepth 1 -maxdepth 1 -type d -exec node dist/test/support/sandbox/remove.js {} + && rm -rf "$scratch"' EXIT
trap 'exit 130' HUP INT TERM
output=$scratch/output
entries=""
for file in $files; do
  case "${ISOLATE:+alone}$file" in
    dist/test/unit/*/*) folder=${file#dist/test/unit/} && entry=$scratch/unit-${folder%%/*}.mjs ;;
    dist/test/contract/*) entry=$scratch/contract.mjs ;;
    dist/test/model/*) entry=$scratch/model.mjs ;;
    dist/test/sim/cluster/*) entry=$scratch/sim-cluster.mjs ;;
    dist/test/sim/block/* | dist/test/sim/chord/* | dist/test/sim/operator/* | dist/test/sim/raft/*) entry=$scratch/sim-blocks.mjs ;;
    dist/test/sim/*) entry=$scratch/sim.mjs ;;
    *) entry=$scratch/$(echo "${file%.test.js}" | tr / -).mjs ;;
  esac
  [ -f "$entry.files" ] || entries="$entries $entry"
  echo "'$file'," >>"$entry.files"
done
for entry in $entries; do
  cat >"$entry" <<END
const { runFiles } = await import(process.cwd() + '/dist/test/support/one-process.js');
await runFiles(import.meta.dirname, [$(cat "$entry.files")]);
END
done
# Tests start processes without the `ringfs` script, which explains these settings.
export UV_THREADPOOL_SIZE=16 MALLOC_TRIM_THRESHOLD_=33554432 MALLOC_MMAP_THRESHOLD_=33554432 MALLOC_TOP_PAD_=8388608
export NODE_COMPILE_CACHE="$PWD/dist/test/.compile-cache"
# A test process collects its garbage seldom, optimizes little, and keeps its compiled code.
# Node.js refuses unknown options.
known=$(node --v8-options)
flags=""
for flag in min-semi-space-size=16 initial-old-space-size=256 external-memory-accounted-in-global-limit \
  no-parallel-scavenge no-memory-reducer no-flush-bytecode invocation-count-for-turbofan=15000 \
  max-inlined-bytecode-size-cumulative=200 max-maglev-inlined-bytecode-size-cumulative=200; do
  name=${flag#no-}
  case "$known" in *" --${name%%=*} "*) flags="$flags --$flag" ;; esac
done
# The timeout only ends files that hang, so that the others still run.
node $flags --enable-source-maps --test --test-timeout=1500000 --test-concurrency="${JOBS:-2}" \
  --test-reporter=spec --test-reporter-destination=stdout \
  --test-reporter=./dist/test/support/output/reporter.js --test-reporter-destination="$scratch/slow" \
  $entries >"$output"
status=$?
if [ "$status" -ne 0 ] || [ -n "${VERBOSE:-}" ]; then cat "$output"; fi
count() { sed -n "s/^ℹ $1 \([0-9][0-9]*\)$/\1/p" "$output" | tail -n 1; }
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
  grep '﹣' "$output"
fi
awk '/ℹ seed .* in vain$/ { n += $5 } END { if (n) print "seeds tried in vain: " n " (npm run sim:seeds)" }' "$output"
if [ -s "$scratch/slow" ]; then
  echo 'longest files:'
  cat "$scratch/slow"
fi
[ -n "${RINGFS_TALLY:-}" ] && echo "$passed $failed" >>"$RINGFS_TALLY"
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
