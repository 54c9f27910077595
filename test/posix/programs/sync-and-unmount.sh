#!/bin/sh
# Closed files survive a power failure after each kind of sync and unmount, on a mount with the
# default mode. The kill of a mount without an intent log stands for that failure.
# usage: sync-and-unmount.sh 'RINGFS mount SERVERS' DIRECTORY WITNESS WAY...
#   DIRECTORY  is made, and mounted once for each way
#   WITNESS    is another mount of the whole tree
#   WAY        a command that gets DIRECTORY, such as 'sync -f'; `sync` gets no argument
set -eu
mount=$1 at=$2 witness=$3
shift 3
mkdir -p "$at"
pid=''
clean_up() {
  [ -z "$pid" ] || { kill -9 "$pid" && wait "$pid"; } 2>/dev/null || true
  umount -i -l -c "$at" 2>/dev/null || fusermount3 -uz "$at" 2>/dev/null || true
  pid=''
}
trap clean_up EXIT

for way; do
  rm -f "$at.ready"
  mkfifo "$at.ready"
  $mount "$at" --foreground -o nosharecache,nointentlog >"$at.ready" 2>"$at.log" &
  pid=$!
  grep -m1 '^ready' "$at.ready" || { cat "$at.log"; exit 1; }
  name=$(basename "$(mktemp -d -p "$at")")
  for n in $(seq 40); do printf "%0$((n % 4 * 20000))d\n" "$n" >"$at/$name/$n"; done
  if [ "$way" = sync ]; then sync; else $way "$at"; fi
  clean_up
  for n in $(seq 40); do
    [ "$(sed 's/^0*//' "$witness/$name/$n")" = "$n" ] || { echo "after $way, file $n is lost"; exit 1; }
  done
  rm -r "${witness:?}/$name"
done
