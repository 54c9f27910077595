import {
  CHUNKS_PER_REPLY_MAX,
  COMMAND_BYTES_MAX,
  KNOWN_BLOCKS_PER_REQUEST_MAX,
  NAME_BYTES_MAX,
  NEXT_FILES_MAX,
  ORPHAN_BATCH_MAX,
  READDIR_ENTRIES_MAX,
  RECONCILE_PAGE_BLOCKS,
  SESSION_NONCE_BYTES,
  XATTR_NAME_BYTES_MAX,
} from '../../base/limits.ts';
import type { Hello, MetaRequest } from '../../gen/ringfs/v1/meta.ts';
import type { KnownCluster } from '../../gen/ringfs/v1/namespace.ts';
import { FORMER_EPOCHS_MAX } from '../namespace/identity.ts';
import { BUSY_DIRECTORIES_MAX } from '../namespace/lending.ts';
import { setLock } from './commit.ts';
import {
  blockCopy,
  blockId,
  blockNode,
  clusterId,
  drainProgress,
  historyId,
  logIndex,
  nothing,
} from './fields.ts';
import { CLIENT_NAME_BYTES_MAX, PRINCIPAL_LENGTH_MAX } from './limits.ts';
import {
  bytesUpTo,
  free,
  judgedLater,
  listOf,
  message,
  oneOf,
  optional,
  type Rule,
  required,
  textUpTo,
  upTo,
} from './rule.ts';

/**
 * Requests of clients and block nodes to the metadata service. The content of a commit has its own
 * rules (commit.ts).
 */

const name = bytesUpTo(NAME_BYTES_MAX);

const known = optional<KnownCluster>(
  message({
    identity: historyId,
    epoch: historyId,
    level: free,
    index: logIndex,
    formerEpochs: listOf(historyId, FORMER_EPOCHS_MAX),
    logSum: free,
  }),
);

const VERSION_LENGTH_MAX = 64;

const hello: Rule<Hello> = message({
  session: logIndex,
  // Observers send an empty nonce.
  nonce: bytesUpTo(SESSION_NONCE_BYTES),
  client: textUpTo(CLIENT_NAME_BYTES_MAX),
  clusterId,
  observer: free,
  relay: free,
  worksAhead: free,
  lends: free,
  takesFiles: free,
  takesTurns: free,
  known,
  principal: optional(textUpTo(PRINCIPAL_LENGTH_MAX)),
});

export const metaRequest = oneOf<NonNullable<MetaRequest['body']>>({
  hello,
  ping: message({
    counts: optional(
      message({
        changesLost: free,
        bytesLost: free,
        blockReads: free,
        memoryHits: free,
        diskHits: free,
        conflicts: free,
        version: optional(textUpTo(VERSION_LENGTH_MAX)),
        openFiles: free,
        unsentBytes: free,
      }),
    ),
  }),
  commit: message({ command: bytesUpTo(COMMAND_BYTES_MAX), answered: free }),
  lookup: message({ parent: judgedLater, name, entriesSince: free }),
  getAttr: message({ ino: judgedLater, entriesSince: free }),
  // The handler cuts `limit` to its own maximum.
  readDir: message({ ino: judgedLater, after: name, limit: free, withAttrs: free, sparesFiles: free }),
  getChunks: message({
    ino: judgedLater,
    first: judgedLater,
    count: upTo(CHUNKS_PER_REPLY_MAX),
    skipAbsent: free,
    withReferences: free,
    nextFiles: listOf(judgedLater, NEXT_FILES_MAX),
  }),
  getXattr: message({ ino: judgedLater, name: bytesUpTo(XATTR_NAME_BYTES_MAX) }),
  getXattrs: message({
    inos: listOf(judgedLater, READDIR_ENTRIES_MAX),
    name: bytesUpTo(XATTR_NAME_BYTES_MAX),
  }),
  listXattr: message({ ino: judgedLater }),
  statFs: nothing,
  topology: nothing,
  blockNodeReport: message({
    node: required(blockNode),
    placedAt: optional(logIndex),
    drain: optional(drainProgress),
    startId: free,
    clientsVersion: optional(logIndex),
    known,
    holdsBlocks: free,
    levelMax: free,
    disk: optional(message({ id: clusterId, availableBytes: free })),
  }),
  looked: message({
    id: free,
    inos: listOf(free, BUSY_DIRECTORIES_MAX),
    unused: optional(message({ next: free, end: free })),
  }),
  reclaim: message({ inos: listOf(free, BUSY_DIRECTORIES_MAX) }),
  recallAck: message({ recallId: free }),
  openInodesReply: message({ queryId: free, open: listOf(free, ORPHAN_BATCH_MAX) }),
  knownBlocks: message({ blockIds: listOf(blockId, KNOWN_BLOCKS_PER_REQUEST_MAX) }),
  goodbye: nothing,
  reconcileBlocks: message({ copies: listOf(blockCopy, RECONCILE_PAGE_BLOCKS) }),
  getLock: message({ wanted: required(setLock) }),
  lockWait: message({ ino: judgedLater, ticket: free }),
  wantDelegation: message({ ino: judgedLater, changesEntries: free }),
  readPoint: nothing,
});
