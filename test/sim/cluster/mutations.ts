import { instantOfMs } from '../../../src/base/instant.ts';
import { F_UNLCK } from '../../../src/base/posix.ts';
import { Entry } from '../../../src/client/meta/commits/commit-entry.ts';
import { OwnVersions } from '../../../src/client/meta/replay/own-versions.ts';
import { Replay } from '../../../src/client/meta/replay/replay.ts';
import { TABLE } from '../../../src/core/namespace/keys.ts';
import { RowView } from '../../../src/core/namespace/row-view.ts';
import type { MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import { type Batch, Command, type Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import {
  EntryType,
  type RaftEntry,
  type RaftMessage,
  RaftMessageType,
  type SnapshotPart,
} from '../../../src/gen/ringfs/v1/raft.ts';
import type { KvWrite } from '../../../src/ports/kv-store.ts';
import type { RpcConnection } from '../../../src/ports/rpc.ts';
import { Downgrades } from '../../../src/server/meta/leader/coherence/downgrades.ts';
import { GracePeriod } from '../../../src/server/meta/leader/coherence/leases/grace-period.ts';
import { LeaseTable } from '../../../src/server/meta/leader/coherence/leases/leases.ts';
import { RecallWaits } from '../../../src/server/meta/leader/coherence/leases/recall-waits.ts';
import { Backlog } from '../../../src/server/meta/raft/backlog.ts';
import { RaftLogStore } from '../../../src/server/meta/raft/log-store.ts';
import {
  encodeSnapshot,
  type Row,
  readHeader,
  readRows,
} from '../../../src/server/meta/raft/snapshot-stream.ts';
import { type Applied, NotLeaderError, type Replica } from '../../../src/server/meta/replica/replica.ts';
import { HOLDER_MISTAKES } from '../../support/meta/holder-mistakes.ts';
import { NO_IMPLICIT_DELEGATIONS, plantParts } from '../../support/meta/planted-parts.ts';
import { SimProcess } from '../harness/world.ts';
import { ADMISSION_MUTATIONS } from './admission-mistakes.ts';
import type { SimDisk } from './disk.ts';
import { figure8, ownEntriesLost } from './figure-8.ts';
import { FILE_MUTATIONS } from './file-mistakes.ts';
import { HEALTH_MUTATIONS } from './health-mistakes.ts';
import { HUGE_MUTATIONS } from './huge-mistakes.ts';
import type { LinkTampering } from './links.ts';
import { LOAN_MUTATIONS } from './loan-mistakes.ts';
import { MOVE_MUTATIONS } from './move-mistakes.ts';
import type { Mutation } from './mutation.ts';
import { SHARING_MUTATIONS } from './sharing-mistakes.ts';
import { VARIETY_MUTATIONS } from './variety-mistakes.ts';
import type { SimWorld } from './world.ts';

/** A deposed leader answers reads for this long. */
const OVERSTAY_MS = 3_000;

/** `replica` with some methods replaced. */
function changed(replica: Replica, changes: Partial<Replica>): Replica {
  return new Proxy(replica, {
    get(target, name) {
      const value: unknown = Reflect.get(changes, name) ?? Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** A snapshot without some rows. Its checksum matches, and its sender keeps no hash of its rows. */
async function* withoutRows(
  parts: AsyncIterable<SnapshotPart>,
  drop: (row: Row, at: number) => boolean,
): AsyncIterableIterator<SnapshotPart> {
  const iterator = parts[Symbol.asyncIterator]();
  const header = await readHeader(iterator);
  if (header.meta !== undefined) header.meta.stateHash = undefined;
  const rows: Row[] = [];
  await readRows(iterator, async (some) => void rows.push(...some));
  const kept = rows.filter((row, at) => !drop(row, at));
  async function* all(): AsyncIterableIterator<Row> {
    yield* kept;
  }
  yield* encodeSnapshot(header, all());
}

/**
 * The leader tells a follower that entries of earlier terms are committed as soon as the follower
 * has them. With the leader's copy that is a majority of three.
 */
function commitOldTerms(world: SimWorld): LinkTampering {
  /** Match index by leader, term and follower. */
  const matches = new Map<string, number>();
  const terms = new Map<number, number>();
  return {
    outgoing(message) {
      const { type, from, to, term, commit } = message;
      for (const entry of message.entries) terms.set(entry.index, entry.term);
      if (type === RaftMessageType.APPEND_RESPONSE && !message.reject) {
        matches.set(`${to}:${term}:${from}`, message.index);
      }
      if (type !== RaftMessageType.HEARTBEAT) return [message];
      const match = matches.get(`${from}:${term}:${to}`) ?? 0;
      if (match <= commit || (terms.get(match) ?? term) >= term) return [message];
      world.trace(`${from} tells ${to} that ${match} is committed`);
      return [{ ...message, commit: match }];
    },
  };
}

/** A deposed leader goes on to answer reads for some time. Commits wait, so its clients stay. */
function overstay(replica: Replica, world: SimWorld): Replica {
  let deposedMs = Number.NEGATIVE_INFINITY;
  const leads = (): boolean => replica.isLeader() || world.nowMs - deposedMs < OVERSTAY_MS;
  return changed(replica, {
    isLeader: leads,
    readBarrier: async () => {
      if (!leads()) throw new NotLeaderError(undefined);
    },
    proposeAndRead: (command) =>
      replica.proposeAndRead(command).catch(async (error: unknown) => {
        await new Promise<void>((resolve) => world.queue.after(OVERSTAY_MS, resolve));
        throw error;
      }),
    onRoleChange: (listener) => {
      replica.onRoleChange((role, term) => {
        if (role === 'leader') return listener(role, term);
        deposedMs = world.nowMs;
        world.queue.after(OVERSTAY_MS, () => {
          if (!leads()) listener(role, term);
        });
      });
    },
  });
}

function inSequence(first: LinkTampering, second: LinkTampering): LinkTampering {
  return {
    outgoing: (message) =>
      (first.outgoing?.(message) ?? [message]).flatMap((m) => [...(second.outgoing?.(m) ?? [m])]),
  };
}

/** A follower learns with each entry that it is committed. */
const commitAtOnce: LinkTampering = {
  outgoing(message) {
    if (message.type !== RaftMessageType.APPEND || message.entries.length === 0) return [message];
    return [{ ...message, commit: message.index + message.entries.length }];
  },
};

/** One server receives one entry with changed content, as after a bit flip in memory. */
function alterEntry(server: string): LinkTampering {
  const altered = new Map<number, RaftEntry>();
  const alter = (entry: RaftEntry): RaftEntry => {
    const known = altered.get(entry.index);
    if (known?.term === entry.term) return known;
    const { body } = Command.decode(entry.data);
    const op = body?.$case === 'commit' ? body.value.ops[0]?.body : undefined;
    if (altered.size > 0 || op?.$case !== 'makeNode') return entry;
    op.value.uid ^= 1;
    const other = { ...entry, data: Command.encode({ body }).finish() };
    altered.set(entry.index, other);
    return other;
  };
  return {
    outgoing(message) {
      if (message.type !== RaftMessageType.APPEND || message.to !== server) return [message];
      return [{ ...message, entries: message.entries.map(alter) }];
    },
  };
}

/** The disk loses the row of one inode, once. */
function loseRow(disk: SimDisk): void {
  let left = 12;
  disk.alter = (batch) => {
    const isInode = (write: KvWrite): boolean => write.type === 'put' && write.key[0] === TABLE.inode;
    if (left === 0 || !batch.some(isInode)) return batch;
    left -= 1;
    return left === 0 ? batch.filter((write) => !isInode(write)) : batch;
  };
}

/** Proposes the ops that `again` selects once more, with another sequence number. */
function proposeTwice(
  replica: Replica,
  world: SimWorld,
  again: (op: Op) => boolean,
  delayMs: number,
): Replica {
  const propose = async (
    how: (command: Uint8Array) => Promise<Applied>,
    bytes: Uint8Array,
  ): Promise<Applied> => {
    const { body } = Command.decode(bytes);
    if (body?.$case === 'commit' && body.value.ops.some(again)) {
      const value = { ...body.value, sequence: body.value.sequence + 200 };
      const copy = Command.encode({ body: { $case: 'commit', value } }).finish();
      world.queue.after(delayMs, () => {
        how(copy).catch(() => undefined);
      });
    }
    return await how(bytes);
  };
  return changed(replica, {
    propose: (command) => propose((bytes) => replica.propose(bytes), command),
    proposeAndRead: (command) => propose((bytes) => replica.proposeAndRead(bytes), command),
  });
}

const accept = (message: RaftMessage): RaftMessage =>
  message.type === RaftMessageType.VOTE_RESPONSE || message.type === RaftMessageType.PRE_VOTE_RESPONSE
    ? { ...message, reject: false }
    : message;

/** The leader puts another batch into the log than the client has sent. */
function withBatches(replica: Replica, change: (batch: Batch) => Batch): Replica {
  return changed(replica, {
    proposeAndRead: (bytes) => {
      const { body } = Command.decode(bytes);
      if (body?.$case !== 'batch') return replica.proposeAndRead(bytes);
      return replica.proposeAndRead(
        Command.encode({ body: { $case: 'batch', value: change(body.value) } }).finish(),
      );
    },
  });
}

/** The changes of each batch are applied only with the next one that has changes. */
function delayChanges(replica: Replica): Replica {
  const held = new Map<number, Batch['changes']>();
  return withBatches(replica, (batch) => {
    if (batch.changes.length === 0) return batch;
    const changes = held.get(batch.session) ?? [];
    held.set(batch.session, batch.changes);
    return { ...batch, changes };
  });
}

function hideLosses(replica: Replica): Replica {
  return changed(replica, {
    proposeAndRead: async (bytes) => {
      const applied = await replica.proposeAndRead(bytes);
      const { index, body } = applied.outcome.result;
      if (body?.$case !== 'batch') return applied;
      const result = { index, body: { ...body, value: { lost: false, failures: [] } } };
      return { ...applied, outcome: { ...applied.outcome, result } };
    },
  });
}

function keepDelegations(replica: Replica): Replica {
  const keeping = withBatches(replica, (batch) => ({ ...batch, giveBack: [], giveBackAll: false }));
  return changed(keeping, {
    propose: (bytes) =>
      Command.decode(bytes).body?.$case === 'revokeDelegations'
        ? new Promise(() => {})
        : replica.propose(bytes),
  });
}

export const MUTATIONS = {
  ...FILE_MUTATIONS,
  ...ADMISSION_MUTATIONS,
  ...MOVE_MUTATIONS,
  ...HEALTH_MUTATIONS,
  /** A change of members is stored without the commit index. */
  'postpone-commit-index': {
    methods: (mock) => {
      const { append } = RaftLogStore.prototype;
      const postponing: typeof append = function (this: RaftLogStore, entries, hardState, options) {
        const { term, votedFor } = this.hardState;
        const isSameVote = hardState?.term === term && hardState.votedFor === votedFor;
        const postpones = isSameVote && entries.some(({ type }) => type === EntryType.CONF_CHANGE);
        return append.call(this, entries, postpones ? undefined : hardState, options);
      };
      mock.method(RaftLogStore.prototype, 'append', postponing);
    },
  },
  /** The backlog returns the content of the entries one place earlier. */
  'shift-backlog': {
    methods: (mock) => {
      const { read } = Backlog.prototype;
      mock.method(Backlog.prototype, 'read', async function (this: Backlog, index: number) {
        const some = await read.call(this, index);
        const { entries } = await read.call(this, this.continues(index - 1) ? index - 1 : index);
        return {
          ...some,
          entries: some.entries.map((entry, at) => ({ ...entry, data: (entries[at] ?? entry).data })),
        };
      });
    },
  },
  ...LOAN_MUTATIONS,
  ...SHARING_MUTATIONS,
  ...HUGE_MUTATIONS,
  ...HOLDER_MISTAKES,
  ...VARIETY_MUTATIONS,
  /** Every candidate gets every vote. */
  'vote-twice': { links: () => ({ outgoing: (message) => [accept(message)] }) },
  /** Messages leave before the log that they depend on is synced. */
  'answer-before-sync': {
    disk: (disk) => {
      disk.tamper = () => ({ sync: false });
    },
  },
  /** Entries count as committed before a majority has them. */
  'commit-early': { links: () => commitAtOnce },
  /** Entries of earlier terms are committed by counting copies (Raft, figure 8). */
  'count-old-terms': {
    links: (world) => inSequence(ownEntriesLost(world), commitOldTerms(world)),
    faults: figure8,
  },
  /** The same faults without the mistake. */
  'figure-8': { links: ownEntriesLost, faults: figure8 },
  /** A snapshot lacks the stored answers to clients. */
  'forget-answers': {
    links: () => ({ snapshot: (parts) => withoutRows(parts, ([rowKey]) => rowKey[0] === TABLE.answer) }),
  },
  /** A snapshot lacks a row. */
  'skip-row': { links: () => ({ snapshot: (parts) => withoutRows(parts, (_, at) => at === 3) }) },
  /** One server applies other entries than the others. */
  'alter-entry': { links: () => alterEntry('s2') },
  /** One server has other rows on disk than it wrote. */
  'lose-row': {
    disk: (disk, server) => {
      if (server === 's2') loseRow(disk);
    },
  },
  /** Reads see only the rows that the store has, and miss those of the last commits. */
  'read-stored-rows': {
    methods: (mock) => {
      mock.method(RowView.prototype, 'unwritten', () => undefined);
      mock.method(RowView.prototype, 'unwrittenIn', () => []);
    },
  },
  /** A read ignores changes of the inodes that it finds, if they came before it found them. */
  'lease-unseen-inodes': { methods: (mock) => void mock.getter(LeaseTable.prototype, 'changes', () => 0) },
  /** A read waits only for the recalls of its own inodes, not for all those of their commit. */
  'reveal-early': { methods: (mock) => void mock.method(RecallWaits.prototype, 'join', () => undefined) },
  /** A deposed leader answers reads without asking the other servers. */
  'deposed-leader-reads': { replica: overstay },
  /** A retried append takes effect twice. */
  'append-twice': {
    replica: (replica, world) => proposeTwice(replica, world, (op) => op.body?.$case === 'appendExtents', 0),
  },
  /** A lock is taken again later. */
  'lock-twice': {
    replica: (replica, world) =>
      proposeTwice(
        replica,
        world,
        (op) => op.body?.$case === 'setLock' && op.body.value.type !== F_UNLCK,
        400,
      ),
  },
  /** A client gives directories back, and keeps the locks there to itself. */
  'withhold-locks': {
    replica: (replica) =>
      withBatches(replica, (batch) => ({
        ...batch,
        changes: batch.changes.filter(({ ops }) => ops[0]?.body?.$case !== 'setLock'),
      })),
  },
  /** A recall ends before the last changes of the directory are committed. */
  'give-back-early': { replica: delayChanges },
  /** A batch is applied although its delegations have ended. */
  'no-epoch-check': { replica: (replica) => withBatches(replica, (batch) => ({ ...batch, reliesOn: [] })) },
  /** The first change of a batch is left out, and the later ones are applied. */
  'skip-change': {
    replica: (replica) => withBatches(replica, (batch) => ({ ...batch, changes: batch.changes.slice(1) })),
  },
  /** The leader answers a batch that has come too late as if it were applied. */
  'hide-loss': { replica: hideLosses },
  /** A replay takes every file for unchanged. */
  'replay-unchecked': { methods: (mock) => mock.method(OwnVersions.prototype, 'hasOwnContent', () => true) },
  /** A batch whose answer was lost with its session counts as not applied. */
  'replay-doubts': {
    methods: (mock) => {
      const { run } = Replay.prototype;
      mock.method(Replay.prototype, 'run', function (this: Replay, batches: Parameters<typeof run>[0]) {
        return run.call(
          this,
          batches.map((batch) => ({ ...batch, reach: 'none' as const })),
        );
      });
    },
  },
  /** A batch that was sent into a session that has ended counts as applied. */
  'trust-doubts': {
    methods: (mock) => {
      const { run } = Replay.prototype;
      mock.method(Replay.prototype, 'run', function (this: Replay, batches: Parameters<typeof run>[0]) {
        return run.call(
          this,
          batches.filter(({ reach }) => reach === 'none'),
        );
      });
    },
  },
  /** Commits of programs do not wait for a replay. */
  'overtake-replay': { methods: (mock) => void mock.getter(Entry.prototype, 'isOrdinary', () => false) },
  /** A client does not notice that its machine has slept. */
  'sleep-unnoticed': {
    methods: (mock) =>
      mock.method(SimProcess.prototype, 'wallTime', function (this: SimProcess) {
        return instantOfMs(1_700_000_000_000 + Math.floor(this.nowMs()));
      }),
  },
  /** No delegation ends while its session lives. */
  'endless-recall': { replica: keepDelegations },
  /** The leader answers reads without a recall of delegations. */
  'read-past-delegations': {
    methods: (mock) =>
      plantParts(mock, {
        Downgrades: class extends Downgrades {
          override share = () => true;
        },
      }),
  },
  /** A file handle leads into a new directory without a recall of the delegation above it. */
  'handle-past-cover': {
    methods: (mock) => plantParts(mock, NO_IMPLICIT_DELEGATIONS),
  },
  /** A new leader answers changes while leases of the old one are in use. */
  'no-grace-period': { methods: (mock) => mock.method(GracePeriod.prototype, 'wait', () => undefined) },
  /** The client acknowledges recalls but keeps its cache. */
  'ignore-recalls': {
    connector: (connector) => ({
      async connect(address, options) {
        let connection: RpcConnection<MetaRequest, MetaReply> | undefined;
        connection = await connector.connect(address, {
          ...options,
          onPush: (body) => {
            if (body.$case !== 'recall') options?.onPush?.(body);
            else connection?.send({ $case: 'recallAck', value: { recallId: body.value.recallId } });
          },
        });
        return connection;
      },
    }),
  },
} as const satisfies Readonly<Record<string, Mutation>>;
