import { toHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { isActive, isSameForm, tierOf } from '../../../core/tiers/tier.ts';
import { type Form, type Tier, TierMode } from '../../../gen/ringfs/v1/tiers.ts';
import type { Conversion } from './conversion.ts';
import { RETRY_INTERVAL_MS } from './limits.ts';
import type { TierParts } from './parts.ts';
import { type Round, TierChore } from './tier-chore.ts';

/**
 * Takes the blocks of this node's share out of draining tiers: into the active tier, or else the
 * ring.
 */
export class TierDrain extends TierChore {
  readonly name = 'the drain';
  readonly #conversion: Conversion;

  constructor(parts: TierParts, conversion: Conversion) {
    super(parts);
    this.#conversion = conversion;
  }

  occasion(): string | undefined {
    const tiers = this.parts.view.row.tiers.filter((tier) => !isActive(tier) && tier.use?.forms !== 0);
    return tiers.map(({ modeSince }) => modeSince).join() || undefined;
  }

  intervalMs(): number {
    return RETRY_INTERVAL_MS;
  }

  async run(round: Round): Promise<void> {
    const { view, rows } = this.parts;
    if (view.share === undefined) return;
    for await (const page of rows.list(view.share, false)) {
      await round.each(page, async ({ blockId, form }) => {
        const tier = tierOf(view.row, form!);
        if (tier !== undefined && !isActive(tier)) {
          await this.#move(toHex(blockId) as BlockId, form!, tier);
        }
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
    if (to !== undefined && this.#conversion.takes(to, form.length)) {
      counts.drained += Number((await forms.write(block, to, row)).isNew);
      return;
    }
    await copies.store(block, row.index);
    counts.drained += Number(
      (await rows.change(id, { before: form, uploadedAt: row.index })).form === undefined,
    );
  }
}
