import { OPS_PER_COMMIT_MAX } from '../../base/limits.ts';
import type { Batch, Command, Commit, Op } from '../../gen/ringfs/v1/namespace.ts';
import { grantKeys } from './delegations.ts';
import { forgetKeys } from './history/forget.ts';
import { droppedKeys } from './journal/upkeep.ts';
import {
  blockKey,
  blockNodeKey,
  CLIENTS_KEY,
  CLUSTER_KEY,
  COUNTERS_KEY,
  chunkKey,
  delegationKey,
  HISTORY_KEY,
  INVITATIONS_KEY,
  inodeKey,
  LINKS_KEY,
  momentKey,
  nonceKey,
  numberOfKey,
  orphanKey,
  RECLAIM_KEY,
  RETENTIONS_KEY,
  scheduleKey,
  sessionGrantsKey,
  sessionKey,
  snapshotKey,
  TABLE,
} from './keys.ts';
import { RELATIVE_INO_MAX } from './limits.ts';
import { MIRROR_KEY } from './mirror/row.ts';
import { entriesNamedBy, nodeMadeBy, operationOf } from './operations.ts';
import { preconditionKeys } from './preconditions.ts';
import { repackKeys } from './repack.ts';
import { deadFormKey, formKey, TIERS_KEY } from './tiers/keys.ts';

/**
 * The keys of the rows that a command will read, as far as they follow from the command itself.
 * They are loaded beside the event loop, while the entry is persisted. A key that is left out is
 * read when the command needs it. A superfluous key costs only a read.
 */
export function prefetchKeys(command: Command): Uint8Array[] {
  const { body } = command;
  switch (body?.$case) {
    case 'commit':
      return commitKeys(body.value);
    case 'batch':
      return batchKeys(body.value);
    case 'delegate': {
      const { session, inos } = body.value;
      return [sessionKey(session), sessionGrantsKey(session), COUNTERS_KEY, ...inos.flatMap(grantKeys)];
    }
    case 'revokeDelegations':
      return [sessionGrantsKey(body.value.session)];
    case 'openSession':
      return [nonceKey(body.value.nonce)];
    case 'expireSessions':
      return [HISTORY_KEY, ...body.value.sessions.map(sessionKey)];
    case 'reapOrphans':
      return [CLUSTER_KEY, COUNTERS_KEY, HISTORY_KEY, ...body.value.inos.flatMap(orphanKeys)];
    case 'registerBlockNode':
      return body.value.node === undefined ? [] : [blockNodeKey(body.value.node.id)];
    case 'initCluster':
    case 'beginEpoch':
      return [CLUSTER_KEY, COUNTERS_KEY, CLIENTS_KEY, INVITATIONS_KEY, LINKS_KEY];
    case 'changeLinks':
      return [CLUSTER_KEY, CLIENTS_KEY, LINKS_KEY];
    case 'changeInvitations':
      return [CLUSTER_KEY, CLIENTS_KEY, INVITATIONS_KEY];
    case 'raiseLevel':
      return [CLUSTER_KEY, COUNTERS_KEY, INVITATIONS_KEY];
    case 'setVotersGoal':
    case 'setGarbageHold':
    case 'advanceRestore':
      return [CLUSTER_KEY];
    case 'condemnBlocks':
      return [RECLAIM_KEY, ...body.value.copies.map(({ blockId }) => blockKey(blockId))];
    case 'markBlocks':
      return body.value.blocks.map(({ blockId }) => blockKey(blockId));
    case 'dropBlocks':
      return [RECLAIM_KEY, ...body.value.blocks.map(({ blockId }) => blockKey(blockId))];
    case 'repack':
      return repackKeys(body.value);
    case 'movePack':
      return [CLUSTER_KEY, ...body.value.keys];
    case 'setBlockNodeMode':
      return [blockNodeKey(body.value.id)];
    case 'changeRights':
      return [CLUSTER_KEY, CLIENTS_KEY, LINKS_KEY];
    case 'setClient':
    case 'changeCredentials':
    case 'removeClient':
      return [CLUSTER_KEY, CLIENTS_KEY];
    case 'createSnapshot':
    case 'deleteSnapshot':
    case 'notePurge':
      return [CLUSTER_KEY, HISTORY_KEY, snapshotKey(body.value.name)];
    case 'setSchedule':
    case 'removeSchedule':
      return [CLUSTER_KEY, HISTORY_KEY, scheduleKey(body.value.name)];
    case 'forget':
      return [CLUSTER_KEY, HISTORY_KEY, COUNTERS_KEY, ...forgetKeys(body.value)];
    case 'dropJournal':
      return [CLUSTER_KEY, HISTORY_KEY, ...droppedKeys(body.value)];
    case 'moveSetting':
    case 'noteRestored':
    case 'tick':
      return [CLUSTER_KEY, HISTORY_KEY];
    case 'dropMoments':
      return [CLUSTER_KEY, HISTORY_KEY, ...body.value.moments.map(momentKey)];
    case 'setRetention':
    case 'removeRetention':
      return [CLUSTER_KEY, HISTORY_KEY, RETENTIONS_KEY];
    case 'noteReads':
      return [CLUSTER_KEY, ...body.value.reads.map(({ ino }) => inodeKey(ino))];
    case 'countInodes':
      return body.value.inos.map(inodeKey);
    case 'changeForms':
      return [
        TIERS_KEY,
        ...body.value.changes.flatMap(({ blockId }) => [blockKey(blockId), formKey(blockId)]),
      ];
    case 'forgetForms':
      return [
        TIERS_KEY,
        ...body.value.forms.flatMap(({ blockId, form }) => (form ? [deadFormKey(blockId, form)] : [])),
      ];
    case 'changeMirror':
    case 'setTier':
    case 'removeTier':
    case 'setMilestone':
    case 'changeLogin':
    case 'changeSetting':
    case 'noteBackup':
    case 'tickTiers':
    case 'rollUp':
    case 'setQuota':
    case 'checkState':
    case 'stateVerdict':
    case undefined:
      return [];
  }
}

