#!/bin/sh
# Stands in for systemctl, systemd-notify and journalctl in a SetupMachine. It runs the commands of
# real units, as their user. test/systemd has the same units under a real systemd.
set -u
state=/run/systemd/system
case ${0##*/} in
  systemd-notify) echo "${2#--status=}" >"$state/$RINGFS_UNIT.status" && exit ;;
  journalctl) for word; do :; done; tail -n 6 "$state/${word#--unit=}.log"; exit ;;
esac
verb=$1
for unit; do :; done
at=$state/$unit
wanted=/etc/systemd/system/test.wants/$unit
instance=$(echo "$unit" | sed -n 's/.*@\(.*\)\.service/\1/p')
template=$(echo "$unit" | sed 's/@.*\./@./')
setting() { sed -n "s/^$1=//p" "$state/loaded/$template" | sed "s/%i/$instance/; s/%n/$unit/"; }
runs() { [ -f "$at.pid" ] && kill -0 "$(cat "$at.pid")" 2>/dev/null; }
run() {
  user=$(setting User)
  file=$(setting EnvironmentFile)
  exec env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin $(setting Environment) \
    setsid ${user:+setpriv --reuid=$user --regid=$user --init-groups} \
    sh -c "cd /; set -af; ${file:+. $file;} exec $(setting "$1" | sed 's/\${[A-Z]*}/"&"/g')" >>"$at.log" 2>&1 </dev/null
}
start() {
  [ -f "$state/loaded/$template" ] || { echo "Unit $unit not found." >&2 && exit 1; }
  runs && return
  rm -f "$at.status"
  run ExecStart &
  echo $! >"$at.pid"
  [ "$(setting Type)" = notify ] || return 0
  until [ -s "$at.status" ]; do
    runs || exit 1
    sleep 0.05
  done
}
stop() {
  runs || return 0
  echo "1 $unit stop running" >"$state/jobs"
  [ -z "$(setting ExecStop)" ] || (run ExecStop)
  kill "$(cat "$at.pid")" 2>/dev/null
  while runs; do sleep 0.05; done
  rm "$state/jobs"
}
case $verb in
  daemon-reload) mkdir -p $state/loaded && cp /etc/systemd/system/ringfs-*.service $state/loaded ;;
  enable) mkdir -p "${wanted%/*}" && touch "$wanted" && start ;;
  disable) rm -f "$wanted" && stop ;;
  start | stop) $verb ;;
  restart) stop && start ;;
  is-enabled) [ -f "$wanted" ] && echo enabled ;;
  is-active) if grep -qsF " $unit " $state/jobs; then echo deactivating; else runs && echo active; fi ;;
  is-system-running) echo running ;;
  list-jobs) cat $state/jobs ;;
  show) case $* in *StatusText*) cat "$at.status" ;; esac ;;
  *) echo "no such verb: $verb" >&2 && exit 1 ;;
esac
