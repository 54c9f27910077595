import { compareBytes, toHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { blockOfForm } from '../../../content/block-form.ts';
import { FORM_QUESTIONS_MAX } from '../../../core/tiers/limits.ts';
import { parseObjectName } from '../../../core/tiers/names.ts';
import { haveOneName } from '../../../core/tiers/tier.ts';
import { type Form, FormState, type FoundObject, Verdict } from '../../../gen/ringfs/v1/tiers.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import type { BucketForms } from './bucket-forms.ts';
import { type Round, TierChore } from './tier-chore.ts';

interface Listed extends FoundObject {
  readonly name: string;
}

/** A bucket, or the fragments of this node. */
interface Place {
  /** The whole form to which an object belongs. Undefined if it is gone. */
  read(id: BlockId, object: Listed): Promise<Uint8Array | undefined>;
  /** Resolves with false if the place belongs to another copy of the cluster. */
  delete(names: readonly string[]): Promise<boolean>;
}

/**
 * Finds objects that no row names: in this node's share of each bucket, and among its fragments.
 * They are left by failed writes, rebuilds, and deletes while a node was away. After a recovery of
 * the metadata, one may be all that is left of a block. That block goes back into the ring.
 */
export class Sweep extends TierChore {
  readonly name = 'the sweep';

  /** A recovery may have taken the row of the tier too, so fragments are swept without one. */
  occasion(): string {
    const { epoch, row } = this.parts.view;
    return `${epoch} ${row.lastId}`;
  }

  async run(round: Round): Promise<void> {
    const { coded, forms, files } = this.parts;
    const place: Place = {
      read: (id, object) => coded.find(id, object),
      delete: (names) => files.delete(names).then(() => true),
    };
    await this.#sweep(round, place, files.list(''));
    await round.each(forms.buckets, (bucket) => this.#sweepBucket(round, bucket));
  }

  async #sweepBucket(round: Round, bucket: BucketForms): Promise<void> {
    const { share } = this.parts.view;
    if (share === undefined) return;
    const place: Place = {
      read: (_, { name }) => bucket.get(name),
      delete: (names) => bucket.deleteNames(names),
    };
    await this.#sweep(round, place, bucket.names(share.from), share.below);
  }

  async #sweep(round: Round, place: Place, names: AsyncIterable<string>, below?: Uint8Array): Promise<void> {
    const page: Listed[] = [];
    for await (const name of names) {
      const object = parseObjectName(name, this.parts.nodeId);
      if (object === undefined) continue;
      if (below?.length && compareBytes(object.blockId, below) >= 0) break;
      if (page.push({ ...object, name }) === FORM_QUESTIONS_MAX) {
        await this.#judge(round, place, page.splice(0));
      }
    }
    if (page.length > 0) await this.#judge(round, place, page);
  }

  async #judge(round: Round, place: Place, page: readonly Listed[]): Promise<void> {
    const { rows, counts } = this.parts;
    const { verdicts, forms, index } = await rows.judge(page);
    const garbage = page.filter((_, at) => verdicts[at] === Verdict.GARBAGE);
    const needed = [...page.keys()].filter(
      (at) => verdicts[at] === Verdict.SPARE || verdicts[at] === Verdict.UNNAMED,
    );
    await round.each(needed, async (at) => {
      const isSpare = await this.#secure(place, page[at]!, forms[at]!.form, index);
      if (isSpare && verdicts[at] === Verdict.SPARE) garbage.push(page[at]!);
    });
    if (garbage.length > 0 && (await place.delete(garbage.map(({ name }) => name)))) {
      counts.deleted += garbage.length;
    }
  }

  /** Makes sure that the block does not depend on this object. Returns false if it still may. */
  async #secure(place: Place, object: Listed, named: Form | undefined, index: number): Promise<boolean> {
    const { forms, copies, logger } = this.parts;
    const id = toHex(object.blockId) as BlockId;
    const state = named && (await forms.prove(id, named));
    if (state === FormState.WHOLE) return true;
    if (state === FormState.THIN) return !haveOneName(named!, object);
    if (state === FormState.UNAVAILABLE) throw new ObjectStoreError(`the form of ${id} cannot be seen`);
    const owners = await copies.owners(id);
    const held = await Promise.all(owners.map((owner) => copies.has(owner, id)));
    const hasGoodCopy = held.includes(true) && (await copies.fetch(id)) !== undefined;
    if (hasGoodCopy && held.every((has) => has === true)) return true;
    const bytes = await place.read(id, object);
    const block = bytes && blockOfForm(id, bytes);
    if (block === undefined) return hasGoodCopy;
    await copies.store(block, index);
    if (!held.includes(true)) logger.warn({ block: id }, 'restored a block from an object that no row names');
    return true;
  }
}
