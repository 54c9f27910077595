#!/bin/sh
# Snapshots of PostgreSQL and SQLite under load. Each is restored after a garbage collection. Both databases recover from it, their
# books balance, and they have what was acknowledged before the snapshot.  Usage: snapshots.sh; see cluster.sh for the environment.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/cluster.sh"

SNAPSHOTS=${SNAPSHOTS:-100}

[ "$(id -u)" -eq 0 ] && [ -z "${RINGFS_TARGET:-}" ] || { echo 'this needs root, and a cluster' && exit 2; }
bin=$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1)
[ -n "$bin" ] || { echo 'run postgresql.sh first, which installs PostgreSQL' && exit 2; }
need sqlite3:sqlite3 runuser:util-linux

cluster_up
socket=$scratch/socket
export PGHOST="$socket" PGPORT=$((base_port + 3)) PGDATABASE=postgres
as() { (cd / && runuser -u postgres -- "$@"); }
ring() { "$ringfs" "$@" --data "$data"; }
sql() { as "$bin/psql" -XAtq -v ON_ERROR_STOP=1 -c "$1"; }
pg_start() { pgdata=$1 && as "$bin/pg_ctl" -D "$1" -l "$socket/log" -w -t 300 -o "-k $socket -c listen_addresses='' $2" start; }
pg_stop() { as "$bin/pg_ctl" -D "$pgdata" -w -m immediate stop; }
cleanup() { rm -f "$scratch/running" && [ -e "$socket/.s.PGSQL.$PGPORT.lock" ] && pg_stop >/dev/null 2>&1; }

live=$mount/live
mkdir -p "$socket" "$live/pg"
chown postgres "$socket" "$live/pg"
check 'initdb' as "$bin/initdb" -D "$live/pg" --data-checksums -A trust || finish
check 'start' pg_start "$live/pg" '-c checkpoint_timeout=30s' || finish
check 'pgbench -i' as "$bin/pgbench" -i -q || finish
check 'amcheck' sql 'CREATE EXTENSION amcheck; CHECKPOINT'
for mode in wal delete; do
  check "SQLite with $mode" sqlite3 "$live/$mode.db" "pragma journal_mode=$mode; create table a(x); create table b(x)"
done

: >"$scratch/running"
as "$bin/pgbench" -n -c 2 -T 86400 >/dev/null 2>&1 &
for mode in wal delete; do
  echo 0 >"$scratch/$mode.acknowledged"
  transaction='begin; insert into a values(randomblob(3000)); insert into b values(1); commit; select max(rowid) from b;'
  while [ -e "$scratch/running" ]; do echo "$transaction" && sleep 0.02; done |
    stdbuf -oL sqlite3 -bail "$live/$mode.db" >>"$scratch/$mode.acknowledged" &
done
for n in $(seq "$SNAPSHOTS"); do
  echo "$(sql 'SELECT count(*) FROM pgbench_history') $(tail -qn 1 "$scratch/wal.acknowledged" "$scratch/delete.acknowledged" | xargs)" \
    >"$scratch/before.$n"
  ring snapshot create /live "s$n" --strict >/dev/null || fail "snapshot $n"
done
say "transactions of PostgreSQL and of both SQLite databases before the last snapshot: $(cat "$scratch/before.$SNAPSHOTS")"
cleanup
wait
check 'remove the databases' rm -r "$live"
check 'gc' ring gc --history 0 --now

recovers() {
  read -r pg wal delete <"$scratch/before.$1"
  copy=$mount/copy$1
  ring snapshot restore "s$1" --to "/copy$1" || return 1
  for pair in "wal $wal" "delete $delete"; do
    query="pragma integrity_check; select count(*) = (select count(*) from a) and count(*) >= ${pair#* } from b"
    [ "$(sqlite3 "$copy/${pair% *}.db" "$query" | xargs)" = 'ok 1' ] || return 1
  done
  rm -f "$copy/pg/postmaster.pid"
  pg_start "$copy/pg" '-c fsync=off' || return 1
  whole=$(sql "SELECT count(*) >= $pg AND coalesce(sum(delta), 0) = ALL (VALUES ((SELECT sum(abalance) FROM pgbench_accounts)),
    ((SELECT sum(tbalance) FROM pgbench_tellers)), ((SELECT sum(bbalance) FROM pgbench_branches))) FROM pgbench_history")
  as "$bin/pg_amcheck" --heapallindexed -t 'public.*'
  checked=$?
  pg_stop && [ "$whole" = t ] && [ "$checked" -eq 0 ]
}
for n in $(seq "$SNAPSHOTS"); do check "both recover from snapshot $n" recovers "$n"; done
finish
