import type { BlockId } from '../../../base/ids.ts';
import { pagesOf } from '../../../content/id-ranges.ts';
import { COLD_BLOCK_BYTES_MIN, FORM_QUESTIONS_MAX, TIER_TIMES_PER_AGE } from '../../../core/tiers/limits.ts';
import { isSameForm } from '../../../core/tiers/tier.ts';
import { FormState, type Tier } from '../../../gen/ringfs/v1/tiers.ts';
import type { BlockEntry } from '../../../ports/block-store.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import { REPAIR_PAGE_PAUSE_MS } from '../limits.ts';
import type { FormRow } from './form-rows.ts';
import { CONVERT_INTERVAL_MS_MAX, CONVERT_PAUSE_MS_PER_COPY, ROUND_INTERVAL_MS } from './limits.ts';
import type { TierParts } from './parts.ts';
import { type Round, TierChore } from './tier-chore.ts';

/** Whether a block of this length belongs into the tier. */
export const belongsInto = ({ options }: TierParts, tier: Tier, length: number): boolean =>
  tier.writeThrough || length >= (options.coldBytesMin ?? COLD_BLOCK_BYTES_MIN);

/**
 * Walks over the copies of this node. Gives old blocks a form, and deletes the copies that one
 * replaces.
 */
export class Conversion extends TierChore {
  readonly name = 'conversion';
  /** Copies that the last walk has found too young or too small. */
  #passedOver = 0;

  occasion(): string | undefined {
    const tier = this.parts.view.active;
    return tier && `${tier.id} ${tier.afterSeconds}`;
  }

  override intervalMs(): number {
    const ageMs = (this.parts.view.active?.afterSeconds ?? 0) * 1000;
    const byAge = Math.min(ageMs / TIER_TIMES_PER_AGE, CONVERT_INTERVAL_MS_MAX);
    return Math.max(ROUND_INTERVAL_MS, byAge, this.#passedOver * CONVERT_PAUSE_MS_PER_COPY);
  }

  async run(round: Round): Promise<void> {
    const { view, forms, local, rows, timers, signal } = this.parts;
    this.#passedOver = 0;
    for await (const page of pagesOf(local.store, FORM_QUESTIONS_MAX)) {
      const { epoch } = view;
      const tier = await forms.writableTier();
      if (tier === undefined) return;
      const due = page.filter(
        ({ uploadedAt, length }) => uploadedAt < view.dueBelow && belongsInto(this.parts, tier, length),
      );
      this.#passedOver += page.length - due.length;
      const found = await Promise.all(due.map(async (copy) => ({ copy, row: await rows.read(copy.id) })));
      await round.each(found, ({ copy, row }) => this.#settle(tier, copy, { ...row, epoch }));
      if (page.length < FORM_QUESTIONS_MAX) return;
      await timers.sleep(REPAIR_PAGE_PAUSE_MS, signal);
    }
  }

  async #settle(tier: Tier, copy: BlockEntry, row: FormRow & { readonly epoch: string }): Promise<void> {
    const { forms, local, view, rateLimiter, signal } = this.parts;
    const { form } = row;
    if (form === undefined) return await this.#convert(tier, copy);
    if (!row.replacesCopies) return;
    // A code with a node that is away replaces no copies, and is not worth reading in each round.
    if (form.dataFragments > 0 && (await forms.look(copy.id, form)) === FormState.THIN) return;
    if (view.crowded(form).length > 0) return;
    await rateLimiter.take(copy.length, signal);
    const state = await forms.prove(copy.id, form);
    if (state === FormState.LOST) return await this.#convert(tier, copy, row);
    if (state === FormState.UNAVAILABLE) throw new ObjectStoreError(`the tier ${tier.name} does not answer`);
    if (state !== FormState.WHOLE || view.epoch !== row.epoch) return;
    // A mark or a drain has a higher index than the row. From then on, only copies with that index
    // count.
    await local.dropCold(copy.id, row.index + 1);
  }

  async #convert(tier: Tier, { id, length }: BlockEntry, lost?: FormRow): Promise<void> {
    const { rows, forms, local, rateLimiter, counts, signal } = this.parts;
    if (!(await this.#isFirstWithCopy(id))) return;
    await rateLimiter.take(length, signal);
    // The page may be minutes old, and the name of a form needs a recent index.
    const row = await rows.read(id);
    if (!row.live || !isSameForm(row.form, lost?.form)) return;
    const block = await local.getVerified(id);
    if (typeof block === 'string') return;
    if (!(await forms.write(block, tier, row)).isNew) return;
    counts.converted++;
    counts.convertedBytes += length;
  }

  async #isFirstWithCopy(id: BlockId): Promise<boolean> {
    const { copies, nodeId } = this.parts;
    for (const owner of await copies.owners(id)) {
      if (owner.nodeId === nodeId) return true;
      if ((await copies.has(owner, id)) !== false) return false;
    }
    return true;
  }
}
