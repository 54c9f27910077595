import { unreachable } from '../../base/assert.ts';
import { plainBytes } from '../../base/bytes.ts';
import { Command } from '../../gen/ringfs/v1/namespace.ts';
import { noteReads } from './access-times.ts';
import { applyBatch } from './batch.ts';
import { registerBlockNode, setBlockNodeMode } from './block-nodes.ts';
import { changeRights } from './change-rights.ts';
import { changeCredentials, removeClient, setClient } from './clients.ts';
import { beginEpoch, initCluster, raiseLevel, setGarbageHold, setVotersGoal } from './cluster.ts';
import { applyCommit } from './commit.ts';
import { delegate, revokeDelegations } from './delegations.ts';
import { setMilestone } from './descent.ts';
import { forget } from './history/forget.ts';
import { keepingPast } from './history/keeping-rows.ts';
import { removeRetention, setRetention } from './history/retention.ts';
import { createSnapshot, deleteSnapshot, removeSchedule, setSchedule } from './history/snapshots.ts';
import { dropMoments, tick } from './history/ticks.ts';
import { changeInvitations } from './invitations.ts';
import { dropJournal } from './journal/upkeep.ts';
import { CLUSTER_KEY } from './keys.ts';
import { noteBackup } from './last-backups.ts';
import { COMMAND_LEVEL, LEVEL, levelOf } from './level.ts';
import { changeLinks } from './links.ts';
import { changeLogin } from './logins.ts';
import { changeMirror } from './mirror/commands.ts';
import { reapOrphans } from './orphans.ts';
import { done, refused } from './outcome.ts';
import { moveSetting, noteRestored } from './paths/commands.ts';
import { movePack, notePurge } from './purge/commands.ts';
import { condemnBlocks, dropBlocks, markBlocks } from './reclaim.ts';
import { repack } from './repack.ts';
import { advanceRestore } from './restoration.ts';
import { CLUSTER } from './rows.ts';
import { expireSessions, openSession } from './sessions.ts';
import { changeSetting } from './settings.ts';
import { changeForms, forgetForms } from './tiers/forms.ts';
import { removeTier, setTier, tickTiers } from './tiers/tiers.ts';
import type { ApplyOutcome, StoredRows } from './types.ts';
import { beginMarks } from './usage/change-marks.ts';
import { countInodes, countReaped, countUsage } from './usage/count.ts';
import { setQuota } from './usage/quotas.ts';
import { rollUp } from './usage/roll-up.ts';

export { prefetchKeys } from './prefetch.ts';

/**
 * Decodes the command of a log entry. Invalid bytes and commands of a later release give an empty
 * command. A replica stops at it; see `unknownIn`.
 */
export function decodeCommand(bytes: Uint8Array): Command {
  try {
    return Command.decode(plainBytes(bytes));
  } catch {
    return { body: undefined };
  }
}

/**
 * Applies the command of log entry `index`. The outcome and the written rows depend only on the
 * arguments and on the rows that were read. A command that is not allowed gives a rejected outcome.
 * Throws RowNotLoaded; then nothing is written.
 */
export function applyCommand(rows: StoredRows, index: number, command: Command): ApplyOutcome {
  rows.begin();
  try {
    const outcome = dispatch(rows, index, command);
    rows.commit();
    return outcome;
  } catch (error) {
    rows.rollback();
    throw error;
  }
}

