/** What becomes of the session and the pending changes of a dead worker. */

import { defined } from '../../../base/assert.ts';
import { type BlockTarget, keptBlocks } from '../../../content/block-upload.ts';
import type { Unsent } from '../../../gen/ringfs/v1/unsent.ts';
import type { CommitOutcome, InheritedCommit, Takeover } from '../../../ports/meta-service.ts';
import { TakeoverError } from '../../../ports/shared-memory.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { ClientState } from '../client-state.ts';
import type { CommitRecorder } from '../commits/commit-entry.ts';
import { Renumbering } from '../connection/renumbering.ts';
import { isUnsent, stateAt } from '../write-behind/log/pending-batch.ts';
import { restored } from '../write-behind/log/pending-change.ts';
import type { WriteBehind } from '../write-behind/write-behind.ts';
import { BatchRecords } from './batch-records.ts';
import { commitRecorder } from './commit-records.ts';
import { InheritedWrites } from './inherited-writes.ts';
import { MetaRecords } from './meta-records.ts';

/**
 * Puts a new metadata client into the state of a dead one whose connection has just ended. To be
 * called before the first connection. Throws TakeoverError.
 */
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
    for (const batch of batches) resume(writeBehind, batch, writes, target);
    writeBehind.takeOver();
  } else if (batches.length > 0) {
    throw new TakeoverError('a client without write-behind cannot send pending changes');
  }
  commits.resumed();
  // The leader recalls no lease for a change of the same session.
  const settled = Promise.all([state.connectedOnce, ...outcomes]).then(() => state.dropAll());
  return {
    keptWrites: new Set(batches.flatMap((batch) => batch.writes.map(({ id }) => id))),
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

function resume(
  writeBehind: WriteBehind,
  batch: BatchRecords,
  writes: InheritedWrites,
  target: BlockTarget,
): void {
  const changes = batch.changes.map(({ value }) => {
    const change = defined(value.change, 'the change of a record');
    if (change.ok === undefined) return writeBehind.locks.reports.inherit(change.time!, change.ops);
    // Earlier sessions may have had higher numbers, before a restore of the cluster.
    if (batch.inherited === undefined) writeBehind.delegations.numbered(change.ops);
    const contents = (): Uint8Array[] => writes.blocksOf(change.ops, value.slices);
    const hasBlocks = value.slices.length > 0 && change.ops.length > 0;
    return restored(change, hasBlocks ? keptBlocks(target, 0, contents) : undefined);
  });
  writeBehind.log.inherit(batch, changes);
}

/**
 * The pending changes of a mount that no worker continues, for the next mount to reintegrate.
 * `wasBegun`: a reintegration has applied a part of them. Undefined: there are none.
 */
export function abandonedChanges(log: IntentLog): { unsent: Unsent; wasBegun: boolean } | undefined {
  const writes = new InheritedWrites(log);
  const batches = BatchRecords.inherit(log, writes)
    .map(({ inherited, changes }) => ({
      changes: changes
        .filter(({ value }) => isUnsent(stateAt(inherited), value.change!))
        .map(({ value: { change, slices } }) => ({
          ...change!,
          blocks: writes.blocksOf(change!.ops, slices),
        })),
    }))
    .filter(({ changes }) => changes.length > 0);
  if (batches.length === 0) return undefined;
  const records = new MetaRecords(log);
  const { clusterId, cluster, seenIndex } = records.inheritedSession();
  const { places = [], isOldEpoch = false } = records.stranded.recorded ?? {};
  const { rights, client = '' } = records.client ?? {};
  const changes = new Renumbering(log).toCluster({ batches, places });
  // Without a stamp, the next mount trusts no inode number.
  const stamp = cluster === undefined || isOldEpoch ? undefined : { ...cluster, index: seenIndex };
  return {
    unsent: { ...changes, clusterId, cluster: stamp, rights, client },
    wasBegun: log.table('REPLAY').inherited().length > 0,
  };
}
