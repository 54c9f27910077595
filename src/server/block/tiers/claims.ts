import { CLAIM_INTERVAL_MS, RETRY_INTERVAL_MS } from './limits.ts';
import { type Round, TierChore } from './tier-chore.ts';

/** Finds out whether this cluster is the owner of its buckets, and renews its claims. */
export class Claims extends TierChore {
  readonly name = 'the claim to a bucket';
  /** The totals of the buckets at the last round. */
  #claimedUse = '';

  occasion(): string | undefined {
    const { view, forms } = this.parts;
    if (forms.buckets.length === 0) return undefined;
    return JSON.stringify([
      view.epoch,
      view.level,
      view.addresses,
      view.row.tiers.map(({ bucket }) => bucket),
    ]);
  }

  /** A change of a bucket is claimed soon. An image that lacks the change is then no owner. */
  override intervalMs(): number {
    const isSettled = this.parts.forms.refusal === undefined && this.#use() === this.#claimedUse;
    return isSettled ? CLAIM_INTERVAL_MS : RETRY_INTERVAL_MS;
  }

  run(round: Round): Promise<void> {
    this.#claimedUse = this.#use();
    return round.each(this.parts.forms.buckets, (bucket) => bucket.claim());
  }

  #use(): string {
    return JSON.stringify(this.parts.view.row.tiers.map(({ bucket, use }) => bucket && use));
  }
}
