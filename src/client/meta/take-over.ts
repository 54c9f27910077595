import type { BlockTarget } from '../../content/block-upload.ts';
import type { CommitOutcome, InheritedCommit, Takeover } from '../../ports/meta-service.ts';
import { TakeoverError } from '../../ports/shared-memory.ts';
import { BatchRecords } from '../state/batches.ts';
import { type CommitRecorder, inheritedCommits, type RecordedCommit } from '../state/commits.ts';
import type { IntentLog } from '../state/intent-log.ts';
import { InheritedWrites } from '../state/writes.ts';
import type { ClientState } from './client-state.ts';

/**
 * Puts a client into the state of a dead one whose connection has just ended. To be called before
 * the first connection. Throws TakeoverError.
 */
export function takeOver(state: ClientState, log: IntentLog, target: BlockTarget): Takeover {
  const { commits, writeBehind } = state;
  const session = state.records!.inherited();
  const writes = new InheritedWrites(log);
  const batches = BatchRecords.inherit(log, writes);
  if (writeBehind === undefined && batches.length > 0) {
    throw new TakeoverError('a client without write-behind cannot send pending changes');
  }
  state.session.resume(session);
  state.leader.servers.setMembers(session.servers);
  commits.resume(session);
  const outcomes: Promise<unknown>[] = [];
  const inDoubt = inheritedCommits(log, writes).flatMap((commit) => withdrawn(state, commit, outcomes));
  if (writeBehind !== undefined) {
    writeBehind.delegations.lastIno = session.lastIno;
    for (const batch of batches) writeBehind.inherit(batch, writes, target);
    writeBehind.takeOver();
  }
  commits.resumed();
  return {
    keptWrites: new Set(batches.flatMap((batch) => batch.writes.map(({ id }) => id))),
    commits: inDoubt,
    // The leader recalls no lease for a change of the same session.
    settled: Promise.all([state.connectedOnce, ...outcomes]).then(() => state.dropAll()),
    within: (work, signal) => state.deadline('takeover', signal).race(work),
    progress: () => state.runningTime.progress(),
  };
}

/** The caller of the commit is gone. If it has not taken effect, it runs again from the start. */
function withdrawn(
  state: ClientState,
  commit: RecordedCommit,
  outcomes: Promise<unknown>[],
): InheritedCommit | [] {
  const { sequence, purpose } = commit;
  const withdraw = (recorder: CommitRecorder): Promise<CommitOutcome> => {
    const outcome = state.commits.withdrawInherited(sequence, recorder);
    outcomes.push(outcome);
    return outcome;
  };
  if (commit.isReplayed) {
    // Only a client with write-behind reintegrates.
    state.writeBehind!.log.replays.transcript!.inheritStep(commit, withdraw);
    return [];
  }
  if (sequence === 0) return { purpose, outcome: () => Promise.resolve('unknown') };
  const outcome = withdraw(commit.recorder());
  return { purpose, outcome: () => state.deadline('commit', undefined).race(outcome) };
}
