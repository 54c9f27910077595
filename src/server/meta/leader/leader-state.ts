import { assert } from '../../../base/assert.ts';
import { Semaphore } from '../../../base/async.ts';
import { GC_GRACE_MS_DEFAULT } from '../../../base/limits.ts';
import type { Random } from '../../../base/random.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import { findAttrs, listBlockNodes, listOrphans, listSessions } from '../../../core/namespace/read.ts';
import type { ApplyOutcome } from '../../../core/namespace/types.ts';
import type { BlockNodeState } from '../../../gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../../../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../../ports/block-service.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RunningTime } from '../../../ports/running-time.ts';
import { BLOCK_NODE_ALIVE_MS, REST_AFTER_MS, SESSIONS_AWAKE_MAX } from '../limits.ts';
import { DirectoryParents } from '../replica/directory-parents.ts';
import { type KnownNames, noKnownNames } from '../replica/inode-paths.ts';
import { type Applied, NotLeaderError, type Replica } from '../replica/replica.ts';
import { BlockNodeGate } from './block-nodes/block-node-gate.ts';
import { BlockNodeRegistry } from './block-nodes/block-node-registry.ts';
import { RegistryFeed } from './block-nodes/registry-feed.ts';
import { SpaceAdmission } from './block-nodes/space-admission.ts';
import { announceReads } from './coherence/announce-reads.ts';
import { Coherence, type CoherenceOptions, isBatch } from './coherence/coherence.ts';
import { GracePeriod } from './coherence/leases/grace-period.ts';
import { LeaseTable, type SessionChange } from './coherence/leases/leases.ts';
import { EntryHistory } from './entry-history.ts';
import { FormService } from './form-service.ts';
import {
  type DeleteCopies,
  GarbageCollector,
  type GarbageCollectorOptions,
} from './garbage/garbage-collector.ts';
import { OrphanReaper } from './garbage/orphan-reaper.ts';
import { Repacker } from './garbage/repacker.ts';
import { MirrorState } from './mirror-state.ts';
import { Past } from './past.ts';
import { Permissions } from './permissions.ts';
import { SentRows } from './sent-rows.ts';
import { LockHolders } from './sessions/lock-holders.ts';
import { SessionTable } from './sessions/sessions.ts';
import { Timeline } from './timeline.ts';
import { Quotas } from './usage/quotas.ts';
import { UsageCounter } from './usage/usage-counter.ts';

const BULK_COMMIT_INODES_MIN = 64;

export interface LeaderStateComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly blocks: BlockService;
  /** Undefined: blocks without references stay. */
  readonly garbage?: GarbageOptions;
}

export interface GarbageOptions extends GarbageCollectorOptions {
  readonly deleteCopies: DeleteCopies;
}

/** With more than `awakeMax` sessions, a mount that is idle for `afterMs` rests. */
export interface Resting {
  readonly awakeMax: number;
  readonly afterMs: number;
}

export interface LeaderStateOptions extends CoherenceOptions {
  readonly term: number;
  readonly resting?: Resting | undefined;
  /** In place of MOUNT_PATIENCE_MS. */
  readonly patienceMs?: number | undefined;
  readonly leasesPerSessionMax?: number;
  readonly leasesMax?: number;
}

/**
 * The state that only the leader has, for one term: leases, connected sessions, orphans, and
 * reports of block nodes. It is dropped as a whole when leadership ends, so no part of it outlives
 * the term.
 */
