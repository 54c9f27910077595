import { createHash } from 'node:crypto';
import { ScratchWriter } from '../core/namespace/check/scratch.ts';
import { TABLE, tableRange } from '../core/namespace/keys.ts';
import { BLOCK_NODE } from '../core/namespace/rows.ts';
import { BlockNodeMode } from '../gen/ringfs/v1/namespace.ts';
import type { RaftConfState } from '../gen/ringfs/v1/raft.ts';
import type { KvStore } from '../ports/kv-store.ts';
import { RESTORE_INDEX_GAP } from '../server/meta/limits.ts';
import type { LogMark } from '../server/meta/raft/state-store.ts';
import { CliError } from '../text/cli-error.ts';
import { digestOf, type NewRows, newRows } from './new-rows.ts';
import type { LogEnd, Survey } from './survey.ts';
import type { Workspace } from './workspace.ts';

/**
 * The metadata with which every server of the migrated cluster begins. It depends only on the
 * surveys and the options, so all machines compute the same.
 */
export interface Plan extends NewRows {
  /** The new logs begin after this entry. */
  readonly start: LogMark;
  /** The server whose log was taken. */
  readonly from: string;
  readonly rowsDigest: string;
  /** Names rows and start, for people who compare machines. */
  readonly fingerprint: string;
}

export interface PlanOptions {
  /** Servers whose surveys are not needed, and not used. */
  readonly without: readonly string[];
  readonly acceptLoss: boolean;
}

type WithLog = Survey & { readonly head: { readonly end: LogEnd } };

/** Throws CliError. */
export async function makePlan(
  all: readonly Survey[],
  { without, acceptLoss }: PlanOptions,
  workspace: Workspace,
): Promise<Plan> {
  const surveys = all.filter(({ head }) => !without.includes(head.serverId));
  const logs = surveys.filter((survey): survey is WithLog => survey.head.end !== undefined).sort(newestFirst);
  const [newest] = logs;
  if (newest === undefined) throw noMetadata(surveys);
  const { index, members } = newest.head.end;
  const old = await workspace.newStore();
  const writer = new ScratchWriter(old);
  await newest.eachRow((row) => writer.put(...row));
  await writer.flush();
  requireSurveys(await serversOf(members, old), surveys, without);

  const isComplete = hasMajority(members, logs);
  if (!isComplete && !acceptLoss) throw noMajority(surveys, logs);
  // Without a majority, later entries may have existed. Copies of blocks have their indexes.
  const indexGap = isComplete ? 0 : RESTORE_INDEX_GAP;
  const converted = await newRows(old, surveys, acceptLoss, workspace);
  // No server has voted in this term.
  const term = Math.max(...logs.map(({ head }) => head.end.currentTerm)) + 1;
  const start = { index: index + indexGap, term, confState: members };
  const rowsDigest = await digestOf(converted.rows);
  const fingerprint = createHash('sha256').update(`${rowsDigest} ${start.index} ${term}`).digest('hex');
  return {
    ...converted,
    start,
    from: newest.head.serverId,
    rowsDigest,
    fingerprint: fingerprint.slice(0, 12),
  };
}

/**
 * The order of Raft's elections. Of any majority, the first log in it has every committed entry.
 * Among equal logs, the one that the old release had applied furthest comes first.
 */
function newestFirst({ head: a }: WithLog, { head: b }: WithLog): number {
  const byLog = b.end.term - a.end.term || b.end.index - a.end.index || a.end.unapplied - b.end.unapplied;
  return byLog || (a.serverId < b.serverId ? -1 : 1);
}

function hasMajority({ voters, votersOutgoing }: RaftConfState, logs: readonly WithLog[]): boolean {
  const hasLog = (id: string): boolean => logs.some(({ head }) => head.serverId === id);
  return [voters, votersOutgoing].every(
    (ids) => ids.length === 0 || ids.filter(hasLog).length > ids.length / 2,
  );
}

/** The members, and the block nodes that were not removed. */
async function serversOf(members: RaftConfState, old: KvStore): Promise<ReadonlySet<string>> {
  const ids = new Set([...members.voters, ...members.votersOutgoing, ...members.learners]);
  for await (const [, value] of old.scan(tableRange(TABLE.blockNode))) {
    const { node, mode } = BLOCK_NODE.decode(value);
    if (node !== undefined && mode !== BlockNodeMode.REMOVED) ids.add(node.id);
  }
  return ids;
}

/** Machines with different surveys would compute different metadata, so all are needed. */
function requireSurveys(
  ids: ReadonlySet<string>,
  surveys: readonly Survey[],
  without: readonly string[],
): void {
  const known = new Set([...surveys.map(({ head }) => head.serverId), ...without]);
  const missing = [...ids].filter((id) => !known.has(id)).sort();
  if (missing.length === 0) return;
  throw new CliError(
    `nothing was changed, because the cluster has more servers, whose surveys are missing: ${missing.join(', ')}`,
    'for each server of the cluster, run: ringfs migrate --data DIR --survey ID.survey\n  ' +
      'copy all surveys to each machine, and run there: ringfs migrate --data DIR --with *.survey\n  ' +
      'name a server that is gone for good with --without ID, on each machine',
  );
}

const damages = (surveys: readonly Survey[]): string =>
  surveys
    .map(({ head }) => (head.damage === undefined ? '' : `\n  ${head.serverId}: ${head.damage}`))
    .join('');

const noMetadata = (surveys: readonly Survey[]): CliError =>
  new CliError(
    `nothing was changed, because no server has usable metadata${damages(surveys)}`,
    'add the surveys of other servers with --with; to restore a dump instead, move the folder meta away first',
  );

const noMajority = (surveys: readonly Survey[], logs: readonly WithLog[]): CliError =>
  new CliError(
    `nothing was changed, because only ${logs.map(({ head }) => head.serverId).join(', ')} of the metadata ` +
      `servers have usable metadata; that is no majority, so the latest changes may be missing${damages(surveys)}`,
    'add the surveys of other servers with --with, or take the newest metadata there is with --accept-loss',
  );
