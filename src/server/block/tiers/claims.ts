import { CLAIM_INTERVAL_MS, RETRY_INTERVAL_MS } from './limits.ts';
import type { TierParts } from './parts.ts';
import type { Round, TaskPlan } from './task.ts';

/** Finds out whether this cluster is the owner of its buckets, and renews its claims. */
export class Claims implements TaskPlan {
  readonly name = 'the claim to a bucket';
  readonly #parts: TierParts;

  constructor(parts: TierParts) {
    this.#parts = parts;
  }

  occasion(): string | undefined {
    const { view, forms } = this.#parts;
    if (forms.buckets.length === 0) return undefined;
    return JSON.stringify([
      view.epoch,
      view.level,
      view.addresses,
      view.row.tiers.map(({ bucket }) => bucket),
    ]);
  }

  intervalMs(): number {
    return this.#parts.forms.refusal === undefined ? CLAIM_INTERVAL_MS : RETRY_INTERVAL_MS;
  }

  run(round: Round): Promise<void> {
    return round.each(this.#parts.forms.buckets, (bucket) => bucket.claim());
  }
}
