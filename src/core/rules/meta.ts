import {
  CHUNKS_PER_REPLY_MAX,
  COMMAND_BYTES_MAX,
  DELEGATIONS_WANTED_MAX,
  DIRECTORY_WALK_MAX,
  FILE_SIZE_BYTES_MAX,
  KNOWN_BLOCKS_PER_REQUEST_MAX,
  LOAD_PLACES_MAX,
  LOGIN_LENGTH_MAX,
  NAME_BYTES_MAX,
  NEXT_FILES_MAX,
  ORPHAN_BATCH_MAX,
  READDIR_ENTRIES_MAX,
  READS_PER_NOTE_MAX,
  RECONCILE_PAGE_BLOCKS,
  SESSION_NONCE_BYTES,
  XATTR_NAME_BYTES_MAX,
} from '../../base/limits.ts';
import { ChangesUpTo } from '../../gen/ringfs/v1/journal.ts';
import type {
  ChangeSnapshots,
  ClientLoad,
  Hello,
  MetaRequest,
  PurgePath,
  ReadAt,
} from '../../gen/ringfs/v1/meta.ts';
import type { KnownCluster } from '../../gen/ringfs/v1/namespace.ts';
import { type QuotaId, QuotaKind } from '../../gen/ringfs/v1/usage.ts';
import { FORMER_EPOCHS_MAX } from '../namespace/identity.ts';
import { CURSOR_LENGTH_MAX } from '../namespace/journal/cursor.ts';
import { BUSY_DIRECTORIES_MAX } from '../namespace/lending.ts';
import {
  KEEP_SECONDS_MAX,
  SCHEDULE_SECONDS_MAX,
  SCHEDULE_SECONDS_MIN,
  SNAPSHOT_NAME_LENGTH_MAX,
  SNAPSHOT_REQUEST_BYTES,
  SNAPSHOTS_MAX,
} from '../namespace/limits.ts';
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
  onBehalf,
} from './fields.ts';
import { peerReport, serverHealth } from './health.ts';
import { CLIENT_NAME_BYTES_MAX, PATH_LENGTH_MAX, PRINCIPAL_LENGTH_MAX } from './limits.ts';
import { mirrorRequest } from './mirror.ts';
import {
  between,
  bytesOf,
  bytesUpTo,
  type CaseRules,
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
import { formsRequest, tiersRequest } from './tiers.ts';
import { holdTree, pathSettings, purgeOwn, readVersions } from './versions.ts';

const instant = message({ sec: free, nsec: upTo(999_999_999) });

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
    firstGuardedIno: free,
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
  lendsFiles: free,
  takesTurns: free,
  takesCredit: free,
  finishesReleases: free,
  levelMax: free,
  known,
  principal: optional(textUpTo(PRINCIPAL_LENGTH_MAX)),
});

type Read = NonNullable<ReadAt['read']>;

/** Of the present, and of a snapshot. */
const reads: CaseRules<Read> = {
  lookup: message({ parent: judgedLater, name, entriesSince: free }),
  getAttr: message({
    ino: judgedLater,
    entriesSince: free,
    next: optional(message({ inos: listOf(judgedLater, READDIR_ENTRIES_MAX) })),
  }),
  // The handler cuts `limit` to its own maximum.
  readDir: message({ ino: judgedLater, after: name, limit: free, withAttrs: free, sparesFiles: free }),
  getChunks: message({
    ino: judgedLater,
    first: judgedLater,
    count: upTo(CHUNKS_PER_REPLY_MAX),
    skipAbsent: free,
    withReferences: free,
    knownRow: free,
    nextFiles: listOf(judgedLater, NEXT_FILES_MAX),
  }),
  getXattr: message({ ino: judgedLater, name: bytesUpTo(XATTR_NAME_BYTES_MAX) }),
  getXattrs: message({
    inos: listOf(judgedLater, READDIR_ENTRIES_MAX),
    name: bytesUpTo(XATTR_NAME_BYTES_MAX),
  }),
  listXattr: message({ ino: judgedLater }),
};

/** The state machine checks the characters. */
const snapshotName = textUpTo(SNAPSHOT_NAME_LENGTH_MAX);
const path = textUpTo(PATH_LENGTH_MAX);
const purgePath: Rule<PurgePath> = message({
  path,
  request: bytesOf(SNAPSHOT_REQUEST_BYTES),
  planned: optional(logIndex),
  lenient: free,
});

const anyQuotaId: Rule<QuotaId> = message({ kind: between(QuotaKind.DIRECTORY, QuotaKind.GROUP), id: free });
const ownerQuotaId: Rule<QuotaId> = message({ kind: free, id: upTo(2 ** 32 - 1) });
const quotaId: Rule<QuotaId> = (id) =>
  anyQuotaId(id) ?? (id.kind === QuotaKind.DIRECTORY ? undefined : ownerQuotaId(id));
const defaultQuotaId: Rule<QuotaId> = message({ kind: free, id: upTo(0) });
const quotaTarget: Rule<QuotaId> = (id) => (id.kind === QuotaKind.DEFAULT ? defaultQuotaId : quotaId)(id);

