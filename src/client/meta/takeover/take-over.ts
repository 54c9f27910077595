/** Puts a new metadata client into the state of a dead one whose connection has just ended. */

import { defined } from '../../../base/assert.ts';
import type { BlockTarget } from '../../../content/block-upload.ts';
import { keptBlocks } from '../../../content/block-upload.ts';
import type { CommitOutcome, InheritedCommit, Takeover } from '../../../ports/meta-service.ts';
import { TakeoverError } from '../../../ports/shared-memory.ts';
import type { ClientState } from '../client-state.ts';
import type { CommitRecorder } from '../commits/commit-entry.ts';
import { fromMessage, maybeUnstored } from '../replay/unsent.ts';
import type { PendingChange } from '../write-behind/log/change-batch.ts';
import type { WriteBehind } from '../write-behind/write-behind.ts';
import type { InheritedBatch } from './batch-records.ts';
import { BatchRecords } from './batch-records.ts';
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
    for (const batch of batches) resend(writeBehind, batch, writes, target);
    writeBehind.takeOver();
  } else if (batches.length > 0) {
    throw new TakeoverError('a mount with durable=always cannot send pending changes');
  }
  commits.resumed();
  const settled = settle(state, outcomes);
  const kept = batches.flatMap(({ changes }) => changes.flatMap(({ slices }) => slices));
  return {
    keptWrites: new Set(kept.flatMap((slice) => slice.records)),
    commits: inDoubt,
    settled,
    within: (work, signal) => state.deadline('takeover', signal).race(work),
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
  return records.commits.inherited().flatMap(({ record, value }) => {
    const { sequence, step, sizeBefore } = value;
    const withdraw = (recorder: CommitRecorder): Promise<CommitOutcome> => {
      const outcome = state.commits.withdrawInherited(sequence, recorder);
      outcomes.push(outcome);
      return outcome;
    };
    if (value.isReplayed) {
      records.transcript.inheritStep(record, withdraw);
      return [];
    }
    const call = value.call === undefined ? undefined : records.log.calls.inherit(value.call);
    const purpose = { call, step, sizeBefore, slices: value.slices.map((slice) => writes.recordsOf(slice)) };
    if (sequence === 0) {
      return { purpose: { ...purpose, doubt: record }, outcome: () => Promise.resolve('unknown' as const) };
    }
    const outcome = withdraw(records.commits.recorder(purpose, record));
    return { purpose, outcome: () => state.deadline('commit', undefined).race(outcome) };
  });
}

/** A batch that has a number is sent under it again, with the content of its pack inline. */
function resend(
  writeBehind: WriteBehind,
  { records, changes }: InheritedBatch,
  writes: InheritedWrites,
  target: BlockTarget,
): void {
  const state = records.inherited?.$case;
  const hasStoredBlocks = state === 'numbered' || state === 'answered';
  const pending = changes.map(({ change, slices }): PendingChange => {
    const message = defined(change, 'the change of a record');
    const { ops, ok } = message;
    if (ok === undefined) return writeBehind.locks.reports.inherit(message.time!, ops);
    // Earlier sessions may have had higher numbers, before a restore of the cluster.
    if (state === undefined) writeBehind.delegations.numbered(ops);
    const kept =
      slices.length === 0 || ops.length === 0
        ? undefined
        : keptBlocks(target, 0, () => writes.blocksOf(ops, slices));
    const inos = ok.touched.map(({ attr }) => attr!.ino);
    const blocks = kept === undefined || hasStoredBlocks ? kept : maybeUnstored(kept);
    return { ...fromMessage(message, blocks), inos, directories: inos };
  });
  writeBehind.log.inherit(
    records,
    pending,
    changes.flatMap(({ reliesOn }) => reliesOn),
  );
}

/** Never rejects. */
async function settle(state: ClientState, outcomes: readonly Promise<unknown>[]): Promise<void> {
  await state.connectedOnce;
  await Promise.all(outcomes);
  const log = state.writeBehind?.log;
  // A refused report of locks is followed by their release.
  do await log?.flush();
  while (log !== undefined && log.pending > 0);
  // The leader recalls no lease for a change of the same session.
  state.dropAll();
}
