#!/bin/sh
# A part of test-install.sh: runs the commands that docs/start/installing.md gives for the Debian package.
# Overlays take all changes of the system. systemd does not run here, so a function starts the command
# of each unit as its user, without the unit's sandbox.
# usage: unshare --mount --net --pid --fork --mount-proc sh follow-installing.sh FOLDER
set -eu
[ $$ = 1 ] || { echo 'this script needs namespaces of its own' >&2 && exit 2; }
work=$1
mkdir "$work/layers"
mount -t tmpfs layers "$work/layers"
for top in etc usr var; do
  mkdir "$work/layers/$top" "$work/layers/$top.work"
  mount -t overlay overlay -o "lowerdir=/$top,upperdir=$work/layers/$top,workdir=$work/layers/$top.work" "/$top"
done
for top in mnt run; do mount -t tmpfs -o mode=755 "$top" "/$top"; done
ip link set lo up
echo '127.0.0.1 localhost host1' >/etc/hosts

apt() { command apt-get -y -qq "$@"; }

# The changes that the page names for a cluster of one machine.
editor() {
  sed -i -E 's/,(s[23]=)?host[23]:7400//g' "$1"
  [ "${1##*/}" != server.yaml ] || echo 'replicas: 1' >>"$1"
}

# systemctl enable --now UNIT
systemctl() (
  name=${3#*@}
  unit=/lib/systemd/system/$(echo "$3" | sed 's/@.*/@/').service
  value() { sed -n "s/^$1=//p" "$unit" | sed "s/%i/$name/"; }
  command systemd-analyze verify --man=no "$3.service"
  [ -f "$(value ConditionPathExists)" ]
  user=$(value User)
  [ -z "$(value StateDirectory)" ] || install -d -m 700 -o "$user" -g "$user" "/var/lib/$(value StateDirectory)"
  [ -z "$(value EnvironmentFile)" ] || . "$(value EnvironmentFile)"
  start="setpriv --reuid ${user:-root} --regid ${user:-root} --init-groups --no-new-privs --reset-env $(value ExecStart)"
  cd /
  if [ "$(value Type)" = forking ]; then eval "$start" && return; fi
  eval "exec $start" >"$work/$name.log" 2>&1 &
  timeout 120 sh -c "until grep '^ready' '$work/$name.log'; do kill -0 $! || exit; sleep 1; done" ||
    { cat "$work/$name.log" && return 1; }
)

cd "$work/clone"
sed -n '/^## Debian package/,/^## npm/s/^    \([a-z]\)/\1/p' docs/start/installing.md | grep -v build-deb.sh >"$work/steps.sh"
set -x
. "$work/steps.sh"
echo stored >/mnt/ringfs/file
sync /mnt/ringfs/file
node -e 'fetch("http://127.0.0.1:8080/v1/files/file").then((r) => r.text()).then(console.log)' | grep stored
umount /mnt/ringfs
