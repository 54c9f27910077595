/**
 * Makes two tun devices, and passes each packet to the other one after a delay. Many kernels of
 * virtual machines lack netem. Prints a line when the devices exist.
 *
 *     relay.js DEVICE DEVICE DELAY_MS
 *
 * Timers of Node.js count whole milliseconds, so the loop blocks in ppoll(2) instead.
 */
import { constants, openSync, writeSync } from 'node:fs';
import { setPriority } from 'node:os';
import koffi from 'koffi';

// From linux/if_tun.h, linux/prctl.h and poll.h.
const [TUNSETIFF, TUNSETOFFLOAD] = [0x400454ca, 0x400454d0];
const [IFF_TUN, IFF_NO_PI, IFF_VNET_HDR] = [0x1, 0x1000, 0x4000];
const [TUN_F_CSUM, TUN_F_TSO4] = [0x1, 0x2];
const PR_SET_TIMERSLACK = 29;
const POLLIN = 1;

/** The largest IP packet, and its virtio header. */
const PACKET_BYTES_MAX = 65_535 + 10;
/** In each direction. That is up to 512 MiB, more than TCP keeps in flight. */
const PACKETS_MAX = 8192;
/** Reads from one device in a row, so that a stream does not hold up packets that are due. */
const BATCH_PACKETS_MAX = 16;
const IDLE_WAIT_MS = 900;

const libc = koffi.load(null);
const ioctlWithBytes = libc.func('int ioctl(int, unsigned long, void *)');
const ioctlWithNumber = libc.func('int ioctl(int, unsigned long, unsigned long)');
const prctl = libc.func('int prctl(int, unsigned long)');
const ppoll = libc.func('int ppoll(void *, unsigned long, void *, void *)');
// node:fs would make an exception of each EAGAIN.
const read = libc.func('long read(int, void *, size_t)');
const write = libc.func('long write(int, void *, size_t)');

interface Packet {
  readonly buffer: Buffer;
  bytes: number;
  dueMs: number;
}

interface Direction {
  readonly from: number;
  readonly to: number;
  readonly queue: Packet[];
}

/** With these offloads, TCP hands over 64 KiB at once and skips checksums, as with a real card. */
function openDevice(name: string): number {
  const fd = openSync('/dev/net/tun', constants.O_RDWR | constants.O_NONBLOCK);
  const ifreq = Buffer.alloc(40);
  ifreq.write(name, 0, 15);
  ifreq.writeUInt16LE(IFF_TUN | IFF_NO_PI | IFF_VNET_HDR, 16);
  if (
    ioctlWithBytes(fd, TUNSETIFF, ifreq) < 0 ||
    ioctlWithNumber(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) < 0
  ) {
    throw new Error(`cannot make the device ${name}: errno ${koffi.errno()}`);
  }
  return fd;
}

const [first, second] = process.argv.slice(2, 4).map(openDevice) as [number, number];
const delayMs = Number(process.argv[4]);
const directions: readonly Direction[] = [
  { from: first, to: second, queue: [] },
  { from: second, to: first, queue: [] },
];
const unused: Packet[] = [];

function receive({ from, queue }: Direction): void {
  for (let i = 0; i < BATCH_PACKETS_MAX && queue.length < PACKETS_MAX; i++) {
    const packet = unused.pop() ?? { buffer: Buffer.allocUnsafe(PACKET_BYTES_MAX), bytes: 0, dueMs: 0 };
    packet.bytes = Number(read(from, packet.buffer, PACKET_BYTES_MAX));
    if (packet.bytes <= 0) {
      unused.push(packet);
      return;
    }
    packet.dueMs = performance.now() + delayMs;
    queue.push(packet);
  }
}

/** A device that is still down refuses the packet, which is then lost as on a real link. */
function deliver({ to, queue }: Direction): void {
  const nowMs = performance.now();
  while (queue.length > 0 && queue[0]!.dueMs <= nowMs) {
    const packet = queue.shift()!;
    write(to, packet.buffer, packet.bytes);
    unused.push(packet);
  }
}

/** Each `struct pollfd` is two words: the descriptor, then the wanted and the returned events. */
const polled = new Int32Array([first, 0, second, 0]);
const timespec = new BigInt64Array(2);

function waitForWork(): void {
  const nowMs = performance.now();
  let waitMs = IDLE_WAIT_MS;
  directions.forEach(({ queue }, at) => {
    polled[2 * at + 1] = queue.length < PACKETS_MAX ? POLLIN : 0;
    if (queue.length > 0) waitMs = Math.min(waitMs, Math.max(0, queue[0]!.dueMs - nowMs));
  });
  timespec[1] = BigInt(Math.ceil(waitMs * 1e6));
  ppoll(polled, 2, timespec, null);
}

// A real link does not wait for a core, and the kernel would let each timer slip by 50 µs.
setPriority(-20);
prctl(PR_SET_TIMERSLACK, 1);
writeSync(1, 'ready\n');
for (;;) {
  waitForWork();
  directions.forEach((direction, at) => {
    if ((polled[2 * at + 1]! >> 16) & POLLIN) receive(direction);
    deliver(direction);
  });
}
