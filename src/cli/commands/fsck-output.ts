import type { DamagedFile, DamagedRange } from '../../admin/fsck/damage.ts';
import type { FsckProgress, FsckResult } from '../../admin/fsck/fsck.ts';
import { isWrong, type ReplicaResult } from '../../admin/fsck/replicas.ts';
import { progressText } from '../../admin/health/job-lines.ts';
import { writeOut } from '../../daemon/maintenance/dump-file.ts';
import type { Clock } from '../../ports/clock.ts';
import { JobProgress } from '../../ports/long-job.ts';
import { formatBytes, numbered } from '../../text/output.ts';
import type { ProgressBar } from '../../text/progress-bar.ts';
import { jsonText, shown, warn } from '../../text/terminal-text.ts';

export interface FsckReport {
  readonly clusterId: string;
  /** Log index of the state that was checked. */
  readonly index: number;
  readonly replicas: number;
  /** The cluster is one server. Like `ringfs status`, fsck expects no further copies of it. */
  readonly isSingle?: boolean;
  readonly verify: boolean;
  readonly repair: boolean;
  /** Names of block nodes by address. */
  readonly names: ReadonlyMap<string, string>;
  readonly result: FsckResult;
  readonly metadataReplicas?: readonly ReplicaResult[];
  /** The time at which the first part began, if this check has resumed it. */
  readonly resumedFrom?: string | undefined;
}

/** Exit statuses of fsck(8). Status 2 is wrong usage, as for every command of ringfs. */
export const FSCK_STATUS = { repaired: 1, damaged: 4, notChecked: 8 } as const;

/** Without a terminal, progress goes to a log. A short check writes nothing. */
const LINE_INTERVAL_MS = 60_000;

/** Shows the progress of a check on standard error, and the estimated end of its phase. */
export function progressShower(
  bar: ProgressBar,
  clock: Pick<Clock, 'nowMs'>,
): (progress: FsckProgress) => void {
  let run: { readonly phase: string; readonly job: JobProgress } | undefined;
  let lineMs = clock.nowMs();
  return ({ phase, done, total, bytes, readBefore = 0 }) => {
    // The blocks of an earlier part take almost no time, so the estimate leaves them out.
    const [doneBytes, totalBytes] = [done - readBefore, total - readBefore];
    if (run?.phase !== phase) run = { phase, job: new JobProgress(clock, totalBytes, doneBytes) };
    const status = Object.assign(run.job, { doneBytes, totalBytes }).status(phase, false);
    const size = bytes > 0 ? `, ${formatBytes(bytes)}` : '';
    const end = progressText({ ...status, doneBytes: done, totalBytes: total });
    const text = total > 0 ? `${phase}: ${done} of ${numbered(total, 'block')}${size}, ${end}` : phase;
    bar.show(0, 0, text);
    if (process.stderr.isTTY || clock.nowMs() - lineMs < LINE_INTERVAL_MS) return;
    lineMs = clock.nowMs();
    warn(text);
  };
}

/** Files are written one by one, since there may be any number of them. The totals follow. */
export async function reportJson(report: FsckReport, files: AsyncIterable<DamagedFile>): Promise<void> {
  const { clusterId, index, replicas, verify, repair, names, result } = report;
  await writeOut('{\n"damagedFiles": [');
  let first = true;
  for await (const { ino, path, ranges } of files) {
    const named = ranges.map(({ copies, ...range }) => ({
      ...range,
      copies: copies.map(({ address, state, owner }) => ({
        node: names.get(address) ?? address,
        state,
        owner,
      })),
    }));
    await writeOut(`${first ? '' : ','}\n${jsonText({ ino, path: path ?? null, ranges: named })}`);
    first = false;
  }
  const nodes = [...result.nodes].map(([address, sums]) => ({
    id: names.get(address) ?? address,
    address,
    ...sums,
  }));
  const rest = {
    clusterId,
    index,
    mode: verify ? 'full' : 'fast',
    repair,
    replicas,
    ringTooSmall: tooSmall(report),
    status: outcomeOf(report)?.status ?? 0,
    ...(report.resumedFrom && { resumed: { from: report.resumedFrom, blocks: result.readBefore } }),
    blocks: result.sums,
    damagedInSnapshots: result.damagedInSnapshots,
    nodes,
    metadataReplicas: report.metadataReplicas ?? [],
    namespace: result.namespace,
    findingCount: result.findingCount,
    findings: result.findings,
  };
  await writeOut(`\n],\n${JSON.stringify(rest, null, 2).slice(2)}\n`);
}

