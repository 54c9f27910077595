/**
 * Measures what programs feel when one of three servers turns slow or hangs. Needs root, iproute2
 * with tbf, and loop devices.
 *
 *     node dist/test/bench/slow-server.js [--faults link,disk,process] [--work read,write,small]
 *                                         [--mbit 8] [--seconds 4] [--leader] [--logs DIR]
 *
 * Each row has a new cluster. The work runs on the sound cluster, and goes on while the fault
 * begins at a follower. The row has the longest wait since then, and the speed after five seconds
 * as a part of the speed before. The fault `none` shows the noise.
 */
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { type FileHandle, open, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { defined } from '../../src/base/assert.ts';
import { KIB, MIB } from '../../src/base/limits.ts';
import { CLUSTER_DEFAULT, type Machine, machinesOf } from '../rig/cluster.ts';
import { sh, until } from '../rig/commands.ts';
import { NetnsBackend } from '../rig/netns-backend.ts';
import { Rig } from '../rig/rig.ts';
import { rounded } from './bench-servers.ts';
import { exitWithUsage, printRow } from './systems.ts';

const SPEC = { ...CLUSTER_DEFAULT, mounts: 1 };
const WARM_UP_MS = 3_000;
const SETTLING_MS = 5_000;
/** Larger than the cache of a mount. */
const READ_FILE_MIB = 384;
const LARGE_FILE_MIB = 16;
const SMALL_FILE_BYTES = 300 * KIB;

/** Each server has a loop device of its own, so that one disk can be frozen. */
class LoopBackend extends NetnsBackend {
  readonly #disks: string[] = [];

  override async connect(machines: readonly Machine[]): Promise<void> {
    for (const machine of machines.filter(({ kind }) => kind !== 'mount')) {
      const [image, folder] = [path.join(this.root, `${machine.name}.img`), this.inside(machine, 'data')];
      await sh('mkfs.ext4', '-q', '-E', 'lazy_itable_init=1,lazy_journal_init=1', image, '16G');
      await sh('mount', '-o', 'loop,noinit_itable', image, folder);
      this.#disks.push(folder);
    }
    await super.connect(machines);
  }

  async freeze(machine: Machine): Promise<void> {
    await sh(
      'fsfreeze',
      '-f',
      defined(
        this.#disks.find((disk) => disk === this.inside(machine, 'data')),
        'its disk',
      ),
    );
  }

  /** Limits the link in both directions. What the machine receives passes an ifb device. */
  async throttle(machine: Machine, mbit: number): Promise<void> {
    const limit = `root tbf rate ${mbit}mbit burst ${32 + mbit}k latency 100ms`;
    for (const command of [
      'ip link add ifb0 up type ifb',
      'tc qdisc add dev eth0 ingress',
      'tc filter add dev eth0 parent ffff: protocol ip u32 match u32 0 0 action mirred egress redirect dev ifb0',
      `tc qdisc add dev ifb0 ${limit}`,
      `tc qdisc add dev eth0 ${limit}`,
    ]) {
      await this.inNetwork(machine, ...command.split(' '));
    }
  }

  override async close(): Promise<void> {
    for (const disk of this.#disks) await sh('fsfreeze', '-u', disk).catch(() => undefined);
    await super.close();
    for (const disk of this.#disks.splice(0)) await sh('umount', '-l', disk);
  }
}

type Fault = (rig: Rig, backend: LoopBackend, server: Machine) => Promise<void>;

const FAULTS: Readonly<Record<string, Fault>> = {
  none: () => Promise.resolve(),
  link: (_, backend, server) => backend.throttle(server, mbit),
  disk: (_, backend, server) => backend.freeze(server),
  process: (rig, _, server) => rig.signal(server.name, 'SIGSTOP'),
};

/** Prepares a directory. Each call of the result is one operation, and resolves with its bytes. */
type Work = (directory: string) => Promise<() => Promise<number>>;

/** Writes and syncs files whose blocks all differ. */
function writer(directory: string, bytes: number): () => Promise<number> {
  const content = randomBytes(bytes);
  let files = 0;
  return async () => {
    for (let at = 0; at < bytes; at += MIB) content.writeUInt32LE(files, at);
    await writeFile(path.join(directory, `${files++}`), content, { flush: true });
    return bytes;
  };
}

const openFiles: FileHandle[] = [];

const WORK: Readonly<Record<string, Work>> = {
  read: async (directory) => {
    await writer(directory, READ_FILE_MIB * MIB)();
    const file = await open(path.join(directory, '0'), constants.O_RDONLY | constants.O_DIRECT);
    openFiles.push(file);
    const buffer = Buffer.alloc(MIB);
    let reads = 0;
    return async () => (await file.read(buffer, 0, MIB, (reads++ % READ_FILE_MIB) * MIB)).bytesRead;
  },
  write: async (directory) => writer(directory, LARGE_FILE_MIB * MIB),
  small: async (directory) => writer(directory, SMALL_FILE_BYTES),
};

interface Phase {
  readonly mibPerSecond: number;
  readonly longestMs: number;
}

async function phase(operation: () => Promise<number>, ms: number): Promise<Phase> {
  const beganMs = performance.now();
  let [bytes, longestMs, nowMs] = [0, 0, beganMs];
  while (nowMs - beganMs < ms) {
    bytes += await operation();
    longestMs = Math.max(longestMs, performance.now() - nowMs);
    nowMs = performance.now();
  }
  return { mibPerSecond: bytes / MIB / ((nowMs - beganMs) / 1_000), longestMs };
}

const { values } = parseArgs({
  options: {
    faults: { type: 'string', default: 'link,disk,process' },
    work: { type: 'string', default: 'read,write,small' },
    mbit: { type: 'string', default: '8' },
    seconds: { type: 'string', default: '4' },
    leader: { type: 'boolean', default: false },
    logs: { type: 'string' },
  },
});
const mbit = Number(values.mbit);
const phaseMs = Number(values.seconds) * 1_000;
const [faults, works] = [values.faults.split(','), values.work.split(',')];
if (
  !(phaseMs > 0 && mbit > 0) ||
  faults.some((name) => !(name in FAULTS)) ||
  works.some((name) => !(name in WORK))
) {
  exitWithUsage('slow-server.js [--faults none,link,disk,process] [--work read,write,small] [--seconds 4]');
}

let current: Rig | undefined;

async function measure(fault: string, work: string): Promise<void> {
  let backend!: LoopBackend;
  const makeBackend = (root: string): LoopBackend => {
    // A mount on another machine cannot read the files of the servers.
    process.env['RINGFS_DISABLE'] = 'local-reads';
    backend = new LoopBackend(root);
    return backend;
  };
  const rig = await Rig.open(makeBackend, SPEC, (made) => {
    current = made;
  });
  try {
    await until('the ring is whole', 60_000, async () =>
      (await rig.status()).servers.every(({ ring }) => ring?.members === SPEC.metas),
    );
    const { leader } = await rig.status();
    const machines = machinesOf(SPEC);
    const server = machines.find(({ name }) => (name === leader) === values.leader)!;
    const operation = await WORK[work]!(backend.directory(machines.at(-1)!));
    await phase(operation, WARM_UP_MS);
    const before = await phase(operation, phaseMs);
    const [settling] = await Promise.all([
      phase(operation, SETTLING_MS),
      FAULTS[fault]!(rig, backend, server),
    ]);
    const after = await phase(operation, phaseMs);
    const figures = [
      rounded(before.mibPerSecond, 1),
      rounded(after.mibPerSecond, 1),
      rounded(after.mibPerSecond / before.mibPerSecond),
      rounded(Math.max(settling.longestMs, after.longestMs) / 1_000, 1),
    ];
    printRow([fault, work, ...figures.map(String)]);
    if (values.logs !== undefined) await rig.saveLogs(path.join(values.logs, `${fault}-${work}`));
  } finally {
    await Promise.allSettled(openFiles.splice(0).map((file) => file.close()));
    await rig.close();
  }
}

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => void Promise.resolve(current?.close()).finally(() => process.exit(130)));
}
printRow(['fault', 'work', 'MiB/s before', 'MiB/s after', 'ratio', 'longest wait, s']);
printRow(Array.from({ length: 6 }, () => '---'));
for (const fault of faults) for (const work of works) await measure(fault, work);
process.exit();
