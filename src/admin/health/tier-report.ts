import { marginOf } from '../../core/tiers/members.ts';
import { bucketUrl } from '../../core/tiers/names.ts';
import type { TierStatus } from '../../gen/ringfs/v1/admin.ts';
import { TierMode, type TierWork } from '../../gen/ringfs/v1/tiers.ts';
import { formatBytes, numbered } from '../../text/output.ts';
import { formatDuration } from '../../text/values.ts';
import { about, type Finding, failure, warning } from './finding.ts';

/** A tier, as `ringfs status`, `ringfs tier list` and the page show it. */
export interface TierReport {
  readonly name: string;
  /** `s3://bucket/prefix`, or a code such as `8+3`. */
  readonly place: string;
  readonly endpoint: string | null;
  readonly state: 'active' | 'draining' | 'drained' | 'abandoned';
  readonly afterSeconds: number;
  readonly writeThrough: boolean;
  readonly blocks: number;
  readonly contentBytes: number;
  readonly storedBytes: number;
  /** Deleted blocks that are still in the tier. */
  readonly deletingBlocks: number;
  /** At least so many more nodes may fail. Null for a bucket. */
  readonly margin: number | null;
  /** Nodes that have fragments, and are down or were removed. */
  readonly absentNodes: readonly string[];
  /** Why the code takes no blocks now. */
  readonly refusal: string | null;
}

type Work = Pick<TierWork, 'converted' | 'rebuilt' | 'drained' | 'waiting' | 'thin' | 'lost' | 'crowded'>;

export function tierReports(statuses: readonly TierStatus[]): TierReport[] {
  return statuses.flatMap(({ tier, absent, refusal }) => {
    if (tier === undefined) return [];
    const { name, bucket, code, mode, afterSeconds, writeThrough } = tier;
    const { forms = 0, contentBytes = 0, storedBytes = 0, deadForms = 0 } = tier.use ?? {};
    const leaving =
      forms + deadForms === 0 ? 'drained' : mode === TierMode.DRAINING ? 'draining' : 'abandoned';
    return {
      name,
      place: bucket === undefined ? `${code?.data}+${code?.parity}` : bucketUrl(bucket),
      endpoint: bucket?.endpoint || null,
      state: mode === TierMode.UNSPECIFIED ? 'active' : leaving,
      afterSeconds,
      writeThrough,
      blocks: forms,
      contentBytes,
      storedBytes,
      deletingBlocks: deadForms,
      margin: marginOf(tier, absent) ?? null,
      absentNodes: absent,
      refusal: refusal || null,
    };
  });
}

export function takesText({ state, writeThrough, afterSeconds }: TierReport): string {
  if (state !== 'active') return state;
  if (writeThrough) return 'written through';
  return afterSeconds === 0
    ? 'takes blocks at once'
    : `takes blocks after ${formatDuration(afterSeconds * 1000)}`;
}

export function sumOf(works: readonly Work[], name: keyof Work): number {
  return works.reduce((sum, work) => sum + (work[name] ?? 0), 0);
}

/** One line for each tier, and one for the work of the nodes since their starts. */
export function tierLines(tiers: readonly TierReport[], works: readonly Work[]): string[] {
  const lines = tiers.map((tier) => {
    const { name, place, blocks, contentBytes, storedBytes, margin } = tier;
    const mayFail = margin === null ? '' : `; nodes that may fail: ${Math.max(0, margin)}`;
    const amount = `${numbered(blocks, 'block')} (${formatBytes(contentBytes)}) in ${formatBytes(storedBytes)}`;
    return `tier ${name} (${place}), ${takesText(tier)}: ${amount}${mayFail}`;
  });
  if (lines.length === 0) return [];
  const [converted, rebuilt] = [sumOf(works, 'converted'), sumOf(works, 'rebuilt')];
  return [
    ...lines,
    `since their starts, the nodes have converted ${numbered(converted, 'block')}, drained ${sumOf(works, 'drained')}, and rebuilt ${numbered(rebuilt, 'fragment')}`,
  ];
}

export function tierRisks(tiers: readonly TierReport[], works: readonly Work[]): Finding[] {
  const risks = tiers.flatMap(({ name, margin, absentNodes, refusal }) => {
    const found =
      refusal === null
        ? []
        : [
            about(
              `tier ${name}`,
              warning(`the tier ${name} takes no blocks: ${refusal}`, 'start or add block nodes'),
            ),
          ];
    if (margin === null || absentNodes.length === 0) return found;
    const what = `the fragments of ${name} on ${absentNodes.join(', ')} are out of reach`;
    const advice = 'start these nodes, or wait for the rebuild, which needs spare nodes';
    return [
      ...found,
      margin < 0
        ? failure(`${what}, so some blocks may be unreadable`, advice)
        : warning(`${what}; further nodes that may fail: ${margin}`, advice),
    ];
  });
  const [thin, crowded] = [sumOf(works, 'thin'), sumOf(works, 'crowded')];
  // Several nodes may have met the same loss.
  const lost = Math.max(0, ...works.map((work) => work.lost));
  if (crowded > 0) {
    risks.push(
      about(
        'crowded fragments',
        warning(
          `${numbered(crowded, 'block has', 'blocks have')} too many fragments in one failure domain`,
          'wait for the rebuild, or add a block node in another --domain',
        ),
      ),
    );
  }
  if (thin > 0) {
    risks.push(
      about(
        'fragments',
        warning(
          `${numbered(thin, 'block lacks', 'blocks lack')} a fragment`,
          'start the nodes that are down, or add one',
        ),
      ),
    );
  }
  if (lost > 0) {
    risks.push(
      about(
        'lost forms',
        failure(
          `at least ${numbered(lost, 'block')} cannot be read in a tier`,
          'find the files with: ringfs fsck',
        ),
      ),
    );
  }
  return risks;
}
