import { type Deferred, deferred } from '../../base/async.ts';
import { concatBytes } from '../../base/bytes.ts';
import { FILES_PER_PACK_MAX, PACK_BYTES_MAX } from '../../base/limits.ts';
import { wholeBlock } from '../../content/block-cutter.ts';
import { type BlockTarget, type Stored, storeBlocks, storePack } from '../../content/block-upload.ts';
import { packReferences, smallExtents } from '../../content/small-files.ts';
import type { Group } from './gatherer.ts';

/** The content of a small file on its way into the block ring. */
export interface Upload {
  readonly bytes: Uint8Array;
  readonly stored: Deferred<Stored>;
}

export const newUpload = (bytes: Uint8Array): Upload => ({ bytes, stored: deferred<Stored>() });

/** Stores the contents of several files as one pack. A lone one gets a block of its own. */
export class SharedPack implements Group<Upload> {
  readonly #target: BlockTarget;
  readonly #uploads: Upload[] = [];
  #bytes = 0;

  constructor(target: BlockTarget) {
    this.#target = target;
  }

  tryAdd(upload: Upload): boolean {
    const bytes = this.#bytes + upload.bytes.length;
    if (bytes > PACK_BYTES_MAX || this.#uploads.length === FILES_PER_PACK_MAX) return false;
    this.#uploads.push(upload);
    this.#bytes = bytes;
    return true;
  }

  async send(): Promise<void> {
    try {
      const results = await this.#store(this.#uploads.map(({ bytes }) => bytes));
      for (const [at, { stored }] of this.#uploads.entries()) stored.resolve(results[at]!);
    } catch (thrown) {
      for (const { stored } of this.#uploads) stored.reject(thrown);
    }
  }

  async #store(contents: readonly Uint8Array[]): Promise<Stored[]> {
    if (contents.length === 1) return [await storeBlocks(this.#target, [wholeBlock(contents[0]!)])];
    const files = contents.map((data) => smallExtents(this.#target.blocks, data, true));
    const pack = await storePack(this.#target, concatBytes(files.flat().map(({ inline }) => inline)));
    const refer = packReferences(pack);
    return files.map((extents) => ({ extents: extents.map(refer), uploadedAt: pack.uploadedAt }));
  }
}
