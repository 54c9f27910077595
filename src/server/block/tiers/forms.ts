import type { BlockId } from '../../../base/ids.ts';
import type { Random } from '../../../base/random.ts';
import { blockOfForm, formOf } from '../../../content/block-form.ts';
import { FORM_NONCE_BYTES } from '../../../core/tiers/limits.ts';
import { isSameForm, tierOf } from '../../../core/tiers/tier.ts';
import { type Bucket, type Form, type Tier, TierMode } from '../../../gen/ringfs/v1/tiers.ts';
import type { HashedBlock } from '../../../ports/block-store.ts';
import type { Logger } from '../../../ports/logger.ts';
import { type ObjectStore, ObjectStoreError } from '../../../ports/object-store.ts';
import { BucketForms } from './bucket-forms.ts';
import type { CodedForms } from './coded-forms.ts';
import type { FormRow, FormRows } from './form-rows.ts';
import type { FormStore } from './form-store.ts';
import type { TierView } from './tier-view.ts';

export interface FormsComponents {
  readonly view: TierView;
  readonly rows: FormRows;
  readonly coded: CodedForms;
  readonly openBucket: (bucket: Bucket) => ObjectStore;
  readonly identity: () => string;
  readonly random: Random;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Reads and writes blocks as forms, in any tier. All methods throw ObjectStoreError. */
export class Forms {
  readonly #c: FormsComponents;
  readonly #buckets = new Map<string, BucketForms>();

  constructor(components: FormsComponents) {
    this.#c = components;
  }

  bucket(bucket: Bucket): BucketForms {
    const key = JSON.stringify(bucket);
    if (!this.#buckets.has(key)) this.#buckets.set(key, this.newBucket(bucket));
    return this.#buckets.get(key)!;
  }

  /** The caller closes it. */
  newBucket(bucket: Bucket): BucketForms {
    return new BucketForms({ ...this.#c, bucket, store: this.#c.openBucket(bucket) });
  }

  /** Those of the tiers that are not given up. */
  get buckets(): BucketForms[] {
    return this.#c.view.row.tiers.flatMap(({ bucket, mode }) =>
      bucket === undefined || mode === TierMode.ABANDONED ? [] : this.bucket(bucket),
    );
  }

  /** Undefined if the tier was given up. */
  storeOf(form: Form): FormStore | undefined {
    const tier = tierOf(this.#c.view.row, form);
    if (tier === undefined) throw new ObjectStoreError('this node has not heard of the tier yet');
    if (tier.mode === TierMode.ABANDONED) return undefined;
    return tier.bucket === undefined ? this.#c.coded : this.bucket(tier.bucket);
  }

  /** Undefined if the form is gone or damaged. */
  async read(id: BlockId, form: Form): Promise<HashedBlock | undefined> {
    const bytes = await this.storeOf(form)?.read(id, form);
    const block = bytes && blockOfForm(id, bytes);
    if (bytes !== undefined && block === undefined) {
      this.#c.logger.error({ block: id }, 'the form of a block is corrupt');
    }
    return block;
  }

  /**
   * Writes a new form, and then has the row name it in place of `row.form`. That is the commit
   * point. Returns the row afterwards, and whether it has this form. Also throws what FormRows
   * throws.
   */
  async write(
    block: HashedBlock,
    tier: Tier,
    row: FormRow,
    ofPut = false,
  ): Promise<FormRow & { readonly isNew: boolean }> {
    const { random, rows } = this.#c;
    const bytes = formOf(block);
    const name = { tier: tier.id, index: row.index, nonce: random.bytes(FORM_NONCE_BYTES) };
    const named = { ...name, length: block.data.length, size: bytes.length, dataFragments: 0, fragments: [] };
    const after = await this.storeOf(named)?.write(block.id, named, bytes);
    if (after === undefined) throw new ObjectStoreError(`the tier ${tier.name} was given up`);
    const now = await rows.change(block.id, { before: row.form, after, ofPut });
    return { ...now, isNew: isSameForm(now.form, after) };
  }

  close(): void {
    for (const bucket of this.#buckets.values()) bucket.close();
  }
}
