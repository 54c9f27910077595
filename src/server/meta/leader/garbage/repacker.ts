import type { Semaphore } from '../../../../base/async.ts';
import { concatBytes, EMPTY_BYTES, toHex } from '../../../../base/bytes.ts';
import { FILES_PER_PACK_MAX } from '../../../../base/limits.ts';
import { storePack } from '../../../../content/block-upload.ts';
import { filesOfPack, listSparsePacks } from '../../../../core/namespace/read-reclaim.ts';
import type { Extent, MovedFile } from '../../../../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../../../ports/block-service.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { REPACK_BYTES_MAX, REPACK_PAGE_PACKS, REPACK_PAUSE_MS } from '../../limits.ts';
import { readPacked } from '../../replica/packed-content.ts';
import { proposeCommand } from '../../replica/propose.ts';
import { isTransient, type Replica } from '../../replica/replica.ts';

export interface RepackerComponents {
  readonly replica: Replica;
  readonly blocks: BlockService;
  readonly timers: Timers;
  readonly logger: Logger;
  /**
   * Held from the read of the rows until they refer to the new packs. A file can be deleted in that
   * time, and an erasure would not find the pack that has its bytes.
   */
  readonly packLock: Semaphore;
  /** Aborted when the term ends. */
  readonly signal: AbortSignal;
}

/** The content of a new pack, and where it comes from. */
class NewPack {
  readonly parts: Uint8Array[] = [];
  readonly files: MovedFile[] = [];
  length = 0;

  get full(): boolean {
    return this.length >= REPACK_BYTES_MAX || this.parts.length >= FILES_PER_PACK_MAX;
  }

  add(ino: number, { blockId, blockOffset }: Extent, data: Uint8Array): void {
    const { length } = data;
    if (this.files.at(-1)?.ino !== ino) this.files.push({ ino, ranges: [] });
    this.files.at(-1)?.ranges.push({ blockId, blockOffset, length, newOffset: this.length });
    this.parts.push(data);
    this.length += length;
  }
}

/**
 * Copies the used bytes of sparse packs into new packs. The old ones then have no references, and
 * garbage collection deletes them. The rows have the whole state, so a round may end at any point.
 */
export class Repacker {
  readonly #c: RepackerComponents;
  /** The last round has looked at the sparse packs up to this one. */
  #after = EMPTY_BYTES;
  #running = false;
  /** After a failure, no round begins before this time. */
  #pausedUntilMs = 0;

  constructor(components: RepackerComponents) {
    this.#c = components;
  }

  /**
   * Rewrites some packs whose use has not changed after the log index `due`. The others may be in
   * the middle of their deletion. Does nothing while a round runs. Never rejects.
   */
  async round(due: number): Promise<void> {
    if (this.#running || this.#c.timers.nowMs() < this.#pausedUntilMs) return;
    this.#running = true;
    try {
      const page = await listSparsePacks(this.#c.replica.state, this.#after, REPACK_PAGE_PACKS);
      this.#after = page[REPACK_PAGE_PACKS - 1]?.blockId ?? EMPTY_BYTES;
      const packs = page.filter(({ version }) => version <= due).map(({ blockId }) => blockId);
      await this.#c.packLock.run(() => this.#rewrite(packs));
    } catch (error) {
      if (!isTransient(error) && !this.#c.signal.aborted) {
        this.#failed({ err: error }, 'sparse packs could not be rewritten');
      }
    } finally {
      this.#running = false;
    }
  }

  #failed(fields: object, message: string): void {
    this.#c.logger.warn({ ...fields }, message);
    this.#pausedUntilMs = this.#c.timers.nowMs() + REPACK_PAUSE_MS;
  }

  async #rewrite(packs: readonly Uint8Array[]): Promise<void> {
    let next = new NewPack();
    for (const blockId of packs) {
      for (const { ino, extent, data } of await this.#usedParts(blockId)) {
        next.add(ino, extent, data);
        if (!next.full) continue;
        await this.#store(next);
        next = new NewPack();
      }
    }
    if (next.length > 0) await this.#store(next);
  }

  /** None if the pack cannot be read. One lost pack must not keep all others. */
  async #usedParts(blockId: Uint8Array): Promise<{ ino: number; extent: Extent; data: Uint8Array }[]> {
    const { replica, blocks, signal } = this.#c;
    const files = await filesOfPack(replica.state, blockId);
    const parts = [];
    try {
      for (const { ino, extents } of files) {
        for (const extent of extents) {
          parts.push({ ino, extent, data: await readPacked(blocks, extent, signal) });
        }
      }
      return parts;
    } catch (error) {
      signal.throwIfAborted();
      this.#failed(
        { err: error, block: toHex(blockId) },
        'a sparse pack could not be read; run: ringfs fsck',
      );
      return [];
    }
  }

  async #store({ parts, files, length }: NewPack): Promise<void> {
    const { replica, blocks, logger, signal } = this.#c;
    const meta = { seenIndex: () => replica.appliedIndex() };
    const value = { ...(await storePack({ meta, blocks }, concatBytes(parts), signal)), files };
    signal.throwIfAborted();
    const { outcome } = await proposeCommand(replica, { $case: 'repack', value });
    logger.debug(
      { block: toHex(value.blockId), bytes: length, files: outcome.value },
      'moved files to a new pack',
    );
  }
}
