#!/bin/sh
# Runs the compiled tests that list-tests.sh selects. Fails if there are none. Each process has a
# sandbox. Progress and failures go to standard error at once. The last line is "N passed, N failed".
# usage: scripts/run-tests.sh LAYER|FOLDER|FILE...      paths below dist/test
#   JOBS=N              processes at a time; default: 2
#   ISOLATE=1           each file gets a process, also in the layers without clusters
#   VERBOSE=1           prints the tests that have passed too
#   TIMES=FILE          appends the seconds and the CPU seconds of each test file to FILE
#   RINGFS_TALLY=FILE   appends the two numbers of the last line to FILE
set -u
cd "$(dirname "$0")/.."
files=$(sh scripts/list-tests.sh "$@")
if [ -z "$files" ]; then
  echo "no tests in: $*"
  [ -z "${RINGFS_TALLY:-}" ] || echo '0 1' >>"$RINGFS_TALLY"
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
groups=""
for file in $files; do
  case "${ISOLATE:+alone}$file" in
    dist/test/unit/*/*) folder=${file#dist/test/unit/} && group=unit-${folder%%/*} ;;
    dist/test/contract/*) group=contract ;;
    dist/test/model/*) group=model ;;
    dist/test/sim/cluster/*) group=sim-cluster ;;
    dist/test/sim/block/* | dist/test/sim/chord/* | dist/test/sim/operator/* | dist/test/sim/raft/*) group=sim-blocks ;;
    dist/test/sim/*) group=sim ;;
    *) group=$(echo "${file%.test.js}" | tr / -) ;;
  esac
  [ -f "$scratch/$group.files" ] || groups="$groups $group"
  echo "'$file'," >>"$scratch/$group.files"
done
# Node.js sorts its files by name. The numbers keep the order of the arguments.
number=1000
for group in $groups; do
  number=$((number + 1))
  cat >"$scratch/$number-$group.mjs" <<END
const { runFiles } = await import(process.cwd() + '/dist/test/support/one-process.js');
await runFiles(import.meta.dirname, [$(cat "$scratch/$group.files")]);
END
done
# Tests start processes without the `ringfs` script, which explains this setting.
export UV_THREADPOOL_SIZE=16
# The default folder of the cache is in TMPDIR, which is new in each sandbox.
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
export RINGFS_TEST_LABEL="$*" RINGFS_TEST_FILES="$(echo "$files" | wc -l)"
# The timeout only ends files that hang, so that the others still run.
node $flags --enable-source-maps --test --test-timeout=1500000 --test-concurrency="${JOBS:-2}" \
  --test-reporter=spec --test-reporter-destination=stdout \
  --test-reporter=./dist/test/support/output/reporter.js --test-reporter-destination=stderr \
  "$scratch"/*.mjs >"$output"
status=$?
if [ -n "${VERBOSE:-}" ]; then
  cat "$output"
elif [ "$status" -ne 0 ]; then
  grep -aEv '^ *(✔|▶) ' "$output"
fi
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
if [ -f "$scratch/times" ]; then
  sort -rn "$scratch/times" | tee -a "${TIMES:-/dev/null}" |
    awk 'NR <= 5 && $1 >= 10 { if (NR == 1) print " seconds      CPU  longest files"; print }'
fi
[ -n "${RINGFS_TALLY:-}" ] && echo "$passed $failed" >>"$RINGFS_TALLY"
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
