import { BLOCK_IDS_PER_CALL_MAX } from '../../base/limits.ts';
import { takesBlocks } from '../../core/namespace/block-nodes.ts';
import { type LiveBlock, listLiveBlocks } from '../../core/namespace/read-reclaim.ts';
import { readForms, readTiers } from '../../core/namespace/tiers/read.ts';
import type { RowSource } from '../../core/namespace/types.ts';
import { tierOf } from '../../core/tiers/tier.ts';
import type { RemovalCost } from '../../gen/ringfs/v1/admin.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import { TierMode } from '../../gen/ringfs/v1/tiers.ts';

/** Asks the block node at `address` which of the blocks it has. Throws if it does not answer. */
export type HasCopies = (
  address: string,
  blockIds: readonly Uint8Array[],
  signal: AbortSignal,
) => Promise<readonly boolean[]>;

export interface RemovalCostComponents {
  readonly state: RowSource;
  readonly hasCopies: HasCopies;
}

const PAGE_BLOCKS = Math.min(4096, BLOCK_IDS_PER_CALL_MAX);

/**
 * Counts the blocks of files that would be lost, or have too few copies, if only the nodes `others`
 * were left. It asks each of them for each block. Throws if one does not answer, or if `signal` is
 * aborted.
 */
export async function removalCost(
  { state, hasCopies }: RemovalCostComponents,
  others: readonly BlockNodeState[],
  replicas: number,
  signal: AbortSignal,
): Promise<RemovalCost> {
  const cost: RemovalCost = { lostBlocks: 0, lostBytes: 0, thinBlocks: 0, thinBytes: 0 };
  const taking = others.filter(takesBlocks).length;
  const wanted = Math.min(replicas, taking);
  for (let after: Uint8Array | undefined; ; ) {
    const { live, last } = await listLiveBlocks(state, after, PAGE_BLOCKS);
    signal.throwIfAborted();
    if (last === undefined) return cost;
    after = last;
    await addPage(cost, live, { state, others, wanted }, (node, ids) => hasCopies(node, ids, signal));
    signal.throwIfAborted();
  }
}

async function addPage(
  cost: RemovalCost,
  blocks: readonly LiveBlock[],
  {
    state,
    others,
    wanted,
  }: { readonly state: RowSource; readonly others: readonly BlockNodeState[]; readonly wanted: number },
  ask: (address: string, ids: readonly Uint8Array[]) => Promise<readonly boolean[]>,
): Promise<void> {
  if (blocks.length === 0) return;
  const ids = blocks.map((block) => block.blockId);
  const answers = await Promise.all(others.map((node) => ask(node.info?.address ?? '', ids)));
  const copies = (i: number, counts: (node: BlockNodeState) => boolean): number =>
    others.filter((node, k) => answers[k]![i] === true && counts(node)).length;
  // After the copies: they go only once the block has a form.
  const [forms, tiers] = await Promise.all([readForms(state, ids), readTiers(state)]);
  for (const [i, { length }] of blocks.entries()) {
    const form = forms[i];
    const counts = form !== undefined && tierOf(tiers, form)?.mode !== TierMode.ABANDONED;
    const holders = others.filter(({ info }) => form?.fragments.some(({ node }) => node === info?.id));
    if (counts && holders.filter(takesBlocks).length === form.fragments.length) continue;
    if (copies(i, () => true) === 0 && !(counts && holders.length >= form.dataFragments)) {
      cost.lostBlocks++;
      cost.lostBytes += length;
    } else if (copies(i, takesBlocks) < wanted) {
      cost.thinBlocks++;
      cost.thinBytes += length;
    }
  }
}
