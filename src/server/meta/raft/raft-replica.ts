import { assert } from '../../../base/assert.ts';
import { FsError } from '../../../base/errno.ts';
import type { ServerId } from '../../../base/ids.ts';
import { msOfInstant } from '../../../base/instant.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import type { CheckReplicaReply, RaftStatus, ReadmitRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { MetaMember } from '../../../gen/ringfs/v1/meta.ts';
import { Command } from '../../../gen/ringfs/v1/namespace.ts';
import type { RaftAdmission, RaftMessage, SnapshotPart } from '../../../gen/ringfs/v1/raft.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { RaftReceiver } from '../../../ports/raft-transport.ts';
import {
  type Applied,
  NotLeaderError,
  OverloadedError,
  type Replica,
  type SilentSession,
} from '../replica/replica.ts';
import type { DiskRoom } from './disk-room.ts';
import { ReplicaStoppedError, SnapshotRefusedError, StateDivergedError } from './errors.ts';
import { type Failpoint, noFailpoint } from './failpoint.ts';
import { firstCommands } from './first-commands.ts';
import type { RoleListener } from './leadership.ts';
import { logSum } from './log-sum.ts';
import { changeMembers, readmit } from './member-calls.ts';
import type { Members } from './members.ts';
import type { MemberChange } from './membership.ts';
import { type AppliedListener, Proposals } from './proposals.ts';
import { RaftCounters } from './raft-counters.ts';
import { raftStatus } from './raft-status.ts';
import { DISK_WAIT_MS_MAX } from './ready-loop.ts';
import { type Recovered, recover } from './recovery.ts';
import {
  assemble,
  type RaftReplicaComponents,
  type RaftReplicaOptions,
  type ReplicaOwner,
  type ReplicaParts,
} from './replica-parts.ts';
import { wrongDiskError } from './state-audit.ts';
import type { StateStore } from './state-store.ts';
import type { ReplicaHealth } from './storage-faults.ts';

/**
 * The Raft driver: a replica as the session service, the transport and operators see it. The
 * ReadyLoop gives the core its disk and network.
 */
export class RaftReplica implements Replica, RaftReceiver {
  readonly id: ServerId;
  readonly state: Replica['state'];
  readonly counters = new RaftCounters();
  readonly #components: RaftReplicaComponents;
  readonly #options: RaftReplicaOptions;
  readonly #logger: Logger;
  readonly #failpoint: Failpoint;
  readonly #appliedListeners: AppliedListener[] = [];
  readonly #roleListeners: RoleListener[] = [];
  readonly #proposals = new Proposals(this.#appliedListeners);
  readonly #stopping = new AbortController();
  #running: ReplicaParts | undefined;
  #started: Promise<void> | undefined;
  #stopped: Promise<void> | undefined;

  constructor(components: RaftReplicaComponents, options: RaftReplicaOptions) {
    this.#components = components;
    this.#options = options;
    this.id = options.id;
    this.#logger = components.logger.child({ component: 'raft', server: options.id });
    this.#failpoint = components.failpoint ?? noFailpoint;
    const live = (): StateStore['view'] => this.#require().applier.rows;
    this.state = {
      get: async (key) => await live().get(key),
      getMany: async (keys) => await live().getMany(keys),
      scan: (range) => live().scan(range),
      decoded: (key, codec) => this.#require().applier.decodedRow(key, codec),
    };
  }

  // Start and stop --------------------------------------------------------------------------------

