import { BLOCK_IDS_PER_CALL_MAX, SMALL_RING_NODES_MAX } from '../../../../base/limits.ts';
import { idsByNode, Neighbours } from '../../../../content/ring/neighbours.ts';
import { takesBlocks } from '../../../../core/namespace/block-nodes.ts';
import { type LiveBlock, listLiveBlocks } from '../../../../core/namespace/read-reclaim.ts';
import { readForms, readTiers } from '../../../../core/namespace/tiers/read.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import { tierOf } from '../../../../core/tiers/tier.ts';
import type { RemovalCost } from '../../../../gen/ringfs/v1/admin.ts';
import type { BlockNodeState } from '../../../../gen/ringfs/v1/meta.ts';
import { TierMode } from '../../../../gen/ringfs/v1/tiers.ts';

/** Asks the block node at `address` which of the blocks it has. Throws if it does not answer. */
export type HasCopies = (
  address: string,
  blockIds: readonly Uint8Array[],
  signal: AbortSignal,
) => Promise<readonly boolean[]>;

export interface RemovalCostComponents {
  readonly state: RowSource;
  readonly hasCopies: HasCopies;
  /** Gets the part of all blocks that is checked. */
  readonly onChecked?: ((part: number) => void) | undefined;
}

const PAGE_BLOCKS = Math.min(4096, BLOCK_IDS_PER_CALL_MAX);

/**
 * Counts the blocks of files that would be lost, or have too few copies, if only the nodes `others`
 * were left. Throws if one does not answer, or if `signal` is aborted.
 */
export async function removalCost(
  { state, hasCopies, onChecked }: RemovalCostComponents,
  others: readonly BlockNodeState[],
  replicas: number,
  signal: AbortSignal,
): Promise<RemovalCost> {
  const cost: RemovalCost = { lostBlocks: 0, lostBytes: 0, thinBlocks: 0, thinBytes: 0 };
  const wanted = Math.min(replicas, others.filter(takesBlocks).length);
  const near = new Neighbours().among(others);
  const ask: Ask = (address, ids) => hasCopies(address, ids, signal);
  const rules = { state, others, wanted, ask };
  for (let after: Uint8Array | undefined; ; ) {
    const { live, last } = await listLiveBlocks(state, after, PAGE_BLOCKS);
    signal.throwIfAborted();
    if (last === undefined) return cost;
    after = last;
    let harmed = await harmOf(live, near, rules);
    // The last copy may be far from its owners, so all nodes are asked before a block counts as
    // lost.
    const lost = harmed.filter(({ isLost }) => isLost);
    if (others.length > SMALL_RING_NODES_MAX && lost.length > 0) {
      harmed = [...harmed.filter(({ isLost }) => !isLost), ...(await harmOf(lost, () => others, rules))];
    }
    for (const { length, isLost } of harmed) {
      cost[isLost ? 'lostBlocks' : 'thinBlocks']++;
      cost[isLost ? 'lostBytes' : 'thinBytes'] += length;
    }
    // The blocks come in the order of their identifiers, which are hashes.
    onChecked?.(last.subarray(0, 4).reduceRight((part, byte) => (part + byte) / 256, 0));
    signal.throwIfAborted();
  }
}

type Ask = (address: string, ids: readonly Uint8Array[]) => Promise<readonly boolean[]>;

interface Rules {
  readonly state: RowSource;
  readonly others: readonly BlockNodeState[];
  /** Copies of each block. */
  readonly wanted: number;
  readonly ask: Ask;
}

/** The blocks that would be lost or thin, according to the nodes that `near` names. */
async function harmOf(
  blocks: readonly LiveBlock[],
  near: (blockId: Uint8Array) => readonly BlockNodeState[],
  { state, others, wanted, ask }: Rules,
): Promise<(LiveBlock & { readonly isLost: boolean })[]> {
  if (blocks.length === 0) return [];
  const ids = blocks.map((block) => block.blockId);
  const copies = new Map<Uint8Array, BlockNodeState[]>(ids.map((id) => [id, []]));
  await Promise.all(
    [...idsByNode(ids, near)].map(async ([node, asked]) => {
      const present = await ask(node.info?.address ?? '', asked);
      for (const [at, id] of asked.entries()) if (present[at] === true) copies.get(id)!.push(node);
    }),
  );
  // After the copies: they go only once the block has a form.
  const [forms, tiers] = await Promise.all([readForms(state, ids), readTiers(state)]);
  const byId = new Map(others.map((node) => [node.info?.id, node]));
  return blocks.flatMap((block, at) => {
    const form = forms[at];
    const counts = form !== undefined && tierOf(tiers, form)?.mode !== TierMode.ABANDONED;
    const holders = form?.fragments.flatMap(({ node }) => byId.get(node) ?? []) ?? [];
    if (counts && holders.filter(takesBlocks).length === form.fragments.length) return [];
    const have = copies.get(block.blockId)!;
    const isLost = have.length === 0 && !(counts && holders.length >= form.dataFragments);
    return isLost || have.filter(takesBlocks).length < wanted ? { ...block, isLost } : [];
  });
}