export class LeaderState {
  readonly term: number;
  readonly resting: Resting;
  readonly leases: LeaseTable;
  readonly entries = new EntryHistory();
  readonly sentRows: SentRows;
  readonly sessions: SessionTable;
  readonly coherence: Coherence;
  readonly gracePeriod: GracePeriod;
  readonly parents: DirectoryParents;
  readonly permissions: Permissions;
  /** `ringfs top` asks for the same paths again and again. */
  readonly knownNames: KnownNames = noKnownNames();
  readonly reaper: OrphanReaper;
  readonly registry: BlockNodeRegistry;
  readonly registryFeed: RegistryFeed;
  readonly nodeGate: BlockNodeGate;
  readonly space: SpaceAdmission;
  readonly garbage: GarbageCollector | undefined;
  readonly packLock = new Semaphore(1);
  readonly forms: FormService;
  readonly timeline: Timeline;
  readonly mirror: MirrorState;
  readonly past: Past;
  readonly usage: UsageCounter;
  readonly quotas: Quotas;
  readonly lockHolders: LockHolders;
  /** The level, if it was raised in this term. The hello of a client may have been earlier. */
  raisedLevel: number | undefined;
  readonly #c: LeaderStateComponents;
  /** Measures the silence of block nodes. Their reports wait while this process is stalled. */
  readonly #runningTime: RunningTime;
  readonly #abort = new AbortController();
  #active = true;
  #noticed: number;

