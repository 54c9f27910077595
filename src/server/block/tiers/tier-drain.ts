import type { BlockId } from '../../../base/ids.ts';
import { isActive, isSameForm, tierOf } from '../../../core/tiers/tier.ts';
import { type Form, type Tier, TierMode } from '../../../gen/ringfs/v1/tiers.ts';
import { belongsInto } from './conversion.ts';
import { RETRY_INTERVAL_MS } from './limits.ts';
import { type Round, TierChore } from './tier-chore.ts';

/**
 * Takes the blocks of this node's share out of draining tiers: into the active tier, or else the
 * ring.
 */
export class TierDrain extends TierChore {
  readonly name = 'the drain';

  occasion(): string | undefined {
    const tiers = this.parts.view.row.tiers.filter((tier) => !isActive(tier) && tier.use?.forms !== 0);
    return tiers.map(({ modeSince }) => modeSince).join() || undefined;
  }

  override intervalMs(): number {
    return RETRY_INTERVAL_MS;
  }

  async run(round: Round): Promise<void> {
    const { view, rows } = this.parts;
    for await (const page of rows.list(view.share, false)) {
      await round.each(page, async ({ id, form }) => {
        const tier = tierOf(view.row, form);
        if (tier !== undefined && !isActive(tier)) await this.#move(id, form, tier);
      });
    }
  }

  async #move(id: BlockId, form: Form, from: Tier): Promise<void> {
    const { rows, forms, copies, rateLimiter, counts, signal } = this.parts;
    if (from.mode === TierMode.ABANDONED) return void (await rows.change(id, { before: form }));
    await rateLimiter.take(form.length, signal);
    const block = (await forms.read(id, form)) ?? (await copies.fetch(id));
    const row = await rows.read(id);
    if (!isSameForm(row.form, form)) return;
    if (block === undefined) return;
    const to = await forms.writableTier();
    if (to !== undefined && belongsInto(this.parts, to, form.length)) {
      counts.drained += Number((await forms.write(block, to, row)).isNew);
      return;
    }
    await copies.store(block, row.index);
    counts.drained += Number(
      (await rows.change(id, { before: form, uploadedAt: row.index })).form === undefined,
    );
  }
}
