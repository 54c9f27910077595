/** What a takeover means for each field of the metadata client. See `survival.ts`. */

import type { LruMap } from '../../../src/base/lru-map.ts';
import type { Entry } from '../../../src/client/meta/commits/commit-entry.ts';
import type { StrandedChanges } from '../../../src/client/meta/replay/stranded-changes.ts';
import type { ChangeLog } from '../../../src/client/meta/write-behind/log/change-log.ts';
import type { PendingBatch } from '../../../src/client/meta/write-behind/log/pending-batch.ts';
import { isTreeChange } from '../../../src/client/meta/write-behind/log/pending-change.ts';
import { withoutLargeRows } from '../../../src/client/state/batches.ts';
import { UnsentChange } from '../../../src/gen/ringfs/v1/unsent.ts';
import { fieldsOf } from '../../support/private-fields.ts';
import { CALLS, COUNTS, PORT, type Rules, SPEED, TASKS } from './survival.ts';

const LINK = 'It belongs to a connection, and a successor makes its own.';
const LEASED = 'It needs a lease, and a successor begins without one.';
const RIGHTS = 'A successor returns all delegations after the pending changes.';
const DERIVED = 'A successor counts it as it adds the pending changes.';
const ENDED =
  'The log keeps an ended session until the next one begins. A successor learns of the end again.';
const OPEN = 'It decides when a batch is full, and a successor seals each one.';
const ENDING = 'The successor of a worker that was told to end is told so again.';

/** A successor adds a report for the locks that the dead worker had not reported yet. */
function batchesOf(log: ChangeLog): PendingBatch[] {
  const fields = fieldsOf(log) as Record<string, Iterable<PendingBatch>>;
  return [...fields['#sealed']!, ...fields['#group']!].filter(({ changes }) => changes.some(isTreeChange));
}

/** The fields of the message are compared as they are stored, and all others as they are. */
const changesOf = ({ changes }: PendingBatch): unknown =>
  changes.map((change) => ({
    ...change,
    ...UnsentChange.decode(
      UnsentChange.encode({ ...change, bases: change.bases.map(withoutLargeRows) }).finish(),
    ),
    // Equal blocks are stored once.
    kept: new Set(change.kept?.contents().map((block) => Buffer.from(block).toString('latin1'))),
  }));

