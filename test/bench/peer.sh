#!/bin/bash
# Mounts another file system twice, for the benchmarks: three storage servers, two copies.
#
#   bash test/bench/peer.sh moosefs|moosefs-sync|seaweedfs|cephfs FOLDER
#   bash test/bench/peer.sh stop FOLDER
#
# FOLDER must be new. The mounts are FOLDER/a and FOLDER/b. It needs root and iproute2. All traffic
# stays in a network namespace of its own. Each function names its programs.
set -eu

# MooseFS and Ceph refuse loopback addresses.
NET=10.99.0

inside() { nsenter "--net=/run/netns/$namespace" "$@"; }

wait_for() {
  for _ in $(seq 120); do
    "$@" 2>/dev/null && return
    sleep 0.5
  done
  echo "peer.sh: waited in vain for: $*" >&2
  exit 1
}

# Debian: moosefs-master moosefs-chunkserver moosefs-client. With 0, fsync waits for no disk.
moosefs() {
  local sync=$1 common=$'WORKING_USER = root\nWORKING_GROUP = root'
  mkdir master
  printf 'MFSM NEW' >master/metadata.mfs
  printf '* / rw,alldirs,maproot=0\n* . rw\n' >exports.cfg
  cat >master.cfg <<END
$common
DATA_PATH = $PWD/master
EXPORTS_FILENAME = $PWD/exports.cfg
CHANGELOG_SAVE_MODE = $((2 * sync))
END
  inside mfsmaster -c "$PWD/master.cfg" start
  for i in 2 3 4; do
    mkdir "server$i" "disk$i"
    echo "$PWD/disk$i" >"disks$i.cfg"
    cat >"server$i.cfg" <<END
$common
DATA_PATH = $PWD/server$i
HDD_CONF_FILENAME = $PWD/disks$i.cfg
HDD_FSYNC_BEFORE_CLOSE = $sync
MASTER_HOST = $NET.1
BIND_HOST = $NET.$i
CSSERV_LISTEN_HOST = $NET.$i
END
    inside mfschunkserver -c "$PWD/server$i.cfg" start
  done
  for mount in a b; do inside mfsmount "$PWD/$mount" -H $NET.1; done
  inside mfssetgoal -r 2 a
}

# The program `weed` on the PATH.
seaweedfs() {
  weed_run() { inside setsid -f weed "$@" >>weed.log 2>&1; }
  mkdir master filer
  weed_run master -ip=127.0.0.1 -mdir=master -peers=none -defaultReplication=001 -volumeSizeLimitMB=2048
  for i in 1 2 3; do
    mkdir "volume$i"
    weed_run volume -ip=127.0.0.1 "-port=808$i" "-dir=volume$i" -max=30 -master=127.0.0.1:9333
  done
  weed_run filer -ip=127.0.0.1 -master=127.0.0.1:9333 -defaultStoreDir=filer -defaultReplicaPlacement=001
  wait_for inside bash -c ': </dev/tcp/127.0.0.1/18888'
  for mount in a b; do
    mkdir "cache-$mount"
    weed_run mount -filer=127.0.0.1:8888 "-dir=$PWD/$mount" "-cacheDir=cache-$mount" -replication=001
    wait_for mountpoint -q $mount
  done
}

# Debian: ceph-mon ceph-osd ceph-mds ceph-fuse.
cephfs() {
  local id
  id=$(cat /proc/sys/kernel/random/uuid)
  mkdir run mon mds
  export CEPH_CONF=$PWD/ceph.conf
  cat >ceph.conf <<END
[global]
fsid = $id
mon host = v2:$NET.1:3300
public addr = $NET.1
auth cluster required = none
auth service required = none
auth client required = none
osd pool default size = 2
osd pool default pg autoscale mode = off
osd crush chooseleaf type = 0
osd memory target = 1073741824
bluestore block size = 8589934592
bluestore block create = true
mon data avail crit = 1
run dir = $PWD/run
crash dir = $PWD/run
admin socket = $PWD/run/\$name.\$pid.asok
log file = $PWD/run/\$name.log
mon cluster log file = $PWD/run/cluster.log
mon data = $PWD/mon
mds data = $PWD/mds
osd data = $PWD/osd\$id
END
  monmaptool --create --addv a "[v2:$NET.1:3300]" --fsid "$id" monmap
  inside ceph-mon --mkfs -i a --monmap monmap
  inside ceph-mon -i a
  for i in 0 1 2; do
    mkdir "osd$i"
    id=$(cat /proc/sys/kernel/random/uuid)
    inside ceph osd new "$id"
    inside ceph-osd -i $i --mkfs --osd-uuid "$id" --no-mon-config
    inside ceph-osd -i $i
  done
  inside ceph osd pool create data 32
  inside ceph osd pool create meta 8
  inside ceph fs new fs meta data
  inside ceph-mds -i a
  wait_for inside sh -c 'ceph mds stat | grep -q active'
  for mount in a b; do inside ceph-fuse "$PWD/$mount"; done
}

start() {
  mkdir "$folder"
  cd "$folder"
  mkdir a b
  ip netns add "$namespace"
  inside ip link add one type veth peer name two
  for i in 1 2 3 4; do inside ip address add "$NET.$i/24" dev one; done
  for link in lo one two; do inside ip link set $link up; done
  "$@" >&2
  # The first durable write waits until the storage servers have joined.
  wait_for dd if=/dev/zero of=a/ready bs=1M count=1 conv=fsync status=none
  rm b/ready
  echo "$folder/a,$folder/b"
}

stop() {
  for mount in a b; do umount --lazy --no-canonicalize "$folder/$mount" || true; done
  ip netns pids "$namespace" | xargs -r kill -KILL
  ip netns delete "$namespace"
}

usage() {
  sed -n '4,5s/^# */usage: /p' "$0" >&2
  exit 2
}

[ $# = 2 ] || usage
folder=$(realpath -m "$2")
namespace=ringfs-peer-$(printf %s "$folder" | cksum | cut -d' ' -f1)
case $1 in
  moosefs) start moosefs 0 ;;
  moosefs-sync) start moosefs 1 ;;
  seaweedfs | cephfs) start "$1" ;;
  stop) stop ;;
  *) usage ;;
esac
