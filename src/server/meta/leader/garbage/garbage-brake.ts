import { readCluster } from '../../../../core/namespace/read.ts';
import { readReclaim } from '../../../../core/namespace/read-reclaim.ts';
import { isImplausible } from '../../../../core/namespace/suspect-copies.ts';
import type { BlockCopy, GarbageHold } from '../../../../gen/ringfs/v1/namespace.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { proposeCommand } from '../../replica/propose.ts';
import type { Replica } from '../../replica/replica.ts';

const ALARM =
  'garbage collection has stopped, because implausibly many blocks belong to no file. If the metadata is ' +
  'old or wrong, restore the right one. To delete these blocks, run: ringfs gc --release';

/**
 * Stops the collection of copies without a row when there are too many, until an operator releases
 * it. The cluster row keeps the brake for later leaders.
 */
export class GarbageBrake {
  readonly #replica: Replica;
  readonly #logger: Logger;
  #hold: GarbageHold | undefined;
  /** The highest upload index of the copies that were held back in this term. */
  #heldUpTo = 0;

  constructor({ replica, logger }: { readonly replica: Replica; readonly logger: Logger }) {
    this.#replica = replica;
    this.#logger = logger;
  }

  /** Reads the brake that an earlier leader has left. */
  async load(): Promise<GarbageHold> {
    if (this.#hold !== undefined) return this.#hold;
    const cluster = await readCluster(this.#replica.state);
    this.#hold ??= cluster?.garbageHold ?? { found: 0 };
    return this.#hold;
  }

  alarm(): string | undefined {
    return (this.#hold?.found ?? 0) > 0 ? ALARM : undefined;
  }

  /**
   * Whether those of `rowless` with an upload index up to `old` may be condemned. All were found
   * among `listed` copies of a node. Must be called after a read barrier. Throws what propose
   * throws.
   */
  async allows(rowless: readonly BlockCopy[], listed: number, old: number): Promise<boolean> {
    const replica = this.#replica;
    const [cluster, reclaim] = await Promise.all([readCluster(replica.state), readReclaim(replica.state)]);
    const { found, releasedUpTo } = await this.load();
    const recovered = cluster?.epoch !== undefined;
    const appliedIndex = replica.appliedIndex();
    const evidence = { listed, rowless, appliedIndex, recovered, releasedUpTo, reclaim };
    if (found === 0 && !isImplausible(evidence)) return true;
    // Young copies may still get their commits, so they raise no alarm. But they hold back the old
    // ones. Otherwise the copies of a lost history would go a few at a time, as each becomes old.
    const suspects = rowless.filter(({ uploadedAt }) => uploadedAt <= old || uploadedAt > appliedIndex);
    if (found === 0 && !isImplausible({ ...evidence, rowless: suspects })) return false;
    this.#heldUpTo = Math.max(this.#heldUpTo, ...rowless.map(({ uploadedAt }) => uploadedAt));
    if (found > 0) return false;
    this.#logger.error({ withoutRow: suspects.length, listed }, ALARM);
    await this.#set({ found: suspects.length, releasedUpTo });
    return false;
  }

  /** Gives up all copies without a row that exist now. Throws what propose throws. */
  async release(): Promise<void> {
    const { releasedUpTo = 0 } = await this.load();
    const upTo = Math.max(releasedUpTo, this.#heldUpTo, this.#replica.appliedIndex());
    await this.#set({ found: 0, releasedUpTo: upTo });
    this.#logger.warn({ upTo }, 'blocks that belong to no file were released for deletion');
  }

  async #set(hold: GarbageHold): Promise<void> {
    this.#hold = hold;
    await proposeCommand(this.#replica, { $case: 'setGarbageHold', value: { hold } });
  }
}