function dispatch(rows: StoredRows, index: number, { body }: Command): ApplyOutcome {
  const level = body === undefined ? LEVEL.base : COMMAND_LEVEL[body.$case];
  if (level > LEVEL.base && level > levelOf(rows.read(CLUSTER_KEY, CLUSTER))) {
    return refused(index, 'EINVAL', `the command needs cluster level ${level}`);
  }
  switch (body?.$case) {
    case 'commit':
      return countUsage(rows, applyCommit(keepingPast(rows, index), index, body.value));
    case 'batch':
      return countUsage(rows, applyBatch(keepingPast(rows, index), index, body.value));
    case 'delegate':
      return delegate(rows, index, body.value);
    case 'revokeDelegations':
      return revokeDelegations(rows, index, body.value);
    case 'openSession':
      return openSession(rows, index, body.value);
    case 'expireSessions':
      return expireSessions(rows, index, body.value);
    case 'reapOrphans':
      return countReaped(rows, body.value.inos, () =>
        reapOrphans(keepingPast(rows, index), index, body.value),
      );
    case 'registerBlockNode':
      return registerBlockNode(rows, index, body.value);
    case 'initCluster':
      return beginMarks(rows, initCluster(rows, index, body.value));
    case 'raiseLevel':
      return beginMarks(rows, raiseLevel(rows, index, body.value));
    case 'beginEpoch':
      return beginEpoch(rows, index, body.value);
    case 'setGarbageHold':
      return setGarbageHold(rows, index, body.value);
    case 'condemnBlocks':
      return condemnBlocks(rows, index, body.value);
    case 'markBlocks':
      return markBlocks(rows, index, body.value);
    case 'dropBlocks':
      return dropBlocks(rows, index, body.value);
    case 'repack':
      return repack(keepingPast(rows, index), index, body.value);
    case 'checkState':
    case 'stateVerdict':
      // The driver handles these. It hashes or compares the rows as of this entry.
      return done(index);
    case 'setBlockNodeMode':
      return setBlockNodeMode(rows, index, body.value);
    case 'setClient':
      return setClient(rows, index, body.value);
    case 'removeClient':
      return removeClient(rows, index, body.value);
    case 'changeCredentials':
      return changeCredentials(rows, index, body.value);
    case 'changeRights':
      return changeRights(rows, index, body.value);
    case 'changeLogin':
      return changeLogin(rows, index, body.value);
    case 'changeLinks':
      return changeLinks(rows, index, body.value);
    case 'changeInvitations':
      return changeInvitations(rows, index, body.value);
    case 'setVotersGoal':
      return setVotersGoal(rows, index, body.value);
    case 'createSnapshot':
      return createSnapshot(rows, index, body.value);
    case 'deleteSnapshot':
      return deleteSnapshot(rows, index, body.value);
    case 'setSchedule':
      return setSchedule(rows, index, body.value);
    case 'removeSchedule':
      return removeSchedule(rows, index, body.value);
    case 'forget':
      return forget(rows, index, body.value);
    case 'tick':
      return tick(rows, index, body.value);
    case 'dropMoments':
      return dropMoments(rows, index, body.value);
    case 'setRetention':
      return setRetention(rows, index, body.value);
    case 'removeRetention':
      return removeRetention(rows, index, body.value);
    case 'rollUp':
      return rollUp(rows, index, body.value);
    case 'setQuota':
      return setQuota(rows, index, body.value);
    case 'countInodes':
      return beginMarks(rows, countInodes(rows, index, body.value));
    case 'notePurge':
      return notePurge(rows, index, body.value);
    case 'moveSetting':
      return moveSetting(rows, index, body.value);
    case 'noteRestored':
      return noteRestored(rows, index, body.value);
    case 'movePack':
      return movePack(rows, index, body.value);
    case 'dropJournal':
      return dropJournal(rows, index, body.value);
    case 'setTier':
      return setTier(rows, index, body.value);
    case 'removeTier':
      return removeTier(rows, index, body.value);
    case 'setMilestone':
      return setMilestone(rows, index, body.value);
    case 'changeSetting':
      return changeSetting(rows, index, body.value);
    case 'advanceRestore':
      return advanceRestore(rows, index, body.value);
    case 'noteBackup':
      return noteBackup(rows, index, body.value);
    case 'tickTiers':
      return tickTiers(rows, index, body.value);
    case 'changeForms':
      return changeForms(rows, index, body.value);
    case 'forgetForms':
      return forgetForms(rows, index, body.value);
    case 'changeMirror':
      return changeMirror(rows, index, body.value);
    case 'noteReads':
      return noteReads(rows, index, body.value);
    case undefined:
      return refused(index, 'EINVAL', 'not a command');
    default:
      return unreachable(body);
  }
}
