#!/bin/bash
# Starts one server and the guest, and ends with the status of COMMAND in the guest. The server is
# outside of the guest, because emulation is slow and only the mounts depend on the kernel.
# usage: host.sh FOLDER COMMAND...      as the first process of new network and PID namespaces
set -eu
work=$1
shift
HOST=10.79.0.1
GUEST=10.79.0.2
# Only ends a guest that hangs.
MINUTES_MAX=60
trap 'exit 130' HUP INT TERM

ip link set lo up
ip tuntap add guest mode tap
ip address add "$HOST/24" dev guest
ip link set guest up

# Only the guest reaches this network, and TLS is slow to emulate.
./ringfs server --insecure --id s1 --listen "$HOST:7400" --peers "s1=$HOST:7400" --replicas 1 \
  --data "$work/s1" >"$work/server.log" 2>&1 &
until grep -qs '^ready' "$work/server.log"; do
  kill -0 $! 2>/dev/null || { cat "$work/server.log"; exit 1; }
  sleep 0.2
done

export RINGFS_SERVERS=$HOST:7400
{ export -p; echo "cd ${PWD@Q} && ${*@Q}"; } >"$work/command"
bash test/kernel/disk.sh "$work"

# With random addresses, QEMU would translate the libraries anew for each process.
cheap='norandmaps mitigations=off init_on_alloc=0 cryptomgr.notests'
# QEMU takes the first accelerator that starts. The old processor lacks AVX, which is slow to emulate.
accelerators=(-accel tcg)
if [ -w /dev/kvm ] && grep -qwE 'vmx|svm' /proc/cpuinfo; then accelerators=(-accel kvm -accel tcg); fi
timeout --foreground "${MINUTES_MAX}m" qemu-system-x86_64 "${accelerators[@]}" -cpu Nehalem -smp "$CPUS" -m 3G \
  -nodefaults -display none -no-reboot -serial stdio -serial "file:$work/status" \
  -nic tap,ifname=guest,script=no,downscript=no,model=virtio-net-pci \
  -drive "file=$work/disk,format=raw,if=virtio,cache=unsafe" \
  -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap \
  -kernel "$work/vmlinuz" -initrd "$work/initrd" \
  -append "console=ttyS0 quiet panic=-1 $cheap tsc=reliable no_timer_check address=$GUEST/24 work=\"$work\"" </dev/null |
  sed -uE '/^\[.*(sysrq: Power Off|reboot: Power down)/d'

[ ! -s "$work/status" ] || exit "$(cat "$work/status")"
tail -n 20 "$work/server.log"
echo "FAILED: the guest has crashed, or has not ended within $MINUTES_MAX minutes"
echo '0 passed, 1 failed'
exit 1