const clientLoad: Rule<ClientLoad> = message({
  total: free,
  recent: free,
  recentMs: free,
  busiest: optional(
    message({
      uid: free,
      login: optional(textUpTo(LOGIN_LENGTH_MAX)),
      percent: upTo(100),
      places: listOf(free, LOAD_PLACES_MAX),
    }),
  ),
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
        restarts: free,
        load: optional(clientLoad),
      }),
    ),
    resting: free,
    peers: optional(peerReport),
  }),
  commit: message({
    command: bytesUpTo(COMMAND_BYTES_MAX),
    answered: free,
    credited: free,
    locksAhead: free,
  }),
  ...reads,
  readAt: message({ name: snapshotName, moment: logIndex, read: required(oneOf<Read>(reads)) }),
  listSnapshots: message({
    after: snapshotName,
    name: optional(snapshotName),
    ino: judgedLater,
    byPath: free,
    wantsLease: free,
  }),
  getGuard: message({ moment: logIndex, ino: judgedLater, withAncestors: free }),
  readChanges: message({
    ino: judgedLater,
    names: listOf(name, DIRECTORY_WALK_MAX),
    cursor: textUpTo(CURSOR_LENGTH_MAX),
    upTo: upTo(ChangesUpTo.NOW),
    notBefore: optional(message({ sec: free, nsec: free })),
  }),
  readVersions,
  holdTree,
  purgeOwn,
  pathSettings,
  changeSnapshots: message({
    change: required(
      oneOf<NonNullable<ChangeSnapshots['change']>>({
        take: message({ name: snapshotName, path, request: bytesOf(SNAPSHOT_REQUEST_BYTES), strict: free }),
        delete: message({ name: snapshotName, moment: logIndex }),
        setSchedule: message({
          name: snapshotName,
          // The leader finds the inode.
          root: free,
          path,
          everySeconds: between(SCHEDULE_SECONDS_MIN, SCHEDULE_SECONDS_MAX),
          keep: between(1, SNAPSHOTS_MAX),
          start: optional(message({ minute: upTo(24 * 60 - 1), zone: textUpTo(64), weekday: upTo(6) })),
        }),
        removeSchedule: message({ name: snapshotName }),
        retention: message({ path, keepSeconds: optional(upTo(KEEP_SECONDS_MAX)), force: free }),
        planPurge: purgePath,
        purge: purgePath,
      }),
    ),
  }),
  getUsage: message({ inos: listOf(judgedLater, READDIR_ENTRIES_MAX), flush: free }),
  listQuotas: message({ after: optional(quotaId), of: optional(quotaId), unflushed: free }),
  listUsage: message({
    kind: between(QuotaKind.DIRECTORY, QuotaKind.GROUP),
    ino: judgedLater,
    after: bytesUpTo(NAME_BYTES_MAX),
    flush: free,
  }),
  changeQuota: message({
    target: required(quotaTarget),
    bytes: free,
    files: free,
    force: free,
    onBehalf,
  }),
  wantCredit: message({
    ino: judgedLater,
    uid: free,
    gid: free,
    bytes: upTo(FILE_SIZE_BYTES_MAX),
    files: upTo(1),
  }),
  returnCredit: message({ round: free, committed: free }),
  statFs: message({ place: free }),
  topology: message({ registry: free, withoutNodes: free }),
  blockNodeReport: message({
    node: required(blockNode),
    placedAt: optional(logIndex),
    drain: optional(drainProgress),
    startId: free,
    refusedPuts: free,
    lackingBytes: free,
    clientsVersion: optional(logIndex),
    // The leader reads one number for each shelf, and only compares it.
    clientShelves: free,
    registry: free,
    known,
    holdsBlocks: free,
    levelMax: free,
    health: optional(serverHealth),
    disk: optional(message({ id: clusterId, availableBytes: free })),
  }),
  looked: message({
    id: free,
    inos: listOf(free, BUSY_DIRECTORIES_MAX),
    unused: optional(message({ next: free, end: free })),
  }),
  reclaim: message({
    inos: listOf(free, BUSY_DIRECTORIES_MAX),
    files: optional(message({ inos: listOf(free, BUSY_DIRECTORIES_MAX) })),
  }),
  paused: nothing,
  recallAck: message({ recallId: free }),
  openInodesReply: message({ queryId: free, open: listOf(free, ORPHAN_BATCH_MAX) }),
  knownBlocks: message({ blockIds: listOf(blockId, KNOWN_BLOCKS_PER_REQUEST_MAX) }),
  goodbye: nothing,
  reconcileBlocks: message({ copies: listOf(blockCopy, RECONCILE_PAGE_BLOCKS) }),
  getLock: message({ wanted: required(setLock), asksHolders: free }),
  releasesFinished: message({ id: free }),
  lockWait: message({ ino: judgedLater, ticket: free }),
  wantDelegation: message({
    ino: judgedLater,
    changesEntries: free,
    inos: listOf(judgedLater, DELEGATIONS_WANTED_MAX),
  }),
  noteReads: message({
    reads: listOf(
      message({ ino: judgedLater, time: required(instant), version: free, atime: required(instant) }),
      READS_PER_NOTE_MAX,
    ),
  }),
  readPoint: nothing,
  forms: formsRequest,
  tiers: tiersRequest,
  mirror: mirrorRequest,
});