export const META_FIELDS: Rules = {
  MetaClient: {
    volatile: { 'hits misses #commitCount': COUNTS, 'cached besideCommits counts': PORT, '#closed': ENDING },
  },
  ClientState: {
    same: 'host root hasPath stale writeBehind #timeoutMs #isHard',
    volatile: {
      'blockCredit sparesMetadata isReadOnly connectedOnce #confirmedMs #firstLink': LINK,
      peers: PORT,
      closing: ENDING,
      recoveries: CALLS,
    },
  },
  SessionRecords: {
    volatile: { client: 'It has what the first worker has learned, and only later ones read it.' },
  },
  Session: {
    whileZero: ['#id', ENDED],
    same: '#clientName #worksAhead #without #clusterId #known #id #nonce',
    volatile: {
      '#seenIndex #known.index': 'A successor begins at the index of the last commit. Its hello raises that.',
    },
  },
  Renumbering: { same: '#toCluster #toLocal' },
  KnownServers: { same: '#configured #learned' },
  LeaderConnection: {
    same: '#relays',
    volatile: {
      '#link #pinger #directTimer #search #lastAddress #patience': LINK,
      '#waiters': CALLS,
      '#closed': ENDING,
      '#changes #relayed': COUNTS,
    },
  },
  CommitQueue: {
    volatile: {
      '#waiting': 'These have no number yet. Their calls run again, and ChangeLog has their batches.',
      '#abandoned': 'A successor withdraws each commit of CommitWindow.',
      '#queued #idle': CALLS,
      '#closed': ENDING,
      unknownOutcomes: COUNTS,
    },
  },
  CommitWindow: {
    whileZero: ['#session', ENDED],
    sameAs: {
      '#entries': (_, entries: Map<number, Entry>) =>
        new Map(
          [...entries]
            .filter(([, { body }]) => body.recorder !== undefined)
            .map(([number]) => [number, true]),
        ),
    },
    same: '#session #nextSequence #lastBatch',
  },
  ChangeLog: {
    sameAs: { '#sealed': batchesOf },
    volatile: {
      '#open #group': '`#sealed` compares their changes, because a successor seals each batch.',
      '#keptBytesMax': 'It follows the memory budget of each worker.',
      '#lastBatch': 'It only orders the records of pending batches.',
      '#timer #reintegration': TASKS,
      '#pendingByIno #pendingEntries #pending #keptBytes': DERIVED,
      '#effects': PORT,
      sharesPacks: LINK,
      'batches changes': COUNTS,
      'answerMs #pace': SPEED,
    },
  },
  PendingBatch: {
    same: 'reliesOn progress',
    sameAs: { changes: changesOf },
    volatile: {
      '#state #error':
        'A successor takes the state that `progress` stands for. The table of states tests that.',
      'changes.uploadedAt': 'A worker that stores the blocks again has its own value.',
      'changes.unpin': 'It frees the memory of this worker.',
      'changes.inos changes.directories': 'A successor takes all inodes that the change has touched.',
      'giveBack giveBackAll': RIGHTS,
      'based bytes packableBytes ops costlyOps endsGroup': OPEN,
      'uploads storedBody answered released isInherited': TASKS,
      keptBytes: DERIVED,
      '#effects': PORT,
    },
  },
  BatchRecords: 'See IntentLog.',
  StrandedChanges: {
    same: '#isOldEpoch',
    sameAs: {
      places: ({ names }: StrandedChanges) => names,
      '#refusing': (_, refusing: LruMap<number, Map<number, unknown>>) =>
        [...refusing.keys()].map((ino) => [ino, ...refusing.peek(ino)!.keys()]),
    },
    volatile: {
      '#port #hooks': PORT,
      'losses lastLoss': 'They fail the calls that wait now. `Losses` of the VFS tells later ones.',
      isAbandoned: ENDING,
      '#cluster': 'A successor runs the reintegration again.',
      'replayed conflicts': COUNTS,
    },
  },
  Transcript: {
    same: '#records',
    volatile: { '#ahead #complete': 'They are the part of `#records` that this worker has not used yet.' },
  },
  WriteBehind: {
    volatile: {
      'recalls awaitedCommits': COUNTS,
      '#tree': PORT,
      '#policy': SPEED,
      '#wasConnected': LINK,
      '#returnsOfAll #idleTimer #idleMs': RIGHTS,
    },
  },
  HeldDelegations: {
    whileZero: ['lastIno', ENDED],
    same: 'lastIno',
    volatile: { 'explicit #implicit #removed #inos': RIGHTS, implicitTotal: COUNTS },
  },
  DelegatedLocks: {
    volatile: {
      '#files #records': 'A successor reports these locks at once. LockOwners of the VFS compares them.',
      '#reads #asked #escalating': CALLS,
      '#shared': SPEED,
      '#timer': TASKS,
      decided: COUNTS,
    },
  },
  LockReports: {
    volatile: { '#reporting #reports': DERIVED, '#lastLoss #sessionsLost': CALLS },
  },
  PathSettingsClient: {
    volatile: { '#mounted': 'Each worker sets it at its start.', '#deferred': 'Only commands use it.' },
  },
  Credit: 'The leader takes back the credit of a connection that ends.',
  CommitSender: LINK,
  Refusal: LINK,
  Rest: LINK,
  ClusterTime: LINK,
  Lease: LEASED,
  MetaCache: LEASED,
  ClientDowngrades: RIGHTS,
  ClientTimeSlices: RIGHTS,
  Moves: RIGHTS,
  MetaRequests: CALLS,
  Flights: CALLS,
  RunningTime: CALLS,
  SleepClock: CALLS,
  Listeners: PORT,
  Packer: SPEED,
  ReceivedRows: SPEED,
  FollowedFiles: SPEED,
  EntryLoader: SPEED,
  NextPages: SPEED,
  DefaultHolderPolicy: SPEED,
  SnapshotClient: CALLS,
  VersionClient: CALLS,
};
