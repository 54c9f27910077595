import type { BlockId } from '../../../base/ids.ts';
import { isSameForm } from '../../../core/tiers/tier.ts';
import { type Form, FormState } from '../../../gen/ringfs/v1/tiers.ts';
import { RETRY_INTERVAL_MS } from './limits.ts';
import type { TierParts } from './parts.ts';
import type { StoredSuspects } from './stored-suspects.ts';
import { type Round, TierChore } from './tier-chore.ts';

/**
 * Follows up the forms that a reader, a chore or fsck has found gone or damaged. A form is written
 * again if its block has a copy. Otherwise it counts as lost for as long as the block is in use.
 */
export class Losses extends TierChore {
  readonly name = 'the repair of a tier';
  readonly #stored: StoredSuspects;
  /** The suspects that a second read has confirmed. */
  readonly #lost = new Map<BlockId, Form>();

  constructor(parts: TierParts, stored: StoredSuspects) {
    super(parts);
    this.#stored = stored;
  }

  get count(): number {
    return [...this.parts.forms.suspects.keys()].filter(
      (id) => this.#lost.has(id) || this.#stored.inherited.has(id),
    ).length;
  }

  occasion(): string | undefined {
    return this.parts.forms.suspects.size + this.#lost.size > 0 || !this.#stored.isEmpty ? '' : undefined;
  }

  override intervalMs(): number {
    return RETRY_INTERVAL_MS;
  }

  async run(round: Round): Promise<void> {
    const { forms, rows } = this.parts;
    const { suspects } = forms;
    await this.#stored.save();
    const found = await Promise.all(
      [...suspects].map(async ([id, form]) => ({ id, form, row: await rows.read(id) })),
    );
    await round.each(found, async ({ id, form, row }) => {
      // A form that was replaced or collected during a read is no loss.
      if (!row.live || !isSameForm(row.form, form)) suspects.delete(id);
      else if (!isSameForm(this.#lost.get(id), form)) await this.heal(id);
      this.#stored.inherited.delete(id);
    });
    for (const id of this.#lost.keys()) if (!suspects.has(id)) this.#lost.delete(id);
  }

  /** Replaces the form of a block if it is lost. Throws ObjectStoreError, BlockRequestError. */
  async heal(id: BlockId): Promise<void> {
    const { forms, rows, copies } = this.parts;
    const { form } = await rows.read(id);
    if (form === undefined || (await forms.prove(id, form)) !== FormState.LOST) return;
    const [block, tier] = [await copies.fetch(id), await forms.writableTier()];
    const row = await rows.read(id);
    if (!row.live || !isSameForm(row.form, form)) return;
    if (block === undefined || tier === undefined) this.#lost.set(id, form);
    else if ((await forms.write(block, tier, row)).isNew) forms.suspects.delete(id);
  }
}
