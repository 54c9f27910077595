import { concatBytes } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { restore } from '../../../src/client/tree/restore/restore.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { Snapshot } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../../src/ports/block-service.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import type { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';
import { Violation } from '../harness/world.ts';
import type { ModelFile } from './user.ts';

interface Kept {
  readonly snapshot: Snapshot;
  /** The files that were closed when the snapshot was asked for. */
  readonly files: readonly ModelFile[];
  /** Stays open, so that it keeps the layouts that it has read. */
  readonly past: MetaService;
}

/** An operator takes, reads, restores and deletes snapshots, beside the mounts of a run. */
export class Operator {
  readonly counts = { snapshots: 0, pastReads: 0, restores: 0 };
  readonly #cluster: MetaCluster;
  readonly #meta: MetaClient;
  readonly #blocks: BlockService;
  readonly #random: Random;
  #kept: Kept[] = [];

  constructor(cluster: MetaCluster, blocksOf: (meta: MetaClient) => BlockService, random: Random) {
    this.#cluster = cluster;
    this.#meta = cluster.client('operator');
    this.#blocks = blocksOf(this.#meta);
    this.#random = random;
  }

  /** Returns the files that a restore has made. */
  async act(files: readonly ModelFile[]): Promise<ModelFile[]> {
    const kept = this.#kept.length === 0 ? undefined : this.#pick(this.#kept);
    const kind = this.#pick(['take', 'take', 'read', 'read', 'delete', 'restore'] as const);
    if (kept === undefined || kind === 'take') await this.#take(files);
    else if (kind === 'read') await this.#check(kept, 6);
    else if (kind === 'delete') await this.#delete(kept);
    else if (kept.files.length > 0) return [await this.#restore(kept, this.#pick(kept.files))];
    return [];
  }

  /** Reads all snapshots, and deletes them. */
  async finish(): Promise<void> {
    for (const kept of this.#kept) {
      await this.#check(kept, Number.POSITIVE_INFINITY);
      await this.#delete(kept);
    }
  }

  async #take(all: readonly ModelFile[]): Promise<void> {
    const parent = all.length === 0 || this.#random.below(2) === 0 ? undefined : this.#pick(all).directory;
    const inside = all.filter((file) => (parent ?? file.directory) === file.directory);
    const files = inside.map((file) => ({
      ...file,
      node: { ...file.node, content: file.node.content.slice() },
    }));
    const taking = this.#meta.snapshots.take(`s${this.counts.snapshots++}`, `/${parent ?? ''}`, false);
    if (this.#random.below(8) === 0) {
      await this.#cluster.timers.sleep(this.#random.below(20));
      this.#cluster.elect(this.#random.below(this.#cluster.members.length));
    }
    const snapshot = await taking;
    // A mount may wait for its blocks for longer than the snapshot waits for the mount.
    const certain = snapshot.silentClients.length === 0 ? files : [];
    this.#kept.push({ snapshot, files: certain, past: this.#meta.snapshots.open(snapshot) });
  }

  async #delete(kept: Kept): Promise<void> {
    await this.#meta.snapshots.delete(kept.snapshot);
    this.#kept = this.#kept.filter((other) => other !== kept);
  }

  async #check({ snapshot, files, past }: Kept, count: number): Promise<void> {
    const { timers, logger } = this.#cluster;
    const vfs = new Vfs({ meta: past, blocks: this.#blocks, timers, logger });
    for (const file of files.filter(() => this.#random.below(files.length) < count)) {
      this.counts.pastReads++;
      const found = await contentOf(vfs, file).catch((cause: unknown) => {
        if (!(cause instanceof FsError)) throw cause;
        throw new Violation('past', `inode ${file.ino} of ${snapshot.name} cannot be read: ${cause.message}`);
      });
      if (Buffer.compare(found, file.node.content) !== 0) {
        throw new Violation('past', `inode ${file.ino} of ${snapshot.name} has wrong bytes`);
      }
    }
    await vfs.close();
  }

  async #restore({ past }: Kept, file: ModelFile): Promise<ModelFile> {
    const name = bytes(`restored${this.counts.restores++}`);
    const staging = { name: bytes('staging'), uid: 0, gid: 0 };
    await restore(
      { past, present: this.#meta },
      await past.getattr(file.ino),
      { parent: ROOT_INO, name },
      staging,
    );
    const ino = (await this.#meta.lookup(ROOT_INO, name))!.ino as Ino;
    return {
      ino,
      parent: ROOT_INO,
      directory: undefined,
      name,
      node: { ...file.node, content: file.node.content.slice() },
    };
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!;
  }
}

async function contentOf(vfs: Vfs, { parent, name, node }: ModelFile): Promise<Uint8Array> {
  const ino = (await vfs.lookup(ROOT, parent, name)).ino as Ino;
  const { handle } = await vfs.open(ROOT, ino, 0);
  const content = concatBytes(await vfs.read(ROOT, ino, handle, 0, node.content.length + 1));
  await vfs.release(ino, handle);
  return content;
}
