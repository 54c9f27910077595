import { EMPTY_BYTES, equalBytes } from '../base/bytes.ts';
import { FsError } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import { inParts } from '../client/tree/builder.ts';
import { chunksOf } from '../client/tree/inode-rows.ts';
import { MIRROR_NAME_LENGTH_MAX } from '../core/rules/mirror.ts';
import type { DamagedFile } from '../gen/ringfs/v1/mirror.ts';
import type { Attr, Extent } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { MirrorService } from '../ports/mirror.ts';
import { unlessGone } from './baseline.ts';
import type { BlockCopier } from './block-copier.ts';
import { EXTENTS_PER_OP } from './limits.ts';

export interface DamageComponents {
  /** One moment of the source. */
  readonly source: MetaService;
  /** Of the standby. */
  readonly mirror: MirrorService;
  readonly blocks: BlockCopier;
  readonly signal: AbortSignal;
}

/**
 * Lets a delta pass over blocks that the source has lost. The file of the standby names such a
 * block too, so it gives EIO there and never wrong bytes. The standby notes the file first. So no
 * later delta takes it for whole.
 */
export class Damage {
  /** Of the inodes that the delta has met. */
  readonly paths = new WeakMap<Attr, Uint8Array>();
  readonly #c: DamageComponents;
  /** The files that this delta has found damaged. */
  readonly #found = new Set<number>();

  constructor(components: DamageComponents) {
    this.#c = components;
  }

  /** Resolves when a commit may give these extents to the file. */
  async prepare(file: Attr, extents: readonly Extent[]): Promise<void> {
    const lost = await this.#c.blocks.prepare(extents);
    if (lost === undefined || this.#found.has(file.ino)) return;
    const path = (this.paths.get(file) ?? EMPTY_BYTES).slice(-MIRROR_NAME_LENGTH_MAX);
    await this.#note({ ino: file.ino, path, blockId: lost.blockId }).catch((error: unknown) => {
      if (!(error instanceof FsError) || error.code !== 'EINVAL') throw error;
      const name = new TextDecoder().decode(path);
      throw new FsError('EIO', `the source cannot read ${name} (${error.reason}); see: ringfs fsck`);
    });
    this.#found.add(file.ino);
  }

  /**
   * Reads the blocks of a file on the standby, or only one of them, and sends those that it lacks.
   */
  async check(file: Attr, only?: Uint8Array): Promise<void> {
    for await (const { extents } of chunksOf(this.#c.source, file, this.#c.signal)) {
      const chosen = extents.filter(
        ({ blockId }) => blockId.length > 0 && equalBytes(blockId, only ?? blockId),
      );
      for (const part of inParts(chosen, EXTENTS_PER_OP)) await this.prepare(file, part);
    }
  }

  /** Tries a file again that an earlier delta has found damaged. */
  async retry({ ino, path, blockId }: DamagedFile): Promise<void> {
    const file = await unlessGone(this.#c.source.getattr(ino as Ino, this.#c.signal));
    if (file !== undefined && file.nlink > 0) {
      if (!this.paths.has(file)) this.paths.set(file, path);
      // While this block is lost, the others need not be read.
      await this.check(file, blockId);
      if (!this.#found.has(ino)) await this.check(file);
    }
    if (!this.#found.has(ino)) await this.#note({ ino, path, blockId: EMPTY_BYTES });
  }

  #note(value: DamagedFile): Promise<unknown> {
    return this.#c.mirror.change({ $case: 'noteDamage', value }, this.#c.signal);
  }
}
