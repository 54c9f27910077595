/**
 * What this machine allows for two durable copies. A client and two nodes in a chain do only the
 * work that RingFS cannot avoid: TLS, the hashes, the writes and their syncs. There is no FUSE, no
 * Raft and no index. The chain runs over plain TLS sockets, and then over bare streams of gRPC.
 *
 *     node FLAGS dist/test/bench/floor.js [folder]
 *
 * FLAGS and the environment are those of the `ringfs` script. Each result has a rate, and the CPU
 * time of the whole machine for one unit. `content-cost.ts` measures the same for a file system.
 */

import { execFileSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { constants, mkdtemp, open, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { forEachLimited } from '../../src/base/async.ts';
import { BLOCK_LEAF_BYTES, MIB } from '../../src/base/limits.ts';
import { hashBlock } from '../../src/content/block-hash.ts';
import { newFile, startChain, type Transport } from './floor/chain.ts';
import { directRead } from './floor/direct-read.ts';
import { type Cost, costOf } from './machine-cpu.ts';

interface Load {
  readonly bytes: number;
  readonly count: number;
  readonly inFlight: number;
  /** Units of the result in one message. */
  readonly units: number;
}
const STREAM: Load = { bytes: 4 * MIB, count: 128, inFlight: 6, units: 4 };
const APPENDS: Load = { bytes: 512, count: 2000, inFlight: 1, units: 1 };
const LEAVES: Load = { bytes: BLOCK_LEAF_BYTES, count: 2000, inFlight: 1, units: 1 };

function run({ count, inFlight, units }: Load, work: (index: number) => Promise<unknown>): Promise<Cost> {
  return costOf(count * units, () =>
    forEachLimited([...new Array(count).keys()], inFlight, async (index) => void (await work(index))),
  );
}

async function throughChain(transport: Transport, folders: readonly string[], load: Load): Promise<Cost> {
  using chain = await startChain(transport, folders, load.bytes);
  const data = randomBytes(load.bytes);
  const write = (): Promise<Cost> => run(load, () => chain.send(data));
  // The first pass pays for the compiler and for new memory.
  await write();
  return await write();
}

/** Only the writes and syncs, in this process. */
async function toDisk(folders: readonly string[], load: Load): Promise<Cost> {
  const files = await Promise.all(folders.map(newFile));
  const data = randomBytes(load.bytes);
  const cost = await run(load, (index) =>
    Promise.all(files.map((file) => file.write([data], index * data.length).then(() => file.sync()))),
  );
  for (const file of files) await file.close();
  return cost;
}

async function coldRead(folder: string, check: (data: Uint8Array) => unknown): Promise<Cost> {
  const file = join(folder, (await readdir(folder))[0]!);
  execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none']);
  const handle = await open(file);
  const { bytes } = STREAM;
  const cost = await run(STREAM, async (index) =>
    check((await handle.read(Buffer.allocUnsafe(bytes), 0, bytes, index * bytes)).buffer),
  );
  await handle.close();
  return cost;
}

/** One leaf at a time, at random, past the page cache. */
async function leafReads(folder: string, check: (data: Uint8Array) => unknown): Promise<Cost> {
  const handle = await open(
    join(folder, (await readdir(folder))[0]!),
    constants.O_RDONLY | constants.O_DIRECT,
  );
  const cost = await run(LEAVES, async () => {
    check(await directRead(handle, randomInt(STREAM.bytes * STREAM.count - LEAVES.bytes), LEAVES.bytes));
  });
  await handle.close();
  return cost;
}

async function measure(parent: string): Promise<void> {
  const directory = await mkdtemp(join(parent, 'bench-floor-'));
  const copies = (name: string) => [join(directory, `${name}1`), join(directory, `${name}2`)] as const;
  try {
    const results = {
      writeMiB: {
        disk: await toDisk(copies('a'), STREAM),
        tls: await throughChain('tls', copies('b'), STREAM),
        grpc: await throughChain('grpc', copies('c'), STREAM),
      },
      readMiB: {
        disk: await coldRead(copies('b')[0], () => {}),
        hashed: await coldRead(copies('b')[1], hashBlock),
      },
      leaves: {
        disk: await leafReads(copies('c')[0], () => {}),
        hashed: await leafReads(copies('c')[1], hashBlock),
      },
      appends: {
        disk: await toDisk(copies('d'), APPENDS),
        tls: await throughChain('tls', copies('e'), APPENDS),
        grpc: await throughChain('grpc', copies('f'), APPENDS),
      },
    };
    process.stdout.write(`${JSON.stringify(results)}\n`);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

await measure(process.argv[2] ?? tmpdir());