function commitKeys(commit: Commit): Uint8Array[] {
  const keys = [sessionKey(commit.session), COUNTERS_KEY, HISTORY_KEY, MIRROR_KEY, LINKS_KEY];
  for (const precondition of commit.preconditions) keys.push(...preconditionKeys(precondition));
  for (const op of commit.ops) {
    for (const key of opKeys(op, commit.session)) if (!isOfNewInode(key)) keys.push(key);
  }
  for (const key of [...keys]) if (key[0] === TABLE.inode) keys.push(delegationKey(numberOfKey(key)));
  if (commit.delegatesFiles === true) keys.push(CLUSTER_KEY, sessionGrantsKey(commit.session));
  if (commit.login !== undefined) keys.push(CLUSTER_KEY);
  return keys;
}

const TABLES_BY_INODE: ReadonlySet<number> = new Set([
  TABLE.inode,
  TABLE.dentry,
  TABLE.chunk,
  TABLE.delegation,
]);

/** An operation names an inode of its own commit by a relative number, which no row has. */
const isOfNewInode = (key: Uint8Array): boolean =>
  TABLES_BY_INODE.has(key[0]!) && RELATIVE_INO_MAX - numberOfKey(key) < OPS_PER_COMMIT_MAX;

function batchKeys(batch: Batch): Uint8Array[] {
  const { session, reliesOn, changes } = batch;
  const keys = [sessionKey(session), sessionGrantsKey(session), COUNTERS_KEY, HISTORY_KEY, LINKS_KEY];
  for (const { ino } of reliesOn) keys.push(delegationKey(ino));
  // The store has no rows of the files that the batch makes.
  const made = new Set<number | undefined>();
  for (const { ops } of changes) {
    for (const op of ops) {
      made.add(nodeMadeBy(op)?.ino);
      for (const key of opKeys(op, session)) {
        const isOfInode = key[0] === TABLE.inode || key[0] === TABLE.chunk;
        if (!isOfInode || !made.has(numberOfKey(key))) keys.push(key);
      }
    }
  }
  return keys;
}

function opKeys(op: Op, session: number): Uint8Array[] {
  const { body } = op;
  if (body === undefined) return [];
  const keys = operationOf(body).rows(body.value, session).slice();
  for (const { parent } of entriesNamedBy(op)) keys.push(delegationKey(parent));
  return keys;
}

const orphanKeys = (ino: number): Uint8Array[] => [inodeKey(ino), orphanKey(ino), chunkKey(ino, 0)];
