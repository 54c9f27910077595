import { TaskGroup } from '../base/async.ts';
import { concatBytes, fromHex, toHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import type { Random } from '../base/random.ts';
import type { Bundle } from '../gen/ringfs/v1/backup.ts';
import { type ObjectStore, ObjectStoreError } from '../ports/object-store.ts';
import { BUNDLE_BLOCKS_MAX, BUNDLE_BYTES, BUNDLES_IN_FLIGHT_MAX } from './limits.ts';

export interface BundleWriterComponents {
  readonly store: ObjectStore;
  readonly random: Random;
  /** Called when a bundle is durable. */
  readonly onStored: (bundle: Bundle) => Promise<void>;
}

/** Joins the forms of blocks to bundles, and stores these. The methods throw ObjectStoreError. */
export class BundleWriter {
  /** Of the stored bundles. */
  bytes = 0;
  readonly #c: BundleWriterComponents;
  readonly #puts = new TaskGroup(BUNDLES_IN_FLIGHT_MAX);
  #open = { size: 0, blocks: [] as Bundle['blocks'], forms: [] as Uint8Array[] };

  constructor(components: BundleWriterComponents) {
    this.#c = components;
  }

  async add(id: BlockId, form: Uint8Array): Promise<void> {
    const open = this.#open;
    open.blocks.push({ id: fromHex(id), offset: open.size, size: form.length });
    open.forms.push(form);
    open.size += form.length;
    if (open.size >= BUNDLE_BYTES || open.blocks.length === BUNDLE_BLOCKS_MAX) await this.#close();
  }

  /** Resolves when all that was added is durable. */
  async finish(): Promise<void> {
    if (this.#open.size > 0) await this.#close();
    await this.#puts.finish();
  }

  #close(): Promise<void> {
    const { store, random, onStored } = this.#c;
    const { size, blocks, forms } = this.#open;
    this.#open = { size: 0, blocks: [], forms: [] };
    // No name is used twice, so a late delete of a prune cannot hit a new bundle.
    const name = `data/${toHex(random.bytes(1))}/${toHex(random.bytes(15))}`;
    return this.#puts.start(async () => {
      await store.put(name, concatBytes(forms));
      if ((await store.get(name, { offset: size - 1, length: 1 }))?.length !== 1) {
        throw new ObjectStoreError(`the store does not give back ${name}, which was just written`);
      }
      this.bytes += size;
      await onStored({ name, size, blocks });
    });
  }
}