  constructor(components: LeaderStateComponents, options: LeaderStateOptions) {
    const { replica, timers, logger } = components;
    this.#c = components;
    this.term = options.term;
    this.resting = options.resting ?? { awakeMax: SESSIONS_AWAKE_MAX, afterMs: REST_AFTER_MS };
    this.#noticed = replica.appliedIndex();
    const { state } = replica;
    this.mirror = new MirrorState({ replica, timers, startIndex: this.#noticed });
    this.gracePeriod = new GracePeriod({ timers });
    this.parents = new DirectoryParents(async (ino) => {
      await this.#untilReadable();
      return (await findAttrs(state, [ino]))[0];
    });
    const untilReadable = (): Promise<void> => this.#untilReadable();
    this.permissions = new Permissions({ state, parents: this.parents, untilReadable });
    this.sentRows = new SentRows(components.random);
    this.leases = new LeaseTable({ timers }, options);
    this.lockHolders = new LockHolders(timers);
    this.sessions = this.#sessionTable(options.patienceMs);
    this.coherence = this.#coherence(options);
    this.space = new SpaceAdmission({
      ...components,
      signal: this.signal,
      mounts: () => this.sessions.workingAhead,
      recallDelegations: () => this.coherence.delegations.recallAll(),
    });
    this.reaper = this.#orphanReaper();
    this.#runningTime = new RunningTime(timers, BLOCK_NODE_ALIVE_MS / 2);
    this.registry = new BlockNodeRegistry({
      replica,
      timers: this.#runningTime,
      listBlockNodes: () => listBlockNodes(state),
    });
    this.registryFeed = new RegistryFeed({ registry: this.registry, timers });
    this.nodeGate = new BlockNodeGate({
      replica,
      timers: this.#runningTime,
      logger,
      registry: this.registry,
    });
    this.past = new Past({
      ...components,
      lead: this,
      reaper: this.reaper,
      isFenced: () => this.nodeGate.fence() !== undefined,
      nodes: () => this.registry.spaces(),
    });
    this.usage = new UsageCounter({ ...components, signal: this.signal });
    this.quotas = new Quotas({ ...components, lead: this });
    this.garbage = components.garbage && this.#garbageCollector(components.garbage);
    const graceMs = (): number => this.garbage?.graceMs ?? GC_GRACE_MS_DEFAULT;
    this.timeline = new Timeline(components);
    this.forms = new FormService({
      ...components,
      timeline: this.timeline,
      brake: this.garbage?.brake,
      graceMs,
    });
  }

  #sessionTable(patienceMs: number | undefined): SessionTable {
    const list = async (): Promise<number[]> =>
      (await listSessions(this.#c.replica.state)).map((row) => row.session);
    return new SessionTable(
      { ...this.#c, leases: this.leases, listSessions: list },
      {
        onAttached: (session) => {
          this.coherence.downgrades.forget(session.id);
          this.gracePeriod.heard(session.id);
          this.space.countMounts();
          this.lockHolders.attached(session);
        },
        onDetached: (session) => {
          this.coherence.downgrades.of(session.id)?.close();
          this.reaper.onDetached(session);
          this.quotas.holders.detached(session.id);
        },
        onAbsent: (session) => {
          this.reaper.onGone(session);
          this.quotas.holders.expired(session.id);
        },
        onExpired: (session) => {
          this.gracePeriod.heard(session.id);
          this.coherence.expired(session.id);
          this.reaper.onGone(session);
          this.lockHolders.expired(session);
          this.quotas.holders.expired(session.id);
        },
      },
      patienceMs,
    );
  }

  #coherence(options: CoherenceOptions): Coherence {
    const { sessions, leases, gracePeriod, parents } = this;
    const conditions = {
      parents,
      hasRoom: () => this.space.allowsDelegations && !this.mirror.isReadOnly,
      untilReadable: () => this.#untilReadable(),
    };
    return new Coherence({ ...this.#c, ...conditions, sessions, leases, gracePeriod }, options);
  }

  /** `onApplied` gets each entry before reads of the rows see it. */
  #untilReadable(): Promise<void> {
    return this.#c.replica.waitApplied(this.#noticed);
  }

  #orphanReaper(): OrphanReaper {
    const { state } = this.#c.replica;
    return new OrphanReaper({
      ...this.#c,
      signal: this.signal,
      sessions: this.sessions,
      listOrphans: async (after, limit) => (await listOrphans(state, after, limit)).map((row) => row.ino),
      // A delta can bring the number back.
      onReaped: (ino) =>
        this.mirror.isReadOnly ? this.leases.recallUnchanged([ino]) : this.leases.forget(ino),
      // Clients still see what the delta has unlinked, and it may link it again.
      isPaused: () => this.mirror.isUnfinished,
      hasRoom: () => this.#hasRoomForOrphans(),
    });
  }

  /** Whether a program makes files, and does not need the room of the orphans for them. */
  #precedesReaper(outcome: ApplyOutcome): boolean {
    // Orphans count for the quotas of their owners.
    if (this.reaper.queued === 0 || this.quotas.isEnforcing) return false;
    if (isBulkCommit(outcome)) return true;
    return this.#hasRoomForOrphans() && outcome.changes?.inodes.some(isCreated) === true;
  }

  #hasRoomForOrphans(): boolean {
    const { quotas, space, registry } = this;
    return !quotas.isEnforcing && space.allowsDelegations && registry.credit.bytes(space.mounts) > 0;
  }

  #garbageCollector(options: GarbageOptions): GarbageCollector {
    const repacker = new Repacker({ ...this.#c, packLock: this.packLock, signal: this.signal });
    const components = {
      ...this.#c,
      nodes: () => servingNodes(this.registry),
      deleteCopies: options.deleteCopies,
      isFenced: () => this.nodeGate.fence() !== undefined,
      // Deletions must not wait for it: it may need the space that they free.
      onRound: (due: number) => void repacker.round(due),
    };
    return new GarbageCollector(components, options);
  }

  /** Aborted with NotLeaderError when the term ends. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get active(): boolean {
    return this.#active;
  }

  /** The recalls of all commits up to this index have been sent. */
  get noticedIndex(): number {
    return this.#noticed;
  }

  /**
   * Reads the sessions and delegations. If the sessions cannot be read, the grace period lasts its
   * full time, and the session sweep reads them again.
   */
  start(): void {
    this.garbage?.start();
    this.space.start();
    this.past.start();
    this.usage.start();
    this.coherence.start();
    this.sessions.load().then(
      (ids) => {
        if (!this.#active) return;
        this.gracePeriod.expect(ids);
        this.reaper.start();
      },
      (error: unknown) => {
        if (!this.#active) return;
        this.#c.logger.error({ err: error }, 'sessions could not be read');
        this.reaper.start();
      },
    );
  }

  /** Throws NotLeaderError if the term has ended. Call it after every await of a request. */
  check(): void {
    if (!this.#active || !this.#c.replica.isLeader()) throw new NotLeaderError(this.#c.replica.leader());
  }

  /**
   * Recalls the inodes that the applied commits changed, and notifies sessions that got a lock.
   *
   * It runs before a proposal of the batch resolves, so no commit is answered before its recalls
   * are sent. It needs no recalls for a duplicate. If this leader applied the first copy, it sent
   * the recalls then. If a former leader did, the grace period covers it.
   */
  onApplied(batch: readonly Applied[]): void {
    const { policy } = this.coherence;
    const changes: SessionChange[] = [];
    for (const { index, outcome } of batch) {
      assert(index > this.#noticed, 'each command is announced once, in the order of the log');
      assert(!outcome.duplicate || outcome.changes === undefined, 'a duplicate changes nothing');
      this.#noticed = index;
      this.usage.applied(index, outcome);
      this.quotas.table.applied(outcome);
      this.raisedLevel = outcome.levelRaised ?? this.raisedLevel;
      if (outcome.mirror !== undefined) this.mirror.applied(outcome.mirror);
      // A client that is not connected asks for its locks when it connects again.
      for (const { session, ino, ticket } of outcome.grants ?? []) {
        this.sessions.get(session)?.link?.lockGranted({ ino, ticket });
        policy.observe({ kind: 'lockGranted', session, file: ino });
      }
      if (outcome.changes !== undefined) {
        this.entries.applied(outcome.changes);
        const { session } = outcome;
        policy.observe({ kind: 'applied', session, changes: outcome.changes, isBatch: isBatch(outcome) });
      }
      const inodes = outcome.changes?.inodes ?? [];
      if (inodes.length === 0) continue;
      this.parents.changed(inodes);
      for (const { attr, removed } of inodes) {
        if (removed) this.reaper.add(attr.ino);
        else this.reaper.named(attr.ino);
      }
      if (this.#precedesReaper(outcome)) this.reaper.giveWay();
      // Until a delta ends, other clients get the earlier versions. So the recall names no version.
      if (this.mirror.isUnfinished) {
        this.leases.recallUnchanged(
          inodes.map(({ attr }) => attr.ino),
          outcome.session,
        );
      }
      changes.push({ session: outcome.session, inodes });
    }
    if (changes.length > 0) {
      this.leases.change(changes);
      this.past.ticker.changed();
    }
    for (const { outcome } of batch) {
      if (outcome.repacked !== undefined) this.leases.recallUnchanged(outcome.repacked);
      if (outcome.reads !== undefined) announceReads(this, outcome.reads);
    }
    this.coherence.applied(batch.map(({ outcome }) => outcome));
  }

  /**
   * Ends the term. It closes all session streams, so that clients look for the new leader at once.
   */
  close(): void {
    this.#active = false;
    this.#abort.abort(new NotLeaderError(undefined));
    this.reaper.close();
    this.lockHolders.close();
    this.garbage?.close();
    this.coherence.close();
    this.sessions.close();
    this.leases.close();
    this.gracePeriod.close();
    this.#runningTime.close();
  }
}

/** All nodes except removed ones, whose copies do not count. */
export async function servingNodes(registry: BlockNodeRegistry): Promise<BlockNodeState[]> {
  return (await registry.states()).filter((node) => node.mode !== BlockNodeMode.REMOVED);
}

/** A commit that changes many named inodes, as in a restore. Mounts send batches instead. */
const isBulkCommit = (outcome: ApplyOutcome): boolean =>
  !isBatch(outcome) &&
  (outcome.changes?.inodes.filter(({ attr }) => attr.nlink > 0).length ?? 0) >= BULK_COMMIT_INODES_MIN;
