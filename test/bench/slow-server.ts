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
import { KIB, MIB } from '../../src/base/limits.ts';
import { CLUSTER_DEFAULT, LOOP_DISKS, machinesOf } from '../rig/cluster.ts';
import { until } from '../rig/commands.ts';
import { NetnsBackend } from '../rig/netns-backend.ts';
import { Rig } from '../rig/rig.ts';
import { rounded } from './bench-servers.ts';
import { exitWithUsage, printRow } from './systems.ts';

const SPEC = { ...CLUSTER_DEFAULT, ...LOOP_DISKS, mounts: 1 };
const WARM_UP_MS = 3_000;
const SETTLING_MS = 5_000;
/** Larger than the cache of a mount. */
const READ_FILE_MIB = 384;
const LARGE_FILE_MIB = 16;
const SMALL_FILE_BYTES = 300 * KIB;

const FAULTS: Readonly<Record<string, (rig: Rig, server: string) => Promise<unknown>>> = {
  none: () => Promise.resolve(),
  link: (rig, server) => rig.link(server).slowDown(mbit),
  disk: (rig, server) => rig.disk(server).freeze(),
  process: (rig, server) => rig.signal(server, 'SIGSTOP'),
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
  let directory = '';
  const makeBackend = (root: string): NetnsBackend => {
    const backend = new NetnsBackend(root);
    directory = backend.directory(machinesOf(SPEC).at(-1)!);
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
    const server = rig.servers.find((name) => (name === leader) === values.leader)!;
    const operation = await WORK[work]!(directory);
    await phase(operation, WARM_UP_MS);
    const before = await phase(operation, phaseMs);
    const [settling] = await Promise.all([phase(operation, SETTLING_MS), FAULTS[fault]!(rig, server)]);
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
    await rig.close();
    await Promise.allSettled(openFiles.splice(0).map((file) => file.close()));
  }
}

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => void Promise.resolve(current?.close()).finally(() => process.exit(130)));
}
printRow(['fault', 'work', 'MiB/s before', 'MiB/s after', 'ratio', 'longest wait, s']);
printRow(Array.from({ length: 6 }, () => '---'));
for (const fault of faults) for (const work of works) await measure(fault, work);
process.exit();