  /**
   * Recovers the data directory and starts to take part. Rejects with DataDirectoryError if the
   * directory must not be used.
   */
  start(): Promise<void> {
    assert(this.#started === undefined && !this.#stopping.signal.aborted, 'a replica starts once');
    this.#started = this.#start();
    return this.#started;
  }

  async #start(): Promise<void> {
    const { storage, beforeMoving } = this.#components;
    const recovered = await recover(storage, this.#options, this.#logger, () => this.#beforeTakingPart());
    const { state } = recovered;
    const running = this.#assemble(recovered);
    await running.disk.measure();
    this.#running = running;
    if (recovered.isAudited) state.audit.end(msOfInstant(this.#components.timers.wallTime()));
    running.messenger.configure(state.applied.confState, state.applied.index);
    const former = running.messenger.members.formerAddress();
    if (former !== undefined && beforeMoving !== undefined) await beforeMoving(former);
    // stop() was called meanwhile. It closes the stores.
    if (this.#stopping.signal.aborted) return;
    if (state.divergedReason !== undefined) running.faults.fail(new StateDivergedError(state.divergedReason));
    running.ticker.start();
    running.loop.kick();
  }

  #beforeTakingPart(): void {
    const { beforeTakingPart } = this.#components;
    if (beforeTakingPart === undefined) return;
    this.#failpoint('bootstrap-decided');
    beforeTakingPart();
    this.#failpoint('bootstrap-recorded');
  }

  #assemble(recovered: Recovered): ReplicaParts {
    const owner: ReplicaOwner = {
      ...{ logger: this.#logger, failpoint: this.#failpoint, replica: this },
      ...{ proposals: this.#proposals, counters: this.counters, roleListeners: this.#roleListeners },
      stopping: this.#stopping.signal,
      prepareToLead: () => this.#prepareToLead(),
      onLeadershipEnd: () => this.#onLeadershipEnd(),
      onStorageChange: () => this.#onStorageChange(),
      onSnapshotSent: (to, ok) => this.#onSnapshotSent(to, ok),
      onOldConfiguration: (leader) => this.#onOldConfiguration(leader),
      onTick: () => this.#onTick(),
    };
    return assemble(this.#components, this.#options, owner, recovered);
  }

  /**
   * Stops the replica, because its disk does not hold what was written to it. Its further answers
   * and messages could be wrong.
   */
  damaged(reason: string): void {
    const faults = this.#running?.faults;
    if (faults === undefined || faults.failed) return;
    faults.fail(wrongDiskError(reason));
  }

  /** Stops the replica before it meets the failure itself, so that its files can be closed. */
  diskFailed(reason: string): void {
    this.#running?.faults.fail(new FsError('EIO', reason));
  }

  /** Finishes pending writes and closes the stores. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    this.#stopping.abort(new ReplicaStoppedError());
    await this.#started?.catch(() => undefined);
    const running = this.#running;
    if (running !== undefined) {
      running.ticker.stop();
      running.messenger.stalls.stop();
      running.leadership.end();
      await running.auditor.stop();
      running.applyLoop.rejectWaiters(new ReplicaStoppedError());
      await running.snapshots.stop();
      await running.loop.stop();
      await running.compactor.idle();
      await running.applyLoop.stop();
      try {
        if (running.faults.health().status === 'ok') await running.loop.flush();
        if (running.faults.health().status === 'ok') await running.applyLoop.flush();
      } finally {
        // On a failed disk, a store is closed although its call rejects.
        await running.log.close().finally(() => running.state.close());
      }
    }
    this.#running = undefined;
  }

  // Status ----------------------------------------------------------------------------------------

  /** True while `status` may be called. */
  get started(): boolean {
    return this.#running !== undefined;
  }

  health(): ReplicaHealth {
    if (this.#stopping.signal.aborted) return { status: 'stopping', detail: '' };
    if (this.#running === undefined) return { status: 'starting', detail: '' };
    const { faults, checks, messenger, disk } = this.#running;
    const health = faults.health();
    const alarm = checks.alarm() ?? messenger.alarm() ?? disk.alarm();
    return health.status === 'ok' && alarm !== undefined ? { status: 'degraded', detail: alarm } : health;
  }

  status(): RaftStatus {
    const { core, applier, checks, watch } = this.#require();
    return raftStatus(core.status(), applier.index, checks.status(), (id) => watch.lagMs(id));
  }

  // Replica ---------------------------------------------------------------------------------------

  propose(command: Uint8Array): Promise<Applied> {
    return this.isLeader() ? this.#propose(command) : Promise.reject(new NotLeaderError(this.leader()));
  }

  proposeAndRead(command: Uint8Array): Promise<Applied> {
    return this.propose(command);
  }

  #propose(command: Uint8Array): Promise<Applied> {
    const { core, applyLoop, loop } = this.#require();
    assert(command.length > 0, 'empty entries are reserved for Raft');
    if (applyLoop.congested) return Promise.reject(new OverloadedError('too many bytes wait to be applied'));
    const proposed = core.propose(command);
    if (!proposed.ok) {
      const { reason } = proposed;
      if (reason === 'overloaded') return Promise.reject(new OverloadedError('too many uncommitted bytes'));
      return Promise.reject(new NotLeaderError(reason === 'transferring' ? undefined : this.leader()));
    }
    const applied = this.#proposals.wait(proposed.index, proposed.term);
    loop.kick();
    return applied;
  }

  async readBarrier(): Promise<void> {
    const { leadership, reads, applyLoop } = this.#requireLead();
    const index = this.leaseValid() ? leadership.standing.commit : await reads.join();
    if (index > this.appliedIndex()) await applyLoop.waitUntilApplied(index);
  }

  onApplied(listener: AppliedListener): void {
    this.#appliedListeners.push(listener);
  }

  onRoleChange(listener: RoleListener): void {
    this.#roleListeners.push(listener);
  }

  isLeader(): boolean {
    return this.leadTerm() !== undefined;
  }

  /** The term in which this replica leads. Undefined if it does not. */
  leadTerm(): number | undefined {
    return this.#running?.leadership.term;
  }

  leaseValid(): boolean {
    return this.isLeader() && this.#require().messenger.leaseValid();
  }

  leader(): { readonly id: ServerId; readonly address: string } | undefined {
    const id = this.#active?.leadership.standing.leader;
    const address = id === undefined ? undefined : this.#active?.messenger.members.address(id);
    return id === undefined || address === undefined ? undefined : { id, address };
  }

  members(): readonly MetaMember[] {
    return this.#running?.messenger.members.list() ?? [];
  }

  /** The addresses of the members. Undefined while the replica does not take part. */
  get routes(): Members | undefined {
    return this.#active?.messenger.members;
  }

  levelMaxOf(id: string): number | undefined {
    const gate = this.#running?.gate;
    return id === this.id ? gate?.levelMax : gate?.levelMaxOf(id);
  }

  logSum(first: number, last: number): number | undefined {
    return logSum((index) => this.#running?.core.entry(index), first, last);
  }

  roomBytes(): number {
    return this.#running?.disk.clusterBytes() ?? Number.POSITIVE_INFINITY;
  }

  stateBytes(): number {
    return this.#running?.disk.stateBytes ?? 0;
  }

  /** True while a write is repeated because the disk is full. */
  get waitsForSpace(): boolean {
    return this.#running?.faults.waitsForSpace === true;
  }

  /** The disk of this replica. Undefined unless it runs. */
  get disk(): Pick<DiskRoom, 'ownBytes' | 'keptBytes'> | undefined {
    return this.#running?.disk;
  }

  appliedIndex(): number {
    return this.#running?.applier.index ?? 0;
  }

  async waitApplied(index: number): Promise<void> {
    if (this.#active === undefined) throw new NotLeaderError(undefined);
    await this.#active.applyLoop.waitUntilApplied(index);
    if (this.#active === undefined) throw new NotLeaderError(undefined);
  }

  shareSilentSessions(sessions: readonly SilentSession[]): void {
    this.#running?.messenger.silence.set(sessions);
  }

  knownSilentSessions(): readonly SilentSession[] {
    return this.#running?.messenger.silence.latest() ?? [];
  }

  async changeMembers(change: MemberChange): Promise<number> {
    return await changeMembers(this, this.#requireLead(), change);
  }

  async readmit(request: ReadmitRequest): Promise<RaftAdmission> {
    return await readmit(this, this.#requireLead(), request);
  }

  /** See CheckReplicaRequest. Throws NotLeaderError. */
  check(index: number): Promise<CheckReplicaReply> {
    return this.#require().check.answer(index);
  }

  /** True from a readmission until this replica has the state of that moment. */
  get isFetching(): boolean {
    return this.appliedIndex() < (this.#running?.admission?.index ?? 0);
  }

  /**
   * Ends the lead at once, and asks `successor` to campaign. Unlike a transfer, it needs no disk.
   */
  resign(successor: ServerId): void {
    if (!this.isLeader()) return;
    const { core, messenger, leadership, loop } = this.#require();
    const message = core.resign(successor);
    if (message !== undefined) messenger.send([message]);
    leadership.steppedDown();
    loop.kick();
  }

  /** See Abstention. */
  abstain(abstains: boolean): void {
    if (this.#running !== undefined) this.#running.messenger.abstention.abstains = abstains;
  }

  logWaitMs(): number {
    return this.#running?.loop.logWaitMs ?? 0;
  }

  /**
   * The state of this replica as of the call, as a stream. The caller must end it. This is a
   * linearizable read only if the caller has ensured it, for example by `readBarrier`.
   */
  async capture(): Promise<AsyncIterableIterator<SnapshotPart>> {
    const { applyLoop, snapshots } = this.#require();
    return (await applyLoop.whenStored(() => snapshots.capture())).parts;
  }

  /**
   * Leaves nothing in the files of this replica that was deleted up to `index`, which it must have
   * applied. Throws the errors of the stores.
   */
  async erase(index: number): Promise<void> {
    const { applyLoop, compactor, catchUp, log, state } = this.#require();
    const stored = await applyLoop.whenStored(async () => state.applied.index);
    assert(index <= stored, 'the state has the entries that are erased');
    await compactor.compactUpTo(index);
    catchUp.clear();
    await log.erase();
    await this.#components.storage.erase?.();
  }

  // RaftReceiver ----------------------------------------------------------------------------------

  onMessages(messages: readonly RaftMessage[], from: Parameters<RaftReceiver['onMessages']>[1]): void {
    const active = this.#active;
    active?.messenger.receive(messages, from, active.applyLoop.congested);
    active?.loop.kick();
  }

  async onSnapshot(parts: AsyncIterable<SnapshotPart>): Promise<void> {
    if (this.#active === undefined) throw new SnapshotRefusedError('the replica is not running');
    await this.#active.snapshots.receive(parts);
  }

  /** Called when the transport has lost a peer. Messages to this peer may be lost. */
  reportUnreachable(id: ServerId): void {
    const active = this.#active;
    active?.messenger.reportUnreachable(id);
    active?.loop.kick();
  }

  // Events ----------------------------------------------------------------------------------------

  #onTick(): void {
    const running = this.#active;
    if (running === undefined) return;
    if (running.messenger.stalls.admitsTick()) running.core.tick();
    // Clients would otherwise stay with a deposed leader until its disk answers.
    const isStuck = this.isLeader() && running.loop.logWaitMs > DISK_WAIT_MS_MAX;
    if (isStuck && running.core.status().role !== 'leader') running.leadership.steppedDown();
    running.membership.tick(running.messenger.members.moved());
    running.checks.tick();
    running.auditor.tick();
    running.disk.tick();
    running.messenger.tick();
    running.loop.kick();
    running.catchUp.tick();
    running.compactor.consider();
    running.leadership.consider();
  }

  #onOldConfiguration(leader: string): void {
    const why = `this server was started from an older copy of its data, in which it is the only voter, but ${leader} leads the cluster`;
    this.#active?.faults.fail(new StateDivergedError(why));
  }

  /** Rejects everything that waits for this leader. */
  #onLeadershipEnd(): void {
    const { snapshots, catchUp, messenger, reads, applyLoop } = this.#require();
    snapshots.cancelSends();
    catchUp.clear();
    messenger.drop();
    this.#proposals.rejectAll();
    reads.rejectAll(new NotLeaderError(undefined));
    applyLoop.rejectWaiters(new NotLeaderError(undefined));
  }

  /** A new cluster begins at the highest level that its members know, as far as they have told. */
  async #prepareToLead(): Promise<void> {
    const { timers, random } = this.#components;
    const cluster = await readCluster(this.state);
    const { levelMax } = this.#require().gate;
    const level = Math.min(...this.members().map(({ id }) => this.levelMaxOf(id) ?? levelMax), levelMax);
    const bodies = firstCommands(cluster, this.#options, { level, random, time: timers.wallTime() });
    for (const body of bodies) await this.#propose(Command.encode({ body }).finish());
  }

  /**
   * Reports the end of a transfer to the core, even while the disk is full. Otherwise the core
   * would wait for this transfer forever, and send nothing else to the peer.
   */
  #onSnapshotSent(to: ServerId, ok: boolean): void {
    if (this.#stopping.signal.aborted) return;
    const { core, loop } = this.#require();
    core.reportSnapshot(to, ok);
    if (this.#active !== undefined) loop.kick();
  }

  #onStorageChange(): void {
    const { faults, leadership, loop } = this.#require();
    if (faults.usable) {
      leadership.consider();
      loop.kick();
      return;
    }
    if (faults.failed) loop.halt();
    leadership.end();
    if (faults.failed) this.#components.onFailed?.(faults.health().detail, faults.cause);
  }

  /** The parts of this replica, if it may tick, answer and lead. */
  get #active(): ReplicaParts | undefined {
    return this.#running?.faults.usable === true ? this.#running : undefined;
  }

  #requireLead(): ReplicaParts {
    if (!this.isLeader()) throw new NotLeaderError(this.leader());
    return this.#require();
  }

  #require(): ReplicaParts {
    if (this.#running === undefined) throw new ReplicaStoppedError();
    return this.#running;
  }
}
