import { getOrInsert } from '../../../base/get-or-insert.ts';
import type { BlockId } from '../../../base/ids.ts';
import type { Random } from '../../../base/random.ts';
import { blockOfForm, formOf } from '../../../content/block-form.ts';
import { FORM_NONCE_BYTES } from '../../../core/tiers/limits.ts';
import { isSameForm, tierOf } from '../../../core/tiers/tier.ts';
import { type Bucket, type Form, FormState, type Tier, TierMode } from '../../../gen/ringfs/v1/tiers.ts';
import type { HashedBlock } from '../../../ports/block-store.ts';
import type { Logger } from '../../../ports/logger.ts';
import { type ObjectStore, ObjectStoreError } from '../../../ports/object-store.ts';
import { BucketForms } from './bucket-forms.ts';
import type { CodedForms } from './coded-forms.ts';
import type { FormRow, FormRows } from './form-rows.ts';
import type { FormStore } from './form-store.ts';
import { LOST_FORMS_MAX } from './limits.ts';
import type { TierView } from './tier-view.ts';

export interface FormsComponents {
  readonly view: TierView;
  readonly rows: FormRows;
  readonly coded: CodedForms;
  readonly openBucket: (bucket: Bucket) => ObjectStore;
  readonly random: Random;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Reads and writes blocks as forms, in any tier. All methods throw ObjectStoreError. */
export class Forms {
  /** Forms that were found gone or damaged. Their rows may have changed since: see Losses. */
  readonly suspects = new Map<BlockId, Form>();
  readonly #c: FormsComponents;
  readonly #buckets = new Map<string, BucketForms>();

  constructor(components: FormsComponents) {
    this.#c = components;
  }

  bucket(bucket: Bucket): BucketForms {
    return getOrInsert(this.#buckets, JSON.stringify(bucket), () => this.newBucket(bucket));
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

  /** Why this cluster only reads one of its buckets, for people. */
  get refusal(): string | undefined {
    return this.buckets.find(({ marker }) => marker.refusal !== undefined)?.marker.refusal;
  }

  /** The active tier, unless its bucket belongs to another copy of the cluster. */
  async writableTier(): Promise<Tier | undefined> {
    const tier = this.#c.view.active;
    return tier?.bucket === undefined || (await this.bucket(tier.bucket).isOwned()) ? tier : undefined;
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
    if (block === undefined) this.#suspect(id, form);
    else if (isSameForm(this.suspects.get(id), form)) this.suspects.delete(id);
    return block;
  }

  /** Whether the parts of a form are there. It reads no content, so it justifies no deletion. */
  async look(id: BlockId, form: Form): Promise<FormState> {
    const state = (await this.storeOf(form)?.look(id, form)) ?? FormState.LOST;
    if (state === FormState.LOST) this.#suspect(id, form);
    return state;
  }

  /**
   * Reads the form, and compares it with the hash of its block. Only this proof lets a form replace
   * other data: a copy, another form, or the content of a put.
   */
  async prove(id: BlockId, form: Form): Promise<FormState> {
    // A read of a code passes over the parity.
    const parts = form.dataFragments > 0 ? await this.#c.coded.look(id, form, true) : FormState.WHOLE;
    if (parts === FormState.UNAVAILABLE) return parts;
    try {
      return (await this.read(id, form)) === undefined ? FormState.LOST : parts;
    } catch (error) {
      if (error instanceof ObjectStoreError) return FormState.UNAVAILABLE;
      throw error;
    }
  }

  #suspect(id: BlockId, form: Form): void {
    if (this.suspects.size < LOST_FORMS_MAX || this.suspects.has(id)) this.suspects.set(id, form);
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
    // The change ends the former form, which may be all that the block has.
    if (row.form !== undefined && (await this.prove(block.id, after)) !== FormState.WHOLE) {
      // Each further try would take space until the next sweep.
      await this.storeOf(after)?.delete([[block.id, after]]);
      throw new ObjectStoreError(`the tier ${tier.name} does not give back what was just written`);
    }
    const now = await rows.change(block.id, { before: row.form, after, ofPut });
    return { ...now, isNew: isSameForm(now.form, after) };
  }

  close(): void {
    for (const bucket of this.#buckets.values()) bucket.close();
  }
}
