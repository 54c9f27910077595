/** Walks the descriptors of `proto/`, so that no new field is overlooked. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { describe, it } from 'node:test';
import { INO_FIELDS, OF_THE_PAST } from '../../../src/client/meta/connection/renumbering.ts';

interface Field {
  readonly jsonName: string;
  readonly type: string;
  readonly typeName?: string;
  readonly label: string;
}

const ROOT = path.resolve(import.meta.dirname, '../../../..');
const BUILD = ['build', 'proto', '--exclude-source-info', '-o', '-#format=json'];
const { file }: { file: { messageType?: { name: string; field?: Field[] }[] }[] } = JSON.parse(
  execFileSync(path.join(ROOT, 'node_modules/.bin/buf'), BUILD, { cwd: ROOT, encoding: 'utf8' }),
);
const MESSAGES = new Map(
  file.flatMap(({ messageType = [] }) => messageType).map((m) => [m.name, m.field ?? []]),
);
const words = (text: string): string[] => text.trim().split(/\s+/);

/** The fields of the messages below `roots`, without those below a field that `skips` names. */
function fieldsBelow(roots: readonly string[], skips: ReadonlySet<unknown> = new Set()) {
  const messages = new Set(roots);
  const fields: (Field & { readonly message: string })[] = [];
  for (const message of messages) {
    for (const field of MESSAGES.get(message)!.filter(({ jsonName }) => !skips.has(jsonName))) {
      fields.push({ ...field, message });
      if (field.type === 'TYPE_MESSAGE') messages.add(field.typeName!.split('.').at(-1)!);
    }
  }
  return fields;
}

/** A mount sends none of these requests. Only a mount reintegrates and goes on. */
const NOT_OF_MOUNTS = words(`
  blockNodeReport reconcileBlocks readPoint changeSnapshots listQuotas listUsage changeQuota forms tiers
  mirror`);

/** The numbers of 64 bits that are no inode of the present tree, or only samples of a load. */
const OTHER_NUMBERS = words(`
  Attr.allocatedBytes Attr.atimeSec Attr.btimeSec Attr.ctimeSec Attr.dataVersion Attr.mtimeSec Attr.size
  Attr.version Author.session Batch.ackedBelow Batch.after Batch.sequence Batch.session
  BlockNodeInfo.availableBytes BlockNodeInfo.capacityBytes BlockNodeInfo.usedBytes BlockNodeState.placedAt
  BusiestUser.places
  ByteRange.from ByteRange.to
  CancelLock.ticket Change.uploadedAt Chunk.version ChunkVersion.version ClientCounts.blockReads
  ClientCounts.bytesLost ClientCounts.changesLost ClientCounts.conflicts ClientCounts.diskHits
  ClientCounts.memoryHits ClientCounts.unsentBytes ClusterStamp.firstGuardedIno
  ClusterStamp.index Commit.ackedBelow Commit.after
  Commit.sequence Commit.session Commit.uploadedAt CommitResult.index ContentEdit.holeFrom
  ContentEdit.holeTo ContentEdit.version CopyRange.length CopyRange.offset CopyRange.sourceOffset
  CreditReply.bytes CreditReply.directoryQuotas CreditReply.files CreditReply.groupQuotas CreditReply.round
  CreditReply.userQuotas Delegation.epoch Dentry.since DirEntry.since DirectoryBinding.barredSec
  DirectoryBinding.revision DrainProgress.blocksLeft
  DrainProgress.bytesLeft Extent.length Extent.offset Fallocate.length Fallocate.offset
  FinishReleases.id
  GetAttrRequest.entriesSince GetChunksReply.rowId GetChunksRequest.knownRow HandOver.moment
  HandOver.original Hello.session HelloReply.appliedIndex HelloReply.session InoRange.end InoRange.next
  InodeRead.version InodeVersion.version KnownCluster.firstGuardedIno
  KnownCluster.index LockGranted.ticket LockWaitRequest.ticket LoginSession.expiresSec
  Look.id Looked.id
  LookupRequest.entriesSince MetaReply.id MetaRequest.id OpResult.length OpResult.offset
  OpenInodesQuery.queryId OpenInodesReply.queryId PingReply.appliedIndex PingReply.blockCredit
  QuotaRoom.freeBytes Recall.recallId RecallAck.recallId RecallCredit.round RecalledInode.version
  ReferenceCounts.counts RegistryVersion.leader RegistryVersion.number ReleasesFinished.id
  Reservation.bytes ReturnCredit.round SentExtents.base
  SentExtents.end SetAttr.size SetLock.owner SetLock.ticket StatFsReply.availableBytes
  StatFsReply.capacityBytes StatFsReply.inodes StatFsReply.inodesFree StatFsReply.logicalBytes
  StatFsReply.possibleBytes Time.sec Topology.appliedIndex TouchedInode.previousDataVersion
  TouchedInode.previousVersion UnsentChange.uploadedAt Usage.bytes Usage.directories Usage.entries
  Usage.files Usage.links Usage.sizeHigh Usage.sizeLow WantCredit.bytes WantCredit.files
  Work.operations Work.readBytes Work.writtenBytes`);

