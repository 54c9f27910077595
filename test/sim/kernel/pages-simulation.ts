import { concatBytes } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { O_RDONLY, O_RDWR } from '../../../src/base/posix.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { FileHandle } from '../../../src/ports/file-system.ts';
import { type BlockMap, MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, ROOT, SMALL, text } from '../../support/mount/vfs-fixture.ts';

const NAME = bytes('f');
/** Inline, and in two blocks. */
const LENGTHS = [16, 100];
const RUN_MS = 600;

/**
 * Threads of one mount open and read a file of one page, through a model of the kernel, while
 * another mount rewrites it. Each must read what was closed before its open, or something later.
 */
export class PagesSimulation {
  readonly violations: string[] = [];
  /** Opens that have brought the page. */
  stores = 0;
  readonly #random: Random;
  readonly #cluster: MetaCluster;
  readonly #length: number;
  readonly #blocks: BlockMap = new Map();
  #page: string | undefined;
  /** Held while a READ of the page is under way. */
  #pageLock: Promise<unknown> | undefined;
  #lookups = 0;
  /** Threads that use the inode. The kernel evicts it only without them. */
  #users = 0;
  #closed = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.#cluster = new MetaCluster({ members: 1, latencyMs: () => 1 + this.#random.below(3) });
    this.#length = LENGTHS[seed % LENGTHS.length]!;
  }

  async run(): Promise<void> {
    const { timers } = this.#cluster;
    const [writer, reader] = [await this.#mount('writer'), await this.#mount('reader')];
    const { attr, handle } = await timers.resolve(writer.create(ROOT, ROOT_INO, NAME, 0o644, O_RDWR));
    const ino = attr.ino as Ino;
    await timers.resolve(this.#write(writer, ino, handle));
    // A notice waits for the lock of the page.
    reader.onInvalidate((invalidations) => {
      if (!invalidations.some((each) => each.ino === ino && each.data)) return;
      this.#page = undefined;
      void this.#pageLock?.then(() => {
        this.#page = undefined;
      });
    });
    const endMs = timers.nowMs() + RUN_MS;
    const repeat = async (pauseMsMax: number, step: () => Promise<void> | void): Promise<void> => {
      while (timers.nowMs() < endMs) await timers.sleep(this.#random.below(pauseMsMax)).then(step);
    };
    await timers.resolve(
      Promise.all([
        repeat(120, () => this.#write(writer, ino, handle)),
        repeat(20, () => this.#forget(reader, ino)),
        ...[1, 2, 3].map(() => repeat(40, () => this.#read(reader, ino))),
      ]),
    );
  }

  async #mount(name: string): Promise<Vfs> {
    const { timers, logger } = this.#cluster;
    const meta = await this.#cluster.leased(name, { worksAhead: true });
    return new Vfs({ meta, blocks: new MemoryBlockService(this.#blocks), timers, logger }, SMALL);
  }

  async #write(vfs: Vfs, ino: Ino, handle: FileHandle): Promise<void> {
    await vfs.write(ROOT, ino, handle, 0, bytes(`${this.#closed + 1}`.padEnd(this.#length)));
    await vfs.fsync(ROOT, ino, handle, false);
    this.#closed++;
  }

  /** The kernel takes back one lookup, or evicts the inode. */
  #forget(vfs: Vfs, ino: Ino): void {
    const count = this.#users === 0 ? this.#lookups : Number(this.#lookups > this.#users);
    if (this.#users === 0) this.#page = undefined;
    this.#lookups -= count;
    if (count > 0) vfs.forget(ino, count);
  }

  async #read(vfs: Vfs, ino: Ino): Promise<void> {
    const { timers } = this.#cluster;
    const closed = this.#closed;
    this.#users++;
    await vfs.lookup(ROOT, ROOT_INO, NAME);
    this.#lookups++;
    const { handle, keepCache } = await vfs.open(ROOT, ino, O_RDONLY);
    // Other requests and recalls may come between two steps of a handler.
    if (this.#random.below(4) === 0) await timers.sleep(this.#random.below(30));
    const content = vfs.firstPages(handle);
    if (content !== undefined) this.#store(content);
    else if (!keepCache) await this.#dropPage();
    const found = Number(await this.#pageOf(vfs, ino, handle));
    if (!(found >= closed)) this.violations.push(`${timers.nowMs()} ms: read ${found} after ${closed}`);
    await vfs.release(ino, handle);
    this.#users--;
  }

  #store(content: readonly Uint8Array[]): void {
    if (this.#pageLock !== undefined) this.violations.push('the mount waits for its own answer to a READ');
    this.#page = text(concatBytes(content));
    this.stores++;
  }

  async #dropPage(): Promise<void> {
    while (this.#pageLock !== undefined) await this.#pageLock;
    this.#page = undefined;
  }

  async #pageOf(vfs: Vfs, ino: Ino, handle: FileHandle): Promise<string> {
    while (this.#pageLock !== undefined) await this.#pageLock;
    if (this.#page !== undefined) return this.#page;
    const read = async (): Promise<string> => {
      await this.#cluster.timers.sleep(this.#random.below(10));
      this.#page = text(concatBytes(await vfs.read(ROOT, ino, handle, 0, this.#length)));
      this.#pageLock = undefined;
      return this.#page;
    };
    const reading = read();
    this.#pageLock = reading;
    return await reading;
  }
}
