/** How reads, puts and lookups go around block nodes that are dead or slow. */

import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import type { PeerDelays } from '../../content/ring/peer-delays.ts';

export interface NodeKnowledge {
  readonly pool: Pick<BlockNodePool, 'down'>;
  readonly delays: Pick<PeerDelays, 'avoids'>;
}

/** Nodes are asked in this order: sound ones (0), slow ones, and dead ones. None is left out. */
export function latenessOf({ pool, delays }: NodeKnowledge, address: string): number {
  return (pool.down(address) ? 2 : 0) + (delays.avoids(address) ? 1 : 0);
}

/** Whether a transfer that waits for `address` should begin at `next` too. */
export function isOutrun(
  known: NodeKnowledge & { readonly delays: PeerDelays },
  address: string,
  next: string | undefined,
): boolean {
  return next !== undefined && known.delays.shouldLeave(address) && latenessOf(known, next) === 0;
}

/** The nodes that a transfer avoids. There are none if its first choice is no better. */
export function passedOver({ delays }: NodeKnowledge, ordered: readonly string[]): readonly string[] {
  const [first, ...others] = ordered;
  return first === undefined || delays.avoids(first)
    ? []
    : others.filter((address) => delays.avoids(address));
}
