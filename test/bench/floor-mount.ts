/**
 * A mount that does only what RingFS cannot avoid, so that any benchmark has a floor. It is the
 * real FUSE front end over a tree in memory. Written bytes go over gRPC to two disks, and fsync
 * waits for them. Names, locks and reads cost no message. Nothing outlasts the process.
 *
 *     node FLAGS dist/test/bench/floor-mount.js [--shared] DIRECTORY [folder]
 *
 * `--shared` is for files that another mount has written, and names for which mounts compete. A
 * read then hashes its leaves from a disk, and a rename waits for two disks.
 *
 * FLAGS and the environment are those of the `ringfs` script. It ends with `umount DIRECTORY`.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { DevfuseFrontEnd } from '../../mount/devfuse/front-end.ts';
import { defined } from '../../src/base/assert.ts';
import type { Ino } from '../../src/base/ids.ts';
import { MIB } from '../../src/base/limits.ts';
import type { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { openEventLoopReader } from '../../src/io/unstable/event-loop-reader.ts';
import { MemoryFileSystem } from '../support/mount/memory-file-system.ts';
import { lineLogger } from '../support/output/mount-logger.ts';
import { type Chain, startChain } from './floor/chain.ts';
import { type Leaves, storeLeaves } from './floor/leaves.ts';

const BLOCK = Buffer.alloc(4 * MIB, 1);
const IN_FLIGHT_MAX = 6;

const timers = new SystemTimers();

class FloorFileSystem extends MemoryFileSystem {
  readonly #chain: Chain;
  readonly #inFlight: Promise<unknown>[] = [];
  #unsentBytes = 0;

  constructor(chain: Chain) {
    super({ clock: timers });
    this.#chain = chain;
  }

  /** Only the number of bytes matters, so they are not copied. */
  #send(bytes: number): void {
    this.#unsentBytes -= bytes;
    this.#inFlight.push(this.#chain.send(BLOCK.subarray(0, Math.max(1, bytes))));
  }

  override async write(...call: Parameters<MemoryFileSystem['write']>): Promise<number> {
    const written = await super.write(...call);
    this.#unsentBytes += written;
    if (this.#unsentBytes >= BLOCK.length) this.#send(BLOCK.length);
    if (this.#inFlight.length > IN_FLIGHT_MAX) await this.#inFlight.shift();
    return written;
  }

  override async fsync(): Promise<void> {
    this.#send(this.#unsentBytes);
    await Promise.all(this.#inFlight.splice(0));
  }

  override fsyncdir(): Promise<void> {
    return this.fsync();
  }

  override tryLookup(parent: Ino, name: Uint8Array): Attr | null {
    return this.lookupAtOnce(parent, name);
  }

  override lacksXattr(): boolean {
    return true;
  }

  override mayKeepNames(): boolean {
    return true;
  }

  override isLeased(): boolean {
    return true;
  }
}

class SharedFileSystem extends FloorFileSystem {
  readonly #leaves: Leaves;

  constructor(chain: Chain, leaves: Leaves) {
    super(chain);
    this.#leaves = leaves;
  }

  override async read(...call: Parameters<MemoryFileSystem['read']>): Promise<readonly Uint8Array[]> {
    const [context, ino, , offset, length] = call;
    await this.#leaves.read(offset, length, (await this.getattr(context, ino)).size);
    return await super.read(...call);
  }

  override async rename(...call: Parameters<MemoryFileSystem['rename']>): Promise<void> {
    await super.rename(...call);
    await this.fsync();
  }
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { shared: { type: 'boolean' } },
});
const directory = defined(positionals[0], 'the directory to mount');
const folder = await mkdtemp(join(positionals[1] ?? tmpdir(), 'bench-floor-'));
try {
  using chain = await startChain('grpc', [join(folder, '1'), join(folder, '2')]);
  await using leaves = values.shared ? await storeLeaves(join(folder, 'leaves')) : undefined;
  const fileSystem = leaves === undefined ? new FloorFileSystem(chain) : new SharedFileSystem(chain, leaves);
  const logger = lineLogger('warn', (line) => process.stderr.write(`${line}\n`));
  const frontEnd = new DevfuseFrontEnd(
    { fileSystem, logger, timers, pollDevice: openEventLoopReader },
    { directory },
  );
  await frontEnd.start();
  process.stdout.write('ready\n');
  await frontEnd.unmounted;
} finally {
  await rm(folder, { recursive: true, force: true });
}
