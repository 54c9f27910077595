import { ROUND_INTERVAL_MS } from './limits.ts';
import { type Round, TierChore } from './tier-chore.ts';

/** Deletes the objects of the dead forms in the share of this node. No row will name them again. */
export class DeadForms extends TierChore {
  readonly name = 'deletion';

  occasion(): string | undefined {
    return this.parts.view.row.tiers.some(({ use }) => use?.deadForms !== 0) ? '' : undefined;
  }

  override intervalMs(): number {
    return ROUND_INTERVAL_MS;
  }

  async run(round: Round): Promise<void> {
    const { view, rows, forms, counts } = this.parts;
    for await (const page of rows.list(view.share, true)) {
      const tiers = [...new Set(page.map(({ form }) => form.tier))];
      await round.each(tiers, async (tier) => {
        const dead = page.filter(({ form }) => form.tier === tier);
        await forms.storeOf(dead[0]!.form)?.delete(dead.map(({ id, form }) => [id, form]));
        await rows.forget(dead);
        counts.deleted += dead.length;
      });
    }
  }
}
