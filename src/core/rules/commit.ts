import {
  CHANGES_PER_BATCH_MAX,
  COSTLY_OPS_PER_BATCH_MAX,
  DELEGATIONS_PER_SESSION_MAX,
  OPS_PER_COMMIT_MAX,
} from '../../base/limits.ts';
import type {
  Batch,
  Change,
  Commit,
  Delegation,
  Extent,
  Op,
  Precondition,
  SetLock,
  Time,
} from '../../gen/ringfs/v1/namespace.ts';
import { extentsSentBy } from '../namespace/operations.ts';
import { logIndex, login } from './fields.ts';
import {
  COSTLY_OPS_PER_COMMIT_MAX,
  EXTENTS_PER_COMMIT_MAX,
  PRECONDITIONS_PER_COMMIT_MAX,
  SEQUENCE_MAX,
} from './limits.ts';
import {
  between,
  type Fault,
  free,
  judgedLater,
  listOf,
  message,
  oneOf,
  optional,
  type Rule,
  required,
  upTo,
} from './rule.ts';

/**
 * Rules for a client's commit before it goes into the log. The state machine checks most fields of
 * the operations itself, and answers with the errno of the system call. These rules bound what it
 * would store or do without a limit of its own.
 */

type OpBody = NonNullable<Op['body']>;

const time: Rule<Time> = message({ sec: free, nsec: judgedLater });

const extent: Rule<Extent> = message({
  offset: judgedLater,
  length: judgedLater,
  blockId: judgedLater,
  blockOffset: judgedLater,
  blockLength: judgedLater,
  inline: judgedLater,
  packable: free,
  sealed: judgedLater,
});
const extents = listOf(extent, EXTENTS_PER_COMMIT_MAX);

export const setLock: Rule<SetLock> = message({
  ino: judgedLater,
  flock: free,
  owner: free,
  range: judgedLater,
  type: judgedLater,
  pid: free,
  ticket: free,
});

const op = oneOf<OpBody>({
  makeNode: message({
    parent: judgedLater,
    name: judgedLater,
    mode: judgedLater,
    uid: free,
    gid: free,
    rdev: free,
    symlinkTarget: judgedLater,
    umask: free,
    unnamed: optional(message({ linkable: free })),
    ino: free,
    imported: optional(time),
  }),
  link: message({ ino: judgedLater, parent: judgedLater, name: judgedLater }),
  unlink: message({ parent: judgedLater, name: judgedLater }),
  removeDir: message({ parent: judgedLater, name: judgedLater }),
  rename: message({
    parent: judgedLater,
    name: judgedLater,
    newParent: judgedLater,
    newName: judgedLater,
    flags: judgedLater,
  }),
  setAttr: message({
    ino: judgedLater,
    mode: free,
    uid: free,
    gid: free,
    size: judgedLater,
    atime: optional(time),
    mtime: optional(time),
    ctime: optional(time),
    clearSuidSgid: free,
  }),
  writeExtents: message({
    ino: judgedLater,
    extents,
    mtime: optional(time),
    clearSuidSgid: free,
    keepSize: free,
    keepTimes: free,
    whole: free,
  }),
  appendExtents: message({ ino: judgedLater, extents, mtime: optional(time), clearSuidSgid: free }),
  fallocate: message({
    ino: judgedLater,
    offset: judgedLater,
    length: judgedLater,
    punch: free,
    reserve: free,
    keepSize: free,
    clearSuidSgid: free,
  }),
  setXattr: message({
    ino: judgedLater,
    name: judgedLater,
    value: judgedLater,
    flags: judgedLater,
    clearSgid: free,
    bindsRecord: free,
  }),
  removeXattr: message({ ino: judgedLater, name: judgedLater }),
  copyRange: message({
    ino: judgedLater,
    offset: judgedLater,
    source: judgedLater,
    sourceOffset: judgedLater,
    length: judgedLater,
    whole: free,
    clearSuidSgid: free,
  }),
  setLock,
  cancelLock: message({ ino: judgedLater, ticket: free }),
});

