import type { JobStatus } from '../../gen/ringfs/v1/block.ts';
import { numbered } from '../../text/output.ts';

const VERBS: Readonly<Record<string, string>> = {
  repair: 'sends missing copies',
  scrub: 'scrubs its blocks',
  compaction: 'frees the space of deleted blocks',
  gc: 'collects garbage',
  removal: 'checks the blocks for the removal of',
};
const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;
/** A job that runs on more nodes has one line, for the node that ends last. */
const NODES_NAMED_MAX = 3;

interface NodeJobs {
  readonly id: string;
  readonly jobs?: readonly JobStatus[];
  readonly ring: { readonly jobs: readonly JobStatus[] } | null;
}

/** What `ringfs status` says about the long jobs of the leader and the block nodes. */
export function jobLines(servers: readonly NodeJobs[]): string[] {
  return Object.entries(VERBS).flatMap(([name, verb]) => {
    const runs = servers.flatMap(({ id, jobs = [], ring }) =>
      [...jobs, ...(ring?.jobs ?? [])].filter((job) => job.name === name).map((job) => ({ id, job })),
    );
    const lines = runs
      .toSorted((a, b) => (b.job.remainingMs ?? 0) - (a.job.remainingMs ?? 0))
      .map(
        ({ id, job }) => `${id} ${verb}${job.node === undefined ? '' : ` ${job.node}`}: ${progressText(job)}`,
      );
    if (lines.length <= NODES_NAMED_MAX) return lines;
    return [`${lines[0]}; ${lines.length - 1} more nodes do the same`];
  });
}

export function progressText({ doneBytes, totalBytes, remainingMs, slowed }: JobStatus): string {
  const percent = Math.min(99, Math.floor((100 * doneBytes) / Math.max(1, totalBytes)));
  return [
    `${percent} % done`,
    ...(remainingMs === undefined ? [] : [`about ${roughly(remainingMs)} left`]),
    ...(slowed ? ['slowed for clients'] : []),
  ].join(', ');
}

function roughly(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, length]) => ms >= 2 * length) ?? UNITS[2];
  return numbered(Math.max(1, Math.round(ms / unitMs)), unit);
}
