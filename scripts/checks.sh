# Runs checks and counts them for the last line, "N passed, N failed". Read it with `.`.

RINGFS_TALLY=$(mktemp)
export RINGFS_TALLY
started=$(date +%s)

stage() { printf '== %s (%ss)\n' "$1" "$(($(date +%s) - started))"; }

# A check counts as one test.
check() {
  name=$1
  shift
  stage "$name"
  log=$(mktemp)
  if "$@" >"$log" 2>&1; then
    echo '1 0' >>"$RINGFS_TALLY"
  else
    echo '0 1' >>"$RINGFS_TALLY"
    cat "$log" >&2
    echo "FAILED: $name" >&2
  fi
  rm -f "$log"
}

# A suite prints as it runs, and counts its own tests in its last line.
suite() {
  stage "$1"
  shift
  log=$(mktemp)
  { env -u RINGFS_TALLY "$@"; echo $? >"$log.status"; } | tee "$log"
  counts=$(sed -n '$s/^\([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p' "$log")
  # A suite that was cut short has counted no failure.
  if [ "$(cat "$log.status")" != 0 ] && [ "${counts#* }" = 0 ]; then counts="${counts% *} 1"; fi
  echo "${counts:-0 1}" >>"$RINGFS_TALLY"
  rm -f "$log" "$log.status"
}

finish() {
  stage 'end'
  awk '{ p += $1; f += $2 } END { printf "%d passed, %d failed\n", p, f; exit f > 0 }' "$RINGFS_TALLY"
  status=$?
  rm -f "$RINGFS_TALLY"
  exit $status
}
