import { setTimeout as sleep } from 'node:timers/promises';
import type { ErasedGarbage, GarbageReply, GarbageRequest } from '../gen/ringfs/v1/admin.ts';
import { CallDenied, callAdmin } from '../io/grpc/admin-client.ts';
import { CliError } from '../text/cli-error.ts';
import { numbered } from '../text/output.ts';
import { clusterReport, type Target } from './health/cluster-report.ts';
import { deniedError } from './no-servers.ts';

/** A server may rewrite most of its files. */
const STEP_TIMEOUT_MS = 24 * 3_600_000;
/** The leader may change, or an election may be under way. */
const LEADER_ATTEMPTS_MAX = 20;
const LEADER_PAUSE_MS = 500;

export interface Erasure {
  /** The servers whose files have no deleted data any more. */
  readonly erased: readonly string[];
  /** Deleted files that were not erased, because a client may have them open. */
  readonly openFiles: number;
  /** Where deleted data may still be, for people. Empty: nowhere on the servers. */
  readonly remains: readonly string[];
}

/**
 * Takes all deleted data out of the files of the servers. It ends its grace period. Throws CliError
 * if no leader does the first part.
 */
export async function erase(known: readonly Target[]): Promise<Erasure> {
  const { index, openFiles, packsLeft, nodesLeft, tiersLeft } = await eraseGarbage(known);
  const { servers } = await clusterReport(known);
  const problems = await Promise.all(
    servers.map(async ({ address, health }) =>
      health === 'down' ? 'it does not answer' : await eraseFiles(address, index),
    ),
  );
  const names = servers.map(({ id, address }) => id || address);
  const remains = [
    ...(packsLeft > 0 ? [`${numbered(packsLeft, 'pack')} of small files could not be rewritten`] : []),
    ...problems.flatMap((problem, at) =>
      problem === undefined ? [] : `the files of ${names[at]}: ${problem}`,
    ),
    ...nodesLeft.map((id) => `the block node ${id} is away, or has not deleted all copies; see: ringfs gc`),
    ...tiersLeft.map((name) => `the tier ${name} still has deleted blocks; see: ringfs tier list`),
  ];
  const erased = names.filter((name, at) => problems[at] === undefined && !nodesLeft.includes(name));
  return { erased, openFiles, remains };
}

async function eraseGarbage(known: readonly Target[]): Promise<ErasedGarbage> {
  let problem = 'no leader answers';
  for (let attempt = 0; attempt < LEADER_ATTEMPTS_MAX; attempt++) {
    const { servers } = await clusterReport(known);
    const leader = servers.find(({ raft }) => raft?.role === 'leader');
    const reply = leader && (await ask(leader.address, { eraseGarbage: true }));
    if (typeof reply === 'string') problem = reply;
    else if (reply?.erasedGarbage !== undefined) return reply.erasedGarbage;
    await sleep(LEADER_PAUSE_MS);
  }
  throw new CliError(`nothing was erased: ${problem}`, 'see: ringfs status; then run the command again');
}

/** Returns what went wrong. */
async function eraseFiles(address: string, index: number): Promise<string | undefined> {
  const reply = await ask(address, { eraseFilesUpTo: index });
  if (typeof reply === 'string') return reply;
  return reply.erasedFiles === true ? undefined : 'it has not confirmed that';
}

/** A text says what went wrong. */
async function ask(address: string, step: Partial<GarbageRequest>): Promise<GarbageReply | string> {
  try {
    const reply = await callAdmin(address, 'garbage', { dryRun: false, ...step }, STEP_TIMEOUT_MS);
    return reply.eraseProblem ?? reply;
  } catch (error) {
    if (error instanceof CallDenied) throw deniedError(error.message);
    return (error as Error).message;
  }
}