/** Like `reportJson`, for people. */
export async function reportText(report: FsckReport, files: AsyncIterable<DamagedFile>): Promise<void> {
  const { result, names, index, verify, metadataReplicas = [] } = report;
  for (const { id, state, detail } of metadataReplicas) {
    if (state !== 'sound') await writeOut(`replica ${shown(id)}: ${state}: ${shown(detail)}\n`);
  }
  const sound = metadataReplicas.filter(({ state }) => state === 'sound').map(({ id }) => shown(id));
  if (sound.length > 1) await writeOut(`replicas ${sound.join(', ')} have the same metadata\n`);
  for (const { check, detail, ino } of result.findings) {
    await writeOut(`metadata: ${check}:${ino === undefined ? '' : ` inode ${ino}:`} ${detail}\n`);
  }
  const untold = result.findingCount - result.findings.length;
  if (untold > 0) await writeOut(`metadata: ... and ${untold} more\n`);
  for await (const { ino, path, ranges } of files) {
    for (const range of ranges) {
      await writeOut(`${shown(path ?? `<unlinked inode ${ino}>`)}: ${rangeText(range, names)}\n`);
    }
  }
  if (result.damagedInSnapshots > 0) {
    await writeOut(`only snapshots have ${result.damagedInSnapshots} of the damaged blocks\n`);
  }
  if (tooSmall(report)) {
    await writeOut(
      `the ring has ${numbered(result.ownersMax, 'node')}, too few for ${report.replicas} copies of each block\n`,
    );
  }
  for (const [address, sums] of result.nodes) {
    if (sums.missing + sums.corrupt + sums.unreachable === 0) continue;
    const { good, missing, corrupt, unreachable } = sums;
    const silent = unreachable > 0 ? `, no answer for ${unreachable}` : '';
    await writeOut(
      `node ${names.get(address) ?? address}: ${good} good copies, ${missing} missing, ${corrupt} corrupt${silent}\n`,
    );
  }
  if (result.healed > 0) {
    await writeOut(
      `the nodes have replaced the bad or missing copies of ${numbered(result.healed, 'block')} during the check\n`,
    );
  }
  if (report.resumedFrom !== undefined) {
    await writeOut(
      `resumed the check of ${report.resumedFrom}, which had read ${result.readBefore} of these blocks\n`,
    );
  }
  const { blocks, bytes: size, good, repaired, degraded, unavailable, lost } = result.sums;
  await writeOut(
    `as of index ${index}: ${numbered(result.namespace.inodes, 'inode')}, ${numbered(blocks, 'block')} (${formatBytes(size)}) ${verify ? 'read and hashed' : 'asked for'}: ` +
      `${good} good, ${repaired} repaired, ${degraded} with too few good copies, ${unavailable} unavailable, ${lost} lost\n`,
  );
}

const FORM_TEXTS: Readonly<Record<string, string>> = {
  thin: 'fragments missing',
  crowded: 'too many fragments in one failure domain',
};

function rangeText(
  { offset, length, block, verdict, copies, form }: DamagedRange,
  names: ReadonlyMap<string, string>,
): string {
  const bad = copies
    .filter((copy) => copy.state !== 'good')
    .map(({ address, state }) => `${names.get(address) ?? address} ${state}`)
    .concat(form === undefined ? [] : `${FORM_TEXTS[form] ?? form} in its tier`)
    .join(', ');
  return `bytes ${offset} to ${offset + length - 1} ${verdict} (block ${block}: ${bad})`;
}

function tooSmall({ result, replicas, isSingle }: FsckReport): boolean {
  return !isSingle && result.ownersMax > 0 && result.ownersMax < replicas;
}

/** Message and exit status of the command; undefined if nothing is wrong. */
export function outcomeOf(
  report: FsckReport,
): { readonly message: string; readonly hint?: string; readonly status: number } | undefined {
  const { sums, findingCount } = report.result;
  const { repaired, degraded, unavailable, lost } = sums;
  const left = degraded + unavailable + lost;
  if (findingCount > 0) {
    const hint = 'do not repair metadata by hand: restore a dump, or copy the data of a good server';
    return {
      message: `${numbered(findingCount, 'contradiction')} in the metadata`,
      hint,
      status: FSCK_STATUS.damaged,
    };
  }
  const wrong = (report.metadataReplicas ?? []).filter(isWrong).map(({ id }) => shown(id));
  if (wrong.length > 0) {
    const hint = 'a server repairs its metadata by itself while a majority is sound; see: ringfs status';
    return { message: `the metadata of ${wrong.join(', ')} is wrong`, hint, status: FSCK_STATUS.damaged };
  }
  if (left > 0) {
    const hint = hintOf(report);
    return {
      message: `${numbered(left, 'damaged block is', 'damaged blocks are')} left`,
      hint,
      status: FSCK_STATUS.damaged,
    };
  }
  if (tooSmall(report)) {
    const hint = 'start the servers that are down, or more servers';
    return { message: 'the ring has fewer nodes than copies', hint, status: FSCK_STATUS.damaged };
  }
  if (repaired === 0) return undefined;
  return {
    message: `${numbered(repaired, 'block was', 'blocks were')} damaged; all are repaired`,
    status: FSCK_STATUS.repaired,
  };
}

function hintOf({ repair, result }: FsckReport): string {
  const { degraded, unavailable, lost } = result.sums;
  if (!repair && degraded > 0) return 'copy good blocks from other nodes with: ringfs fsck --repair';
  if (unavailable > 0) return 'some nodes did not answer: find them with ringfs status, and start them';
  if (lost > 0) {
    return 'no node has a good copy of the lost blocks: restore these files from a backup. If the metadata is from before a tier was added, add that tier again with the same bucket';
  }
  return 'some nodes could not copy blocks: see ringfs status, and the logs of the servers';
}
