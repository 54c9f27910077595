#!/bin/busybox sh
# The first process of the guest. Its root is that of the host, read-only, below an overlay on the
# guest's own disk. The kernel's command line sets $address, and $work, a folder of the host.
set -e
/bin/busybox --install -s /bin
export PATH=/bin
mkdir -p /dev /host /disk /new
mount -t devtmpfs none /dev
# A module for instructions that the processor lacks is refused.
for module in /modules/*; do insmod "$module" || true; done

mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 host /host
mount -t ext4 /dev/vda /disk
mount -t overlay -o lowerdir=/host,upperdir=/disk/upper,workdir=/disk/work none /new
mkdir -p /new/ringfs-scratch /dev/shm
mount --bind /disk/scratch /new/ringfs-scratch
mount -t devtmpfs none /new/dev
mount -t proc none /new/proc
mount -t sysfs none /new/sys
mount -t fusectl none /new/sys/fs/fuse/connections
mount -t tmpfs -o mode=755 none /new/run
mount -t tmpfs none /new/dev/shm
ln -s /proc/self/fd /dev/fd

ip link set lo up
ip address add "$address" dev eth0
ip link set eth0 up

# The second serial port takes the status. The key "o" turns the power off.
stty -onlcr
export TMPDIR=/ringfs-scratch
PATH=/usr/bin:/bin exec switch_root /new /bin/sh -c \
  'bash "$0"; printf %s $? >/dev/ttyS1; echo o >/proc/sysrq-trigger; sleep 60' "$work/command"
