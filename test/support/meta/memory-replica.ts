import type { ServerId } from '../../../src/base/ids.ts';
import { LEVEL_MAX, rowsVersionOf } from '../../../src/core/namespace/level.ts';
import type { RaftStatus } from '../../../src/gen/ringfs/v1/admin.ts';
import type { MetaMember } from '../../../src/gen/ringfs/v1/meta.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import {
  type Applied,
  NotLeaderError,
  OverloadedError,
  ProposalLostError,
  type Replica,
  type SilentSession,
} from '../../../src/server/meta/replica/replica.ts';
import type { MemoryKvStore } from '../namespace/memory-kv-store.ts';
import { NamespaceMachine } from '../namespace/namespace-machine.ts';

interface Waiting {
  readonly command: Uint8Array;
  resolve(applied: Applied): void;
  reject(error: Error): void;
}

type Leader = { readonly id: ServerId; readonly address: string };

/**
 * A replica without Raft. The real state machine applies commands over a map, at once or on
 * `release`. Replicas that share a machine behave as if they shared a log.
 */
export class MemoryReplica implements Replica {
  readonly id: ServerId;
  readonly machine: NamespaceMachine;
  readonly state: MemoryKvStore;
  /** The result of `leaseValid` while this replica leads. */
  leaseOk = true;
  /** The result of `roomBytes`. */
  room = Number.POSITIVE_INFINITY;
  /** The result of `stateBytes`. */
  size = 0;
  /** Refuses every proposal. */
  overloaded = false;
  /** Awaited by every `readBarrier`. */
  barrier: (() => Promise<void>) | undefined;
  memberList: MetaMember[];
  #leading = false;
  #term = 0;
  #leader: Leader | undefined;
  #holding = false;
  #waiting: Waiting[] = [];
  readonly #applied: ((batch: readonly Applied[]) => void)[] = [];
  readonly #roles: ((role: 'leader' | 'follower', term: number) => void)[] = [];
  /** The highest levels that other members have told. */
  readonly peerLevels = new Map<string, number>();
  /** Every command proposed, decoded. */
  readonly proposed: Command[] = [];

  constructor(id = 's1', machine: NamespaceMachine = new NamespaceMachine()) {
    this.id = id as ServerId;
    this.machine = machine;
    this.state = machine.store;
    this.memberList = [{ id, address: `${id}:1`, voter: true }];
  }

  /** The first entry of a cluster. */
  init(
    clusterId = 'c1',
    replicas = 3,
    level: number = LEVEL_MAX,
    identity?: string,
    isRestored = false,
  ): void {
    this.machine.apply({
      body: {
        $case: 'initCluster',
        value: {
          clusterId,
          replicas,
          formatVersion: rowsVersionOf(level),
          time: { sec: 1, nsec: 0 },
          identity,
          restored: isRestored ? { id: 'restored', nextIno: 0 } : undefined,
        },
      },
    });
  }

  levelMaxOf(id: string): number | undefined {
    return id === this.id ? LEVEL_MAX : this.peerLevels.get(id);
  }

  /** There is no log. */
  logSum(): number | undefined {
    return undefined;
  }

  becomeLeader(): void {
    this.#term++;
    this.#leading = true;
    this.#leader = { id: this.id, address: `${this.id}:1` };
    for (const listener of this.#roles) listener('leader', this.#term);
  }

  /** Proposals that are not yet applied get an unknown outcome. */
  becomeFollower(leader?: string): void {
    this.#leading = false;
    this.#leader = leader === undefined ? undefined : { id: leader as ServerId, address: `${leader}:1` };
    const lost = this.#waiting.splice(0);
    for (const listener of this.#roles) listener('follower', this.#term);
    for (const waiting of lost) waiting.reject(new ProposalLostError('leadership was lost'));
  }

  /** Holds proposals back until `release`. */
  hold(): void {
    this.#holding = true;
  }

  /** Applies all held proposals as one batch. */
  release(): void {
    this.#holding = false;
    this.#apply(this.#waiting.splice(0));
  }

  /** Applies all held proposals. Their proposers get an unknown outcome. */
  releaseLost(): void {
    this.#holding = false;
    const lost = this.#waiting.splice(0);
    this.#apply(lost.map(({ command }) => ({ command, resolve: () => undefined, reject: () => undefined })));
    for (const waiting of lost) waiting.reject(new ProposalLostError('leadership was lost'));
  }

  get held(): number {
    return this.#waiting.length;
  }

  proposeAndRead(command: Uint8Array): Promise<Applied> {
    return this.propose(command);
  }

  propose(command: Uint8Array): Promise<Applied> {
    if (!this.#leading) return Promise.reject(new NotLeaderError(this.#leader));
    if (this.overloaded) return Promise.reject(new OverloadedError('overloaded'));
    this.proposed.push(Command.decode(command));
    return new Promise((resolve, reject) => {
      const waiting = { command, resolve, reject };
      if (this.#holding) this.#waiting.push(waiting);
      else this.#apply([waiting]);
    });
  }

  async readBarrier(): Promise<void> {
    if (!this.#leading) throw new NotLeaderError(this.#leader);
    await this.barrier?.();
    if (!this.#leading) throw new NotLeaderError(this.#leader);
  }

  onApplied(listener: (batch: readonly Applied[]) => void): void {
    this.#applied.push(listener);
  }

  onRoleChange(listener: (role: 'leader' | 'follower', term: number) => void): void {
    this.#roles.push(listener);
  }

  isLeader(): boolean {
    return this.#leading;
  }

  leaseValid(): boolean {
    return this.#leading && this.leaseOk;
  }

  leader(): Leader | undefined {
    return this.#leader;
  }

  members(): readonly MetaMember[] {
    return this.memberList;
  }

  roomBytes(): number {
    return this.room;
  }

  stateBytes(): number {
    return this.size;
  }

  appliedIndex(): number {
    return this.machine.index;
  }

  async waitApplied(index: number): Promise<void> {
    if (index > this.machine.index) throw new NotLeaderError(this.leader());
  }

  /** Silent sessions as last reported by a leader. */
  silence: readonly SilentSession[] = [];

  shareSilentSessions(sessions: readonly SilentSession[]): void {
    this.silence = sessions;
  }

  knownSilentSessions(): readonly SilentSession[] {
    return this.silence;
  }

  status(): RaftStatus {
    return {
      role: this.#leading ? 'leader' : 'follower',
      term: this.#term,
      commitIndex: this.machine.index,
      appliedIndex: this.machine.index,
      lastIndex: this.machine.index,
      firstIndex: 1,
      leaderId: this.#leader?.id ?? '',
      voters: this.memberList.map((member) => member.id),
      learners: [],
      peers: [],
      sessions: 0,
    };
  }

  #apply(batch: readonly Waiting[]): void {
    if (batch.length === 0) return;
    const first = this.machine.index + 1;
    const outcomes = this.machine.applyBatch(batch.map(({ command }) => command));
    const applied = outcomes.map((outcome, i) => ({ index: first + i, term: this.#term, outcome }));
    for (const listener of this.#applied) listener(applied);
    batch.forEach((waiting, i) => {
      waiting.resolve(applied[i]!);
    });
  }
}
