import { assert } from '../../../../base/assert.ts';
import { raceAbort } from '../../../../base/async.ts';
import { totalLength } from '../../../../base/bytes.ts';
import { INLINE_BYTES_MAX, PACK_BYTES_MAX } from '../../../../base/limits.ts';
import { storePack } from '../../../../content/block-upload.ts';
import { isWaiting, type Pack, packReferences } from '../../../../content/small-files.ts';
import { extentsSentBy, withExtents } from '../../../../core/namespace/operations.ts';
import type { Change, Extent, Op } from '../../../../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../../../ports/block-service.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { BATCH_BYTES_MAX, PACK_PAUSE_MS, PACK_PROMPT_MS, PACK_WAIT_MS } from '../../../limits.ts';
import type { BatchBody } from '../../commits/commit-entry.ts';

export interface PackerComponents {
  readonly blocks: BlockService;
  readonly timers: Timers;
  readonly logger: Logger;
  /** See `MetaService.seenIndex`. */
  readonly seenIndex: () => number;
  /** See `MetaService.sparesMetadata`. */
  readonly sparesMetadata: () => boolean;
}

/**
 * Moves the content of the small files of some batches into one block. Each batch is also valid as
 * it is, with inline content. So a pack that cannot be stored loses nothing.
 */
export class Packer {
  readonly #c: PackerComponents;
  #pausedUntilMs = 0;
  #bytesMax = BATCH_BYTES_MAX;

  constructor(components: PackerComponents) {
    this.#c = components;
  }

  /** False for a while after a pack could not be stored. */
  get ready(): boolean {
    return this.#c.timers.nowMs() >= this.#pausedUntilMs;
  }

  /** The size of a pack that the link and the ring can probably take in time. */
  get bytesMax(): number {
    return this.#bytesMax;
  }

  /** The batches to send in place of these. Undefined if no pack pays. Never rejects. */
  pack(batches: readonly BatchBody[]): Promise<BatchBody[]> | undefined {
    const changes = batches.flatMap((batch) => batch.changes);
    return this.store(changes.flatMap(({ ops }) => ops.flatMap(packableExtents)))?.then((pack) => {
      const packed = pack === undefined ? changes : referringTo(changes, pack);
      return batches.map((batch) => ({ ...batch, changes: packed.splice(0, batch.changes.length) }));
    });
  }

  /**
   * Stores the bytes of inline extents as one pack. Undefined if no pack pays. Resolves with
   * undefined if the ring has not taken it in time.
   */
  store(extents: readonly Extent[]): Promise<Pack | undefined> | undefined {
    assert(!this.#c.blocks.sealing || extents.every(({ sealed }) => sealed), 'a pack has no plain content');
    const bytes = totalLength(extents.map(({ inline }) => inline));
    if (bytes <= (this.#c.sparesMetadata() ? 0 : INLINE_BYTES_MAX) || !this.ready) return undefined;
    return this.#put(this.#join(extents, bytes));
  }

  #join(extents: readonly Extent[], bytes: number): Uint8Array {
    const data = this.#c.blocks.buffers?.take(bytes) ?? new Uint8Array(bytes);
    let end = 0;
    for (const { inline } of extents) {
      data.set(inline, end);
      end += inline.length;
    }
    assert(end === bytes, 'no old content stays in a pack');
    return data;
  }

  async #put(data: Uint8Array): Promise<Pack | undefined> {
    const { blocks, timers, logger, seenIndex } = this.#c;
    const bytes = data.length;
    const late = new AbortController();
    const timer = timers.after(PACK_WAIT_MS, () =>
      late.abort(new Error(`not stored within ${PACK_WAIT_MS} ms`)),
    );
    const startMs = timers.nowMs();
    try {
      const stored = storePack({ meta: { seenIndex }, blocks }, data, late.signal);
      const release = (): void => blocks.buffers?.release(data);
      const pack = await raceAbort(stored.finally(release), late.signal);
      const next = timers.nowMs() - startMs <= PACK_PROMPT_MS ? Math.max(this.#bytesMax, 3 * bytes) : 0;
      this.#bytesMax = Math.min(PACK_BYTES_MAX, Math.max(BATCH_BYTES_MAX, next));
      return pack;
    } catch (error) {
      this.#bytesMax = BATCH_BYTES_MAX;
      this.#pausedUntilMs = timers.nowMs() + PACK_PAUSE_MS;
      logger.warn({ err: error, bytes }, 'a pack was not stored; its files go to the metadata servers');
      return undefined;
    } finally {
      timer.cancel();
    }
  }
}

const packableExtents = (op: Op): Extent[] => extentsSentBy(op).filter(isWaiting);

export function packableBytesOf(ops: readonly Op[]): number {
  let bytes = 0;
  for (const op of ops) {
    for (const extent of extentsSentBy(op)) if (isWaiting(extent)) bytes += extent.inline.length;
  }
  return bytes;
}

/** The same changes with references to a pack, which has their packable extents in order. */
function referringTo(changes: readonly Change[], pack: Pack): Change[] {
  const refer = packReferences(pack);
  return changes.map((change) => {
    if (packableBytesOf(change.ops) === 0) return change;
    const ops = withExtents(change.ops, (extents) => extents.map(refer));
    // Other blocks of the change were uploaded before the pack.
    return { ...change, ops, uploadedAt: change.uploadedAt ?? pack.uploadedAt };
  });
}
