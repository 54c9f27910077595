import { concatBytes } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { msOfInstant } from '../../../src/base/instant.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { BlockService } from '../../../src/ports/block-service.ts';
import { EXPIRY_CHECK_MS, TICK_INTERVAL_MS } from '../../../src/server/meta/limits.ts';
import type { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { ROOT } from '../../support/mount/vfs-fixture.ts';
import { Violation } from '../harness/world.ts';
import type { ModelFile } from './user.ts';

interface Noted {
  readonly timeMs: number;
  readonly files: readonly ModelFile[];
}

/** A user who notes the time now and then, and later reads the files of that time. */
export class Historian {
  readonly counts = { timesRead: 0 };
  readonly #cluster: MetaCluster;
  readonly #meta: MetaClient;
  readonly #blocks: BlockService;
  readonly #random: Random;
  readonly #keepMs: number;
  readonly #noted: Noted[] = [];

  constructor(cluster: MetaCluster, blocksOf: (meta: MetaClient) => BlockService, random: Random) {
    this.#cluster = cluster;
    this.#meta = cluster.client('historian');
    this.#blocks = blocksOf(this.#meta);
    this.#random = random;
    this.#keepMs = random.below(2) === 0 ? 20_000 : 200_000;
  }

  async begin(): Promise<void> {
    await this.#meta.snapshots.changeRetention({ path: '/', keepSeconds: this.#keepMs / 1000, force: false });
  }

  async act(all: readonly ModelFile[], mounts: readonly MetaClient[]): Promise<void> {
    if (this.#noted.length > 0 && this.#random.below(2) === 0) {
      return await this.#check(this.#noted[this.#random.below(this.#noted.length)]!, 6);
    }
    for (const mount of mounts) await mount.durable();
    await this.#cluster.timers.sleep(TICK_INTERVAL_MS + 100);
    const files = all.map((file) => ({
      ...file,
      node: { ...file.node, content: file.node.content.slice() },
    }));
    this.#noted.push({ timeMs: this.#nowMs(), files });
    await this.#cluster.timers.sleep(1);
  }

  /** Reads all times, and waits until they have expired. */
  async finish(): Promise<void> {
    for (const noted of this.#noted) await this.#check(noted, 24);
    await this.#cluster.timers.sleep(1.1 * this.#keepMs + 2 * EXPIRY_CHECK_MS);
    const { moments } = await this.#meta.snapshots.history();
    if (moments > 1) throw new Violation('space', `${moments} moments outlive their retention`);
    await this.#meta.snapshots.changeRetention({ path: '/', keepSeconds: 0, force: true });
  }

  #nowMs(): number {
    return msOfInstant(this.#cluster.timers.wallTime());
  }

  async #check({ timeMs, files }: Noted, count: number): Promise<void> {
    const { timers, logger } = this.#cluster;
    const time = new Date(timeMs).toISOString();
    try {
      const past = this.#meta.snapshots.open(await this.#meta.snapshots.find(time));
      const vfs = new Vfs({ meta: past, blocks: this.#blocks, timers, logger });
      for (const { ino, node } of files.filter(() => this.#random.below(files.length) < count)) {
        const { handle } = await vfs.open(ROOT, ino, 0);
        const found = concatBytes(await vfs.read(ROOT, ino, handle, 0, node.content.length + 1));
        await vfs.release(ino, handle);
        if (Buffer.compare(found, node.content) !== 0) {
          throw new Violation('past', `inode ${ino} has wrong bytes at ${time}`);
        }
      }
      await vfs.close();
      this.counts.timesRead++;
    } catch (cause) {
      if (!(cause instanceof FsError)) throw cause;
      if (this.#nowMs() - timeMs > this.#keepMs) return;
      throw new Violation('past', `${time} cannot be read: ${cause.message}`);
    }
  }
}
