/**
 * Measures the repair of a lost block node, beside a copy of the same files with SHA-256. Needs
 * root, to drop the kernel's caches.
 *
 *     node dist/test/bench/repair.js [--mib 1024] [--kib 4096,64]
 *
 * Each row has two new servers with TLS on loopback, and files of one block of that size. The
 * second server loses its blocks twice. The first repair runs alone. During the second one, a
 * program writes files of 300 KiB, one at a time.
 */
import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import {
  createReadStream,
  createWriteStream,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { forEachLimited } from '../../src/base/async.ts';
import { KIB, MIB } from '../../src/base/limits.ts';
import { connect, type RingFs } from '../../src/library/index.ts';
import { ServerGroup } from '../support/processes/server-group.ts';
import { RINGFS_SCRIPT } from '../support/processes/test-cluster.ts';
import { dropKernelCaches, exitWithUsage, printRow } from './systems.ts';

const CLIENT_FILE_BYTES = 300 * KIB;
const CLIENT_ALONE_MS = 5_000;
const POLL_MS = 20;

const { values } = parseArgs({
  options: { mib: { type: 'string', default: '1024' }, kib: { type: 'string', default: '4096,64' } },
});
const totalBytes = Number(values.mib) * MIB;
const sizes = values.kib.split(',').map((kib) => Number(kib) * KIB);
if (![totalBytes, ...sizes].every((bytes) => bytes > 0)) {
  exitWithUsage('repair.js [--mib 1024] [--kib 4096,64]');
}

const segmentsOf = (folder: string): string[] =>
  readdirSync(folder).flatMap((name) => (name.startsWith('seg-') ? path.join(folder, name) : []));
const bytesIn = (folder: string): number =>
  segmentsOf(folder).reduce((sum, at) => sum + statSync(at).size, 0);

/** MiB a second. */
async function copyWithChecksum(from: string, to: string): Promise<number> {
  mkdirSync(to);
  dropKernelCaches();
  const beganMs = performance.now();
  for (const file of segmentsOf(from)) {
    const hash = createHash('sha256');
    await pipeline(
      createReadStream(file, { highWaterMark: 4 * MIB }).on('data', (part) => hash.update(part)),
      createWriteStream(path.join(to, path.basename(file)), { flush: true }),
    );
  }
  return bytesIn(from) / MIB / ((performance.now() - beganMs) / 1_000);
}

/** Operations a second, while `goesOn`. `written` grows with each of them. */
async function work(files: RingFs, goesOn: () => boolean, written = { bytes: 0 }): Promise<number> {
  const beganMs = performance.now();
  let done = 0;
  for (; goesOn(); done++) {
    await files.write(`/client${done}`, randomBytes(CLIENT_FILE_BYTES));
    written.bytes += CLIENT_FILE_BYTES;
  }
  return done / ((performance.now() - beganMs) / 1_000);
}

async function measure(blockBytes: number): Promise<void> {
  const group = await ServerGroup.make(1, 1);
  const key = path.join(group.root, 'key');
  const blocks = (id: string): string => path.join(group.data(id), 'block');
  const start = (id: string, roles: string): Promise<void> =>
    group.start(id, { flags: ['--roles', roles, '--replicas', '2', '--key', key] }).ready();

  /** Returns MiB a second, and the result of `meanwhile`, from the first copy to the last one. */
  async function repair<T>(meanwhile: (goesOn: () => boolean, written: { bytes: number }) => Promise<T>) {
    await group.kill('s2');
    rmSync(blocks('s2'), { recursive: true });
    dropKernelCaches();
    const lostBytes = bytesIn(blocks('s1'));
    await start('s2', 'block');
    while (bytesIn(blocks('s2')) < blockBytes) await sleep(POLL_MS);
    const [beganMs, written] = [performance.now(), { bytes: 0 }];
    // Records differ a little in their padding.
    const goesOn = (): boolean => bytesIn(blocks('s2')) - written.bytes < 0.98 * lostBytes;
    const result = await meanwhile(goesOn, written);
    return { speed: (0.98 * lostBytes) / MIB / ((performance.now() - beganMs) / 1_000), result };
  }

  try {
    writeFileSync(key, execFileSync(RINGFS_SCRIPT, ['key', 'new']), { mode: 0o600 });
    await Promise.all([start('s1', 'meta,block'), start('s2', 'block')]);
    await using files = await connect({ servers: group.addresses(), keyFile: key });
    const numbers = Array.from({ length: totalBytes / blockBytes }, (_, at) => at);
    await forEachLimited(numbers, 8, (at) => files.write(`/f${at}`, randomBytes(blockBytes)));
    const copy = await copyWithChecksum(blocks('s1'), path.join(group.root, 'copy'));
    const alone = await repair(async (goesOn) => {
      while (goesOn()) await sleep(POLL_MS);
    });
    const endMs = performance.now() + CLIENT_ALONE_MS;
    const usual = await work(files, () => performance.now() < endMs);
    const shared = await repair((goesOn, written) => work(files, goesOn, written));
    const speeds = [copy, alone.speed, shared.speed].map((speed) => speed.toFixed(0));
    const ratios = [alone.speed / copy, shared.result / usual].map((ratio) => ratio.toFixed(2));
    printRow([`${blockBytes / KIB} KiB`, ...speeds, ...ratios]);
  } finally {
    await group.close();
  }
}

printRow(['blocks', 'copy, MiB/s', 'repair', 'repair beside a client', 'repair / copy', 'client / usual']);
for (const blockBytes of sizes) await measure(blockBytes);
