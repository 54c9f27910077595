import { marginOf } from '../../core/tiers/members.ts';
import { isActive } from '../../core/tiers/tier.ts';
import type { TierStatus } from '../../gen/ringfs/v1/admin.ts';
import type { TierWork } from '../../gen/ringfs/v1/tiers.ts';
import { counter, flag, gauge, type MetricFamily } from '../../ports/metrics.ts';

/** Of the leader. None without tiers. */
export function tierMetrics(statuses: readonly TierStatus[]): MetricFamily[] {
  const tiers = statuses.flatMap(({ tier, absent }) => (tier === undefined ? [] : { ...tier, absent }));
  const ofEach = (
    name: string,
    help: string,
    pick: (tier: (typeof tiers)[number]) => number | undefined,
  ): MetricFamily =>
    gauge(
      name,
      `On the leader: ${help}`,
      tiers.flatMap((tier) => {
        const value = pick(tier);
        return value === undefined ? [] : { labels: { tier: tier.name }, value };
      }),
    );
  if (tiers.length === 0) return [];
  return [
    ofEach('ringfs_tier_active', '1 if the tier takes blocks', (tier) => flag(isActive(tier))),
    ofEach('ringfs_tier_blocks', 'blocks in the tier', ({ use }) => use?.forms),
    ofEach('ringfs_tier_content_bytes', 'content of these blocks', ({ use }) => use?.contentBytes),
    ofEach('ringfs_tier_stored_bytes', 'what they take, with parity', ({ use }) => use?.storedBytes),
    ofEach(
      'ringfs_tier_deleting_blocks',
      'deleted blocks that are still in the tier',
      ({ use }) => use?.deadForms,
    ),
    ofEach('ringfs_tier_margin', 'nodes with fragments that may still fail', (tier) =>
      marginOf(tier, tier.absent),
    ),
  ];
}

/** Of a block node. */
export const tierWorkMetrics = (work: TierWork): MetricFamily[] => [
  gauge('ringfs_tier_problem', '1 if work on a tier fails on this node', flag(work.problem !== '')),
  counter('ringfs_tier_converted_total', 'Blocks that this node has put into a tier', work.converted),
  counter('ringfs_tier_converted_bytes_total', 'Content of these blocks', work.convertedBytes),
  counter('ringfs_tier_rebuilt_total', 'Fragments that this node has rebuilt', work.rebuilt),
  counter('ringfs_tier_drained_total', 'Blocks that this node has taken out of a tier', work.drained),
  counter(
    'ringfs_tier_deleted_total',
    'Blocks and leftovers that this node has deleted in tiers',
    work.deleted,
  ),
  counter('ringfs_tier_reads_total', 'Reads of this node in a tier', work.coldReads),
  counter('ringfs_tier_cache_hits_total', 'Reads that its cache has answered', work.cacheHits),
  gauge('ringfs_tier_cache_bytes', 'Size of that cache', work.cacheBytes),
  gauge('ringfs_tier_thin_blocks', 'Blocks that its last walk has left with a missing fragment', work.thin),
  gauge('ringfs_tier_lost_blocks', 'Blocks that its last walk could not read in their tier', work.lost),
];