/** The fields that operations have so far. A replica of an earlier release ignores a new one. */
const FIELDS_OF_OPERATIONS = words(`
  AppendExtents.clearSuidSgid AppendExtents.extents AppendExtents.ino AppendExtents.mtime CancelLock.ino
  CancelLock.ticket CopyRange.clearSuidSgid CopyRange.ino CopyRange.length CopyRange.offset CopyRange.source
  CopyRange.sourceOffset CopyRange.whole
  Extent.blockId Extent.blockLength Extent.blockOffset Extent.inline Extent.length
  Extent.offset Extent.packable Extent.sealed
  Fallocate.clearSuidSgid Fallocate.ino Fallocate.keepSize Fallocate.length
  Fallocate.offset Fallocate.punch Fallocate.reserve
  Link.ino Link.name Link.parent LockRange.firstHigh LockRange.firstLow
  LockRange.lastHigh LockRange.lastLow MakeNode.gid MakeNode.imported MakeNode.ino MakeNode.mode
  MakeNode.name MakeNode.parent MakeNode.rdev MakeNode.symlinkTarget MakeNode.uid MakeNode.umask
  MakeNode.unnamed Op.appendExtents Op.cancelLock Op.copyRange Op.fallocate Op.link Op.makeNode Op.removeDir
  Op.removeXattr Op.rename Op.setAttr Op.setLock Op.setXattr Op.unlink Op.writeExtents RemoveDir.name
  RemoveDir.parent RemoveXattr.ino RemoveXattr.name Rename.flags Rename.name Rename.newName Rename.newParent
  Rename.parent Sealed.length Sealed.skip
  SetAttr.atime SetAttr.clearSuidSgid SetAttr.ctime SetAttr.gid SetAttr.ino SetAttr.mode
  SetAttr.mtime SetAttr.size SetAttr.uid SetLock.flock SetLock.ino SetLock.owner SetLock.pid SetLock.range
  SetLock.ticket SetLock.type
  SetXattr.bindsRecord SetXattr.clearSgid SetXattr.flags SetXattr.ino SetXattr.name SetXattr.value
  Time.nsec Time.sec Unlink.name Unlink.parent Unnamed.linkable WriteExtents.clearSuidSgid
  WriteExtents.extents WriteExtents.ino WriteExtents.keepSize WriteExtents.keepTimes WriteExtents.mtime
  WriteExtents.whole`);

describe('a field of the metadata service', () => {
  const roots = ['MetaRequest', 'MetaReply', 'Commit', 'Batch', 'Unsent'];
  const fields = fieldsBelow(roots, new Set([...OF_THE_PAST, ...NOT_OF_MOUNTS]));
  const nameOf = ({ message, jsonName }: (typeof fields)[number]): string => `${message}.${jsonName}`;

  it('with 64 bits is renumbered after a reintegration, or is known to be no inode', () => {
    const others = fields.filter(({ type, jsonName }) => type.endsWith('64') && !INO_FIELDS.has(jsonName));
    assert.deepEqual(
      others.map(nameOf).sort(),
      OTHER_NUMBERS,
      'add the name of an inode field to INO_FIELDS in renumbering.ts, and another number to this test',
    );
  });

  it('that is renumbered holds inode numbers or messages', () => {
    const numbers = fields.filter(
      ({ type, jsonName }) => INO_FIELDS.has(jsonName) && /INT|FIXED|ENUM|DOUBLE/.test(type),
    );
    assert.deepEqual(numbers.filter(({ type }) => type !== 'TYPE_UINT64').map(nameOf), []);
    assert.deepEqual(new Set(numbers.map(({ jsonName }) => jsonName)), INO_FIELDS);
  });

  it('of an operation has its inode where a reintegration resolves relative numbers', () => {
    const operations = new Set(MESSAGES.get('Op')!.map(({ typeName }) => typeName!.split('.').at(-1)));
    const missed = fieldsBelow(['Op'])
      .filter(({ jsonName }) => INO_FIELDS.has(jsonName))
      .filter(({ message, label }) => !operations.has(message) || label === 'LABEL_REPEATED');
    assert.deepEqual(missed.map(nameOf), [], 'teach `withNumbers` in replay/steps.ts');
  });

  it('of an operation is not new without a cluster level', () => {
    assert.deepEqual(
      fieldsBelow(['Op']).map(nameOf).sort(),
      FIELDS_OF_OPERATIONS,
      'let the state machine use a new field only from a new level on, and then add it to this test',
    );
  });
});
