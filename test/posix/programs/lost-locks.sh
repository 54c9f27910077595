#!/bin/sh
# SQLite on a mount that sleeps until its locks end. Each journal mode has one database for each call of a transaction, whose
# writer stands before that call. A successor on another mount takes over, and the old writer goes on afterwards.
# Each database must be whole, and have all acknowledged transactions.
# Usage: lost-locks.sh; see cluster.sh for the environment. It needs a cluster, so it ignores RINGFS_TARGET.
# shellcheck source-path=SCRIPTDIR
unset RINGFS_TARGET
. "$(dirname "$0")/cluster.sh"

second=$scratch/second
databases=
sleeper=
writers=

cleanup() {
  [ -z "$sleeper" ] || kill -CONT "$sleeper"
  pkill -9 -P $$ -x sqlite3
  exec 4>&-
  wait
  ! mountpoint -q "$second" || "$ringfs" umount "$second"
}

need sqlite3:sqlite3 gcc:gcc
gcc -shared -fPIC -o "$scratch/stop.so" "$root/test/posix/programs/stop-at-call.c" || exit 2
cluster_up
mkdir "$second"
"$ringfs" mount --data "$data" "$second" -o nosharecache || exit 2

# transaction MODE WRITER
transaction() {
  echo "PRAGMA journal_mode=$1; BEGIN IMMEDIATE; INSERT INTO log VALUES ('$2'); UPDATE total SET n = n + 1; COMMIT;
    SELECT 'acknowledged';"
}
acknowledged() { grep -c acknowledged "$scratch/$1"; }
has_taken_over() { [ "$(acknowledged "$1.new")" = 2 ]; }
has_state() { grep -qs "^State:.[$2]" "/proc/$1/status"; }

# start_writer MODE CALL: fails if the transaction has fewer calls.
start_writer() {
  mkdir "$mount/$1-$2"
  sqlite3 "$mount/$1-$2/db" "PRAGMA journal_mode=$1;
    BEGIN; CREATE TABLE log (writer); CREATE TABLE total (n); INSERT INTO total VALUES (0); COMMIT" >/dev/null
  LD_PRELOAD=$scratch/stop.so STOP_AT=$2 sqlite3 -bail -cmd '.timeout 90000' "$mount/$1-$2/db" "$(transaction "$1" old)" \
    >"$scratch/$1-$2.old" 2>&1 &
  while has_state $! RSD; do sleep 0.02; done
  has_state $! T && writers="$writers $!"
}

# successor NAME: keeps its connection open while the old writer goes on, and writes once more afterwards.
successor() {
  exec 4>&-
  sql=$(transaction "${1%-*}" new)
  { echo "$sql" "$sql" && flock -s "$scratch/gate" echo "$sql"; } | sqlite3 -cmd '.timeout 90000' "$second/$1/db"
}

# A transaction that has failed may be there too.
is_right() {
  found=$(sqlite3 "$second/$1/db" "PRAGMA integrity_check;
    SELECT count(*) = (SELECT n FROM total), sum(writer = 'new'), sum(writer = 'old') >= $(acknowledged "$1.old") FROM log")
  echo "$found" | cat - "$scratch/$1.old" "$scratch/$1.new"
  [ "$found" = "$(printf 'ok\n1|3|1')" ]
}

for mode in delete truncate persist wal; do
  call=0
  while start_writer "$mode" $((call += 1)); do databases="$databases $mode-$call"; done
  check "$mode: writers stand before $((call - 1)) calls" test "$call" -gt 10
done

# The process group has the keeper and the worker.
sleeper=-$(pid_of mount)
kill -STOP "$sleeper"
exec 4>"$scratch/gate"
flock 4
for name in $databases; do successor "$name" >"$scratch/$name.new" 2>&1 & done
for name in $databases; do wait_for 120 "$name: the successor has taken over" has_taken_over "$name" || finish; done

# shellcheck disable=SC2086 # a list
kill -CONT "$sleeper" $writers && wait $writers
flock -u 4
wait
for name in $databases; do check "$name" is_right "$name"; done
finish
