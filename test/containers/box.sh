#!/bin/bash
# A box is a Debian system in namespaces of its own. It has no link to another network, and no disk
# device. The settings of the kernel are read-only there, and its cgroups lie below the caller's.
# That keeps honest programs from changing the machine. A privileged pod can still do it.
# usage: box.sh NAME start SYSTEM [PATH:PATH_IN_BOX...]      SYSTEM and the paths are not changed
#        box.sh NAME run COMMAND...
#        box.sh NAME stop                                    keeps /var/tmp/ringfs-box-NAME/log
set -euo pipefail
name=${1:?name the box} action=${2:?start, run or stop}
shift 2
box=/var/tmp/ringfs-box-$name
confined=(setpriv --bounding-set -sys_time,-sys_module,-sys_rawio,-syslog,-wake_alarm,-audit_control,-audit_read
  env -i -C /root HOME=/root LC_ALL=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/kube/bin)

die() { echo "box $name: $*" >&2 && exit 1; }

await() {
  local end=$((SECONDS + 300))
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < end)) || die "waited in vain for: $*"
    sleep 0.2
  done
}

first_process() {
  local pid space
  read -r pid space 2>/dev/null <"$box/pid" && [ "$(readlink "/proc/$pid/ns/pid")" = "$space" ] && echo "$pid"
}

# Prints the folder and the mount point of a new cgroup in each hierarchy.
make_cgroups() {
  local controllers path top group file
  while IFS=: read -r _ controllers path; do
    if [ -n "$controllers" ]; then top=$(findmnt -fnt cgroup -O "$controllers" -o TARGET) || continue
    else top=$(findmnt -fnt cgroup2 -o TARGET) || continue; fi
    group=$top${path%/}/ringfs-box-$name
    mkdir -p "$group"
    for file in cpuset.cpus cpuset.mems; do
      [ ! -e "$group/$file" ] || [ ! -e "$group/../$file" ] || cat "$group/../$file" >"$group/$file"
    done
    # By default the whole box would weigh as much as one thread of a busy machine.
    [ ! -e "$group/cpu.shares" ] || echo 6144 >"$group/cpu.shares"
    echo "$group $top"
  done </proc/self/cgroup
}

join_cgroups() { while read -r group _; do echo "$BASHPID" >"$group/cgroup.procs"; done <"$box/cgroups"; }

# bind SOURCE TARGET [OPTIONS]
bind() {
  if [ -d "$1" ]; then mkdir -p "$2"; else install -D /dev/null "$2"; fi
  mount --bind ${3:+-o "$3"} "$1" "$2"
}

mount_kernel() {
  local group top setting copy
  mount -t proc proc proc
  mount --bind proc/sys/net proc/sys/net
  mount --rbind proc/sys proc/sys
  mount -o remount,bind,ro proc/sys
  mount -t sysfs -o ro sysfs sys
  for top in run dev sys/fs/cgroup; do mount -t tmpfs -o mode=755 tmpfs $top; done
  while read -r group top; do bind "$group" ".$top"; done <"$box/cgroups"
  cp -a /dev/{null,zero,full,random,urandom,tty,fuse} dev
  mkdir -m 1777 dev/pts dev/shm
  mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
  ln -s pts/ptmx /proc/self/fd dev
  ln -s null dev/kmsg
  # The kubelet would set these for the whole machine. It finds plain files with its values instead.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    copy=$(mktemp -p run)
    echo "${setting#*=}" >"$copy"
    mount --bind "$copy" "proc/sys/${setting%=*}"
  done
}

enter() {
  [ $$ = 1 ] || die 'this needs namespaces of its own'
  mount -t overlay box -o "lowerdir=$1,upperdir=$box/changes,workdir=$box/work" "$box/root"
  cd "$box/root"
  hostname box
  echo '127.0.0.1 localhost box' >etc/hosts
  : >etc/resolv.conf
  ip link set lo up
  mount_kernel
  bind "$box/log" var/log
  # An overlay cannot have its layers on another one.
  for each in containerd docker kubelet; do mkdir -p "$box/data/$each" && bind "$box/data/$each" var/lib/$each; done
  for each in "${@:2}"; do bind "${each%:*}" ".${each##*:}" ro; done
  mkdir .old
  pivot_root . .old
  PATH=/usr/sbin:/usr/bin:/sbin:/bin
  umount -l /.old
  mount --make-rshared /
  touch "/run/box-$name"
  exec "${confined[@]}" bash -c 'while :; do sleep 3600; done'
}

start() {
  ! first_process >/dev/null || die "it runs already; end it with: bash $0 $name stop"
  stop
  rm -rf --one-file-system "$box"
  mkdir -m 700 "$box"
  mkdir -m 755 "$box"/{root,changes,work,log}
  make_cgroups >"$box/cgroups"
  (
    join_cgroups
    exec setsid unshare --mount --net --pid --ipc --uts --cgroup --kill-child bash "$0" "$name" enter "$@"
  ) </dev/null >"$box/log/box.log" 2>&1 &
  local outer=$! pid
  until pid=$(pgrep -P $outer) && [ -e "/proc/$pid/root/run/box-$name" ]; do
    [ -e "/proc/$outer" ] || die "$(cat "$box/log/box.log")"
    sleep 0.1
  done
  echo "$pid $(readlink "/proc/$pid/ns/pid")" >"$box/pid"
}

run() {
  pid=$(first_process) || die 'it does not run'
  join_cgroups
  PATH=/usr/sbin:/usr/bin:/sbin:/bin exec nsenter -t "$pid" -m -n -p -i -u -C "${confined[@]}" "$@"
}

# The end of process 1 ends all others, and with them the mounts and the network.
stop() {
  local pid group
  if pid=$(first_process); then kill -KILL "$pid"; fi
  [ -e "$box/cgroups" ] || return 0
  while read -r group _; do [ ! -d "$group" ] || await find "$group" -depth -type d -delete; done <"$box/cgroups"
  rm -rf --one-file-system "$box"/{pid,cgroups,changes,work,data}
}

case $action in start | enter | run | stop) "$action" "$@" ;; *) die "unknown action: $action" ;; esac
