/** Puts a new metadata client into the state of a dead one whose connection has just ended. */

import { defined } from '../../../base/assert.ts';
import type { BlockTarget } from '../../../content/block-upload.ts';
import { keptBlocks } from '../../../content/block-upload.ts';
import type { CommitOutcome, InheritedCommit, Takeover } from '../../../ports/meta-service.ts';
import { TakeoverError } from '../../../ports/shared-memory.ts';
import type { ClientState } from '../client-state.ts';
import type { CommitRecorder } from '../commits/commit-entry.ts';
import { restored } from '../write-behind/log/pending-change.ts';
import type { WriteBehind } from '../write-behind/write-behind.ts';
import type { InheritedBatch } from './batch-records.ts';
import { BatchRecords } from './batch-records.ts';
import { commitRecorder } from './commit-records.ts';
import { InheritedWrites } from './inherited-writes.ts';
import type { MetaRecords } from './meta-records.ts';

/** To be called before the first connection. Throws TakeoverError. */
export function takeOver(state: ClientState, target: BlockTarget): Takeover {
  const records = defined(state.records, 'an intent log');
  const { commits, writeBehind } = state;
  const session = records.inheritedSession();
  const writes = new InheritedWrites(records.log);
  const batches = BatchRecords.inherit(records.log, writes);
  state.session.resume(session);
  state.leader.servers.setMembers(session.servers);
  commits.resume(session);
  const outcomes: Promise<unknown>[] = [];
  const inDoubt = withdrawCommits(state, records, writes, outcomes);
  if (writeBehind !== undefined) {
    writeBehind.delegations.lastIno = session.lastIno;
    for (const batch of batches) resume(writeBehind, batch, target);
    writeBehind.takeOver();
  } else if (batches.length > 0) {
    throw new TakeoverError('a mount with durable=always cannot send pending changes');
  }
  commits.resumed();
  const settled = settle(state, outcomes);
  return {
    keptWrites: new Set(batches.flatMap(({ records }) => records.writes.map(({ id }) => id))),
    commits: inDoubt,
    settled,
    within: (work, signal) => state.deadline('takeover', signal).race(work),
    progress: () => state.runningTime.progress(),
  };
}

/**
 * The callers of these commits are gone. Those that have not taken effect run again from the start.
 */
function withdrawCommits(
  state: ClientState,
  records: MetaRecords,
  writes: InheritedWrites,
  outcomes: Promise<unknown>[],
): InheritedCommit[] {
  return records.log
    .table('COMMIT')
    .inherited()
    .flatMap(({ record, value }) => {
      const { sequence, step, sizeBefore } = value;
      const withdraw = (recorder: CommitRecorder): Promise<CommitOutcome> => {
        const outcome = state.commits.withdrawInherited(sequence, recorder);
        outcomes.push(outcome);
        return outcome;
      };
      if (value.isReplayed) {
        records.transcript.inheritStep(record, step, withdraw);
        return [];
      }
      const call = value.call === undefined ? undefined : records.log.calls.inherit(value.call);
      const purpose = {
        call,
        step,
        sizeBefore,
        slices: value.slices.map((slice) => writes.recordsOf(slice)),
      };
      if (sequence === 0) {
        return { purpose: { ...purpose, doubt: record }, outcome: () => Promise.resolve('unknown' as const) };
      }
      const outcome = withdraw(commitRecorder(records.log, purpose, { inherited: record }));
      return { purpose, outcome: () => state.deadline('commit', undefined).race(outcome) };
    });
}

function resume({ log, locks, delegations }: WriteBehind, batch: InheritedBatch, target: BlockTarget): void {
  const changes = batch.changes.map(({ change, contents }) => {
    if (change.ok === undefined) return locks.reports.inherit(change.time!, change.ops);
    // Earlier sessions may have had higher numbers, before a restore of the cluster.
    if (batch.progress === undefined) delegations.numbered(change.ops);
    return restored(change, contents && keptBlocks(target, 0, contents));
  });
  log.inherit(batch, changes);
}

/** Never rejects. */
async function settle(state: ClientState, outcomes: readonly Promise<unknown>[]): Promise<void> {
  await state.connectedOnce;
  await Promise.all(outcomes);
  // The leader recalls no lease for a change of the same session.
  state.dropAll();
}
