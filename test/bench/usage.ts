/**
 * The time of `du` for a large tree, right after a change at its bottom. Then four clients that
 * work ahead fill one quota. The files have 100 bytes each, in directories of 1,000.
 *
 *     node dist/test/bench/usage.js [--files 100000] [--quota-mib 256] [--base-port 33000]
 */
import { randomBytes } from 'node:crypto';
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { FsError } from '../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { KIB, MIB } from '../../src/base/limits.ts';
import { O_RDWR } from '../../src/base/posix.ts';
import { Files } from '../../src/client/files/files.ts';
import type { MetaClient } from '../../src/client/meta/meta-client.ts';
import { OpQueue } from '../../src/client/tree/op-queue.ts';
import { Vfs } from '../../src/client/vfs/vfs.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { Quotas } from '../../src/library/quotas.ts';
import { MemoryBlockService } from '../support/blocks/memory-block-service.ts';
import * as op from '../support/namespace/namespace-ops.ts';
import { RecordingLogger } from '../support/output/recording-logger.ts';
import { BenchServers, percentile, rounded } from './bench-servers.ts';

const FILES_PER_DIRECTORY = 1_000;
const ROUNDS = 21;
const WRITERS = 4;
const WRITE_BYTES = 128 * KIB;
const WRITES_PER_FILE = 40;
const ROOT = { caller: { uid: 0, gid: 0, pid: 1 } };

/** The blocks stay in memory: quotas concern only the metadata servers. */
const vfsOver = (meta: MetaClient): Vfs =>
  new Vfs({
    meta,
    blocks: new MemoryBlockService(),
    timers: new SystemTimers(),
    logger: new RecordingLogger(),
  });

async function du(meta: MetaClient, count: number): Promise<object> {
  const queue = new OpQueue((ops) => meta.commit(ops));
  const top = await queue.make(() => op.mkdir(ROOT_INO, 'tree'));
  for (let first = 0; first < count; first += FILES_PER_DIRECTORY) {
    const directory = await queue.make(() => op.mkdir(top.ino, `d${first}`));
    for (let i = first; i < Math.min(count, first + FILES_PER_DIRECTORY); i++) {
      const file = await queue.make(() => op.mkfile(directory.ino, `f${i}`));
      await queue.add(() => op.write(file.ino, [op.inline(0, new Uint8Array(100))]));
    }
  }
  await queue.flush();
  const files = new Files({ meta, files: vfsOver(meta) }, ROOT.caller);
  const timesMs: number[] = [];
  for (let round = 1; round <= ROUNDS; round++) {
    await files.write(`/tree/d0/new${round}`, 'x');
    const startMs = performance.now();
    const { bytes } = await files.usage('/tree');
    timesMs.push(performance.now() - startMs);
    if (bytes !== 100 * count + round) throw new Error(`du says ${bytes} bytes`);
  }
  const firstMs = timesMs[0]!;
  return {
    files: count,
    firstDuMs: rounded(firstMs),
    duMs: rounded(
      percentile(
        timesMs.sort((a, b) => a - b),
        0.5,
      ),
    ),
  };
}

/** Resolves with the number of accepted bytes. */
async function writeUntilRefused(vfs: Vfs, parent: Ino, name: string): Promise<number> {
  const directory = (await vfs.mkdir(ROOT, parent, op.bytes(name), 0o755)).ino as Ino;
  const data = randomBytes(WRITE_BYTES);
  for (let written = 0; ; ) {
    const { attr, handle } = await vfs.create(ROOT, directory, op.bytes(`f${written}`), 0o644, O_RDWR);
    const ino = attr.ino as Ino;
    try {
      for (let i = 0; i < WRITES_PER_FILE; i++) {
        written += await vfs.write(ROOT, ino, handle, i * WRITE_BYTES, data);
      }
    } catch (error) {
      if (error instanceof FsError && error.code === 'EDQUOT') return written;
      throw error;
    } finally {
      await vfs.flush(ROOT, ino, handle);
      await vfs.release(ino, handle);
    }
  }
}

async function fill(servers: BenchServers, admin: MetaClient, bytes: number): Promise<object> {
  const parent = (await admin.commit([op.mkdir(ROOT_INO, 'limited')])).results[0]!.ino as Ino;
  const quotas = new Quotas(admin);
  await quotas.set({ path: '/limited' }, { bytes });
  const written = await Promise.all(
    Array.from({ length: WRITERS }, (_, i) =>
      writeUntilRefused(vfsOver(servers.client(`m${i}`, undefined, true)), parent, `m${i}`),
    ),
  );
  const [{ usedBytes }] = await quotas.get({ path: '/limited' });
  if (usedBytes !== written.reduce((sum, each) => sum + each)) throw new Error('accepted writes are missing');
  return { quotaBytes: bytes, filledPercent: rounded((100 * usedBytes) / bytes, 3) };
}

const { values } = parseArgs({
  options: {
    files: { type: 'string', default: '100000' },
    'quota-mib': { type: 'string', default: '256' },
    'base-port': { type: 'string', default: '33000' },
    directory: { type: 'string', default: tmpdir() },
  },
});
const servers = new BenchServers({
  count: 3,
  basePort: Number(values['base-port']),
  directory: values.directory,
});
// The client's timers do not keep the process alive.
const alive = setInterval(() => undefined, 60_000);
try {
  servers.startAll();
  const meta = servers.client('bench');
  // No multiple of a write, so the last one cannot end at the limit.
  const bytes = Number(values['quota-mib']) * MIB + WRITE_BYTES / 2;
  process.stdout.write(
    `${JSON.stringify({ ...(await du(meta, Number(values.files))), ...(await fill(servers, meta, bytes)) })}\n`,
  );
} finally {
  await servers.close();
  clearInterval(alive);
}