const precondition = oneOf<NonNullable<Precondition['body']>>({
  inode: message({ ino: judgedLater, version: free }),
  chunk: message({ ino: judgedLater, index: judgedLater, version: free }),
  dentry: message({ parent: judgedLater, name: judgedLater, ino: free }),
});

const setByLeader: Rule<unknown> = (value) =>
  value === undefined ? undefined : { field: '', problem: 'is set by the leader' };

const fields: Rule<Commit> = message({
  session: logIndex,
  sequence: between(1, SEQUENCE_MAX),
  ackedBelow: upTo(SEQUENCE_MAX),
  time: required(time),
  preconditions: listOf(message({ body: required(precondition) }), PRECONDITIONS_PER_COMMIT_MAX),
  ops: listOf(message({ body: required(op) }), OPS_PER_COMMIT_MAX),
  uploadedAt: optional(logIndex),
  after: optional(upTo(SEQUENCE_MAX)),
  delegatesFiles: setByLeader,
  refusal: setByLeader,
  uid: free,
  login: optional(login),
});

/**
 * The bytes of a commit bound the cost of most operations. They do not bound these: a copy or a
 * hole may change 64 chunk rows, a rename to another directory walks up the tree, and a lock is
 * compared with all others of its inode.
 */
export function isCostly({ body }: Op): boolean {
  switch (body?.$case) {
    case 'fallocate':
    case 'copyRange':
    case 'setLock':
    case 'cancelLock':
      return true;
    case 'rename':
      return body.value.parent !== body.value.newParent;
    case 'setAttr':
      // A shorter file may lose any number of chunk rows.
      return body.value.size !== undefined;
    case 'makeNode':
    case 'link':
    case 'unlink':
    case 'removeDir':
    case 'writeExtents':
    case 'appendExtents':
    case 'setXattr':
    case 'removeXattr':
    case undefined:
      return false;
  }
}

function costFault(ops: readonly Op[], costlyMax: number): Fault | undefined {
  const costly = ops.filter(isCostly);
  if (costly.length > costlyMax) {
    const kinds = [...new Set(costly.map(({ body }) => body?.$case))].join(' and ');
    return { field: 'ops', problem: `has more than ${costlyMax} of the kind ${kinds}` };
  }
  const extentCount = ops.reduce((sum, each) => sum + extentsSentBy(each).length, 0);
  if (extentCount <= EXTENTS_PER_COMMIT_MAX) return undefined;
  return { field: 'ops', problem: `has ${extentCount} extents, more than ${EXTENTS_PER_COMMIT_MAX}` };
}

export const commit: Rule<Commit> = (value) =>
  fields(value) ?? costFault(value.ops, COSTLY_OPS_PER_COMMIT_MAX);

const delegation: Rule<Delegation> = message({ ino: free, epoch: free });

const change: Rule<Change> = message({
  time: required(time),
  ops: listOf(message({ body: required(op) }), OPS_PER_COMMIT_MAX),
  uploadedAt: optional(logIndex),
  uid: free,
});

const batchFields: Rule<Batch> = message({
  session: logIndex,
  sequence: between(1, SEQUENCE_MAX),
  ackedBelow: upTo(SEQUENCE_MAX),
  after: upTo(SEQUENCE_MAX),
  reliesOn: listOf(delegation, DELEGATIONS_PER_SESSION_MAX),
  changes: listOf(change, CHANGES_PER_BATCH_MAX),
  giveBack: listOf(free, DELEGATIONS_PER_SESSION_MAX),
  giveBackAll: free,
});

/** The changes of a batch are bounded together, as the ops of one commit are. */
export const batch: Rule<Batch> = (value) => {
  const wrong = batchFields(value);
  if (wrong !== undefined) return wrong;
  const ops = value.changes.flatMap((each) => each.ops);
  if (ops.length > OPS_PER_COMMIT_MAX) {
    return { field: 'changes', problem: `have ${ops.length} ops, more than ${OPS_PER_COMMIT_MAX}` };
  }
  return costFault(ops, COSTLY_OPS_PER_BATCH_MAX);
};
