import { availableBytes, takesBlocks } from '../../../../core/namespace/block-nodes.ts';
import type { BlockNodeState } from '../../../../gen/ringfs/v1/meta.ts';
import type { Clock } from '../../../../ports/clock.ts';
import {
  BLOCK_CREDIT_BYTES,
  BLOCK_CREDIT_CHECK_MS,
  BLOCK_CREDIT_MARGIN_BYTES,
  BLOCK_NODE_ALIVE_MS,
} from '../../limits.ts';

/**
 * The bytes of blocks that a mount may have answered and not stored yet. Mounts have this credit
 * only while the fullest node has room for the credits of all of them, and for the writes that the
 * reports of the nodes do not show yet. So a ring that fills up ends the credits before it is full,
 * and close(2) then reports ENOSPC.
 */
export class BlockCredit {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #states: () => Promise<readonly BlockNodeState[]>;
  #last = { roomBytes: 0, atMs: Number.NEGATIVE_INFINITY };
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'nowMs'>, states: () => Promise<readonly BlockNodeState[]>) {
    this.#clock = clock;
    this.#states = states;
  }

  /** The credit of each of `mounts`. A ping cannot wait, so it follows from the last check. */
  bytes(mounts: number): number {
    const now = this.#clock.nowMs();
    if (now - this.#checkedMs >= BLOCK_CREDIT_CHECK_MS) void this.#check(now);
    const { roomBytes, atMs } = this.#last;
    const fits = roomBytes >= BLOCK_CREDIT_MARGIN_BYTES + (mounts + 1) * BLOCK_CREDIT_BYTES;
    return fits && now - atMs <= BLOCK_NODE_ALIVE_MS ? BLOCK_CREDIT_BYTES : 0;
  }

  /** Never rejects. Without a majority of the nodes, puts may wait, so there is no room. */
  async #check(atMs: number): Promise<void> {
    this.#checkedMs = atMs;
    const nodes = (await this.#states().catch(() => [])).filter(takesBlocks);
    const rooms = nodes.flatMap(({ info, alive }) => (alive && info ? [availableBytes(info)] : []));
    this.#last = { roomBytes: 2 * rooms.length > nodes.length ? Math.min(...rooms) : 0, atMs };
  }
}
