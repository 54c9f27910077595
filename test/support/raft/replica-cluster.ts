import { strict as assert } from 'node:assert';
import { count } from '../../../src/base/counts.ts';
import { ROOT_INO, type ServerId } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { Command, type Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import type { KvWriteOptions } from '../../../src/ports/kv-store.ts';
import type { LogKv, MetaStorage } from '../../../src/ports/meta-storage.ts';
import type { LogLimits } from '../../../src/server/meta/raft/compactor.ts';
import type { Failpoint } from '../../../src/server/meta/raft/failpoint.ts';
import { RaftReplica } from '../../../src/server/meta/raft/raft-replica.ts';
import type { StateCheckLimits } from '../../../src/server/meta/raft/state-check-limits.ts';
import type { Applied } from '../../../src/server/meta/replica/replica.ts';
import { SteppedTimers } from '../clock/stepped-timers.ts';
import { mkfile } from '../namespace/namespace-ops.ts';
import { RecordingLogger } from '../output/recording-logger.ts';
import { MemoryRaftNetwork } from './memory-raft-network.ts';

export const CLUSTER_ID = '6f1c1c1e-0000-4000-8000-000000000001';

export interface ClusterOptions {
  readonly ids?: readonly string[];
  readonly storage: (id: ServerId) => Promise<MetaStorage>;
  readonly logLimits?: LogLimits;
  readonly failpoint?: (id: ServerId) => Failpoint;
  readonly nextTurn?: () => Promise<void>;
  readonly stateChecks?: StateCheckLimits;
  readonly beforeTakingPart?: (id: ServerId) => void;
  /** Replicas start as members that have voted before, not as new ones. */
  readonly restarts?: boolean;
  /** The highest cluster level that a replica knows when it starts. */
  readonly levelMax?: (id: ServerId) => number;
}

/**
 * Raft drivers over a network in memory, in virtual time. Stores may be real: time then waits for
 * them.
 */
export class ReplicaCluster {
  readonly timers = new SteppedTimers();
  readonly logger = new RecordingLogger();
  readonly network = new MemoryRaftNetwork(CLUSTER_ID);
  readonly ids: readonly ServerId[];
  readonly replicas = new Map<ServerId, RaftReplica>();
  /** The entries that each life of a replica applied, in order. */
  readonly applied = new Map<ServerId, Applied[]>();
  readonly roles: { readonly id: ServerId; readonly role: string; readonly term: number }[] = [];
  /** Replicas that reported a failure that has stopped them. */
  readonly failures: { readonly id: ServerId; readonly reason: string }[] = [];
  /** Addresses in --peers that are not `ID:1`. */
  readonly peers = new Map<string, string>();
  /** Writes of these replicas begin when the promise resolves. Time passes meanwhile. */
  readonly stalls = new Map<ServerId, Promise<void>>();
  /** The same for writes without a sync, which are those of the state. */
  readonly stateStalls = new Map<ServerId, Promise<void>>();
  /** The number of writes of each replica that were allowed to block its event loop. */
  readonly blockingWrites = new Map<ServerId, number>();
  readonly #options: ClusterOptions;
  readonly #busy = { calls: 0 };
  #seed = 1;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.ids = (options.ids ?? ['s1', 's2', 's3']) as ServerId[];
  }

  async startAll(): Promise<void> {
    for (const id of this.ids) await this.start(id);
  }

  /** Starts a replica. One that is not a founder waits until it is added. */
  async start(id: ServerId, clusterId = CLUSTER_ID): Promise<RaftReplica> {
    const replica = await this.create(id, clusterId);
    await replica.start();
    this.replicas.set(id, replica);
    this.network.attach(id, replica);
    return replica;
  }

  #beforeTakingPart(id: ServerId): { readonly beforeTakingPart?: () => void } {
    const { beforeTakingPart } = this.#options;
    return beforeTakingPart === undefined ? {} : { beforeTakingPart: () => beforeTakingPart(id) };
  }

  #beforeWrite(id: ServerId, { mayBlock, sync }: KvWriteOptions): Promise<void> | undefined {
    const stall = this.stalls.get(id) ?? (sync ? undefined : this.stateStalls.get(id));
    if (mayBlock !== true) return stall;
    count(this.blockingWrites, id, 1);
    if (stall === undefined) return undefined;
    // A blocked event loop answers nothing.
    this.network.detach(id);
    return stall.then(() => this.network.attach(id, this.get(id)));
  }

  /** A paused replica gets no ticks. */
  #timersOf(id: ServerId): Timers {
    const { timers, network } = this;
    return {
      nowMs: () => timers.nowMs(),
      wallTime: () => timers.wallTime(),
      sleep: (ms, signal) => timers.sleep(ms, signal),
      after: (ms, callback) => timers.after(ms, () => network.runAt(id, callback)),
    };
  }

  /** Creates a replica that is neither started nor connected. */
  async create(id: ServerId, clusterId = CLUSTER_ID): Promise<RaftReplica> {
    const founders = this.ids.includes(id) ? this.ids : [];
    const replica = new RaftReplica(
      {
        timers: this.#timersOf(id),
        random: seededRandom(this.#seed++),
        logger: this.logger,
        transport: this.network.transport(id),
        storage: countCalls(await this.#options.storage(id), this.#busy, (options) =>
          this.#beforeWrite(id, options),
        ),
        onFailed: (reason) => this.failures.push({ id, reason }),
        ...(this.#options.failpoint === undefined ? {} : { failpoint: this.#options.failpoint(id) }),
        ...(this.#options.nextTurn && { nextTurn: this.#options.nextTurn }),
        ...this.#beforeTakingPart(id),
      },
      {
        id,
        address: this.network.addressOf(id),
        clusterId,
        members: founders.map((member) => ({ id: member, address: this.peers.get(member) ?? `${member}:1` })),
        replicas: 3,
        ...(this.#options.levelMax && { levelMax: this.#options.levelMax(id) }),
        restarts: this.#options.restarts === true,
        ...(this.#options.logLimits === undefined ? {} : { logLimits: this.#options.logLimits }),
        ...(this.#options.stateChecks === undefined ? {} : { stateChecks: this.#options.stateChecks }),
      },
    );
    const applied: Applied[] = [];
    this.applied.set(id, applied);
    replica.onApplied((batch) => applied.push(...batch));
    replica.onRoleChange((role, term) => this.roles.push({ id, role, term }));
    return replica;
  }

  async stop(id: ServerId): Promise<void> {
    this.network.detach(id);
    const replica = this.get(id);
    this.replicas.delete(id);
    await replica.stop();
  }

  async stopAll(): Promise<void> {
    for (const id of [...this.replicas.keys()]) await this.stop(id);
  }

  /** Drops a replica as if its process had died. Its storage must ignore later writes. */
  abandon(id: ServerId): void {
    this.network.detach(id);
    const replica = this.get(id);
    this.replicas.delete(id);
    // Otherwise its timers would go on.
    replica.stop().catch(() => undefined);
  }

  get(id: ServerId): RaftReplica {
    const replica = this.replicas.get(id);
    assert(replica !== undefined, `${id} is not running`);
    return replica;
  }

  leader(): RaftReplica | undefined {
    return [...this.replicas.values()].find((r) => r.isLeader());
  }

  followers(): RaftReplica[] {
    return [...this.replicas.values()].filter((r) => !r.isLeader());
  }

  /** Waits until nothing changes any more without time passing. */
  async settle(): Promise<void> {
    for (let quiet = 0; quiet < 4; quiet++) {
      await new Promise<void>((resolve) => setImmediate(resolve));
      if (this.#busy.calls > 0 || this.network.inFlight > 0) quiet = 0;
    }
  }

  /** Lets time pass in small steps until `condition` holds. */
  async until(condition: () => boolean, what: string, stepsMax = 3000): Promise<void> {
    for (let step = 0; step < stepsMax; step++) {
      await this.settle();
      if (condition()) return;
      this.timers.advance(10);
    }
    const states = [...this.replicas.values()].map((r) => JSON.stringify({ ...r.status(), ...r.health() }));
    assert.fail(`never happened: ${what}\n${states.join('\n')}`);
  }

  wait(ms: number): Promise<void> {
    const endMs = this.timers.nowMs() + ms;
    return this.until(() => this.timers.nowMs() >= endMs, 'the time');
  }

  /** Lets time pass while `work` is in progress. */
  async during<T>(work: Promise<T>, what: string): Promise<T> {
    let done = false;
    const finished = work.finally(() => {
      done = true;
    });
    finished.catch(() => undefined);
    await this.until(() => done, what);
    return await finished;
  }

  async elect(): Promise<RaftReplica> {
    await this.until(() => this.leader() !== undefined, 'a leader');
    const leader = this.leader();
    assert(leader !== undefined);
    return leader;
  }

  async untilCaughtUp(): Promise<void> {
    await this.until(() => {
      const all = [...this.replicas.values()];
      const index = Math.max(...all.map((r) => r.status().lastIndex));
      return all.every((r) => r.appliedIndex() === index);
    }, 'all replicas have applied everything');
  }
}

/** A command whose effect on the state is different for every `n`. */
export function openSessionCommand(n: number, clientBytes = 0): Uint8Array {
  const nonce = new Uint8Array(16);
  new DataView(nonce.buffer).setUint32(0, n);
  const client = `client-${n}`.padEnd(clientBytes, '.');
  const value = { nonce, client, time: { sec: 1, nsec: 0 } };
  return Command.encode({ body: { $case: 'openSession', value } }).finish();
}

/** A session's commits are numbered from 1 in the order in which they are proposed. */
export function commitCommand(session: number, sequence: number, ops: Op[]): Uint8Array {
  const time = { sec: 1, nsec: 0 };
  const value = { session, sequence, ackedBelow: sequence, time, preconditions: [], ops };
  return Command.encode({ body: { $case: 'commit', value } }).finish();
}

/** Creates `name` in the root directory. */
export function createFileCommand(session: number, sequence: number, name: string): Uint8Array {
  return commitCommand(session, sequence, [mkfile(ROOT_INO, name)]);
}

function countCalls(
  storage: MetaStorage,
  busy: { calls: number },
  stall: (options: KvWriteOptions) => Promise<void> | undefined,
): MetaStorage {
  const counted = async <T>(work: Promise<T>): Promise<T> => {
    busy.calls++;
    try {
      return await work;
    } finally {
      busy.calls--;
    }
  };
  const wrap = (kv: LogKv): LogKv => ({
    get damage() {
      const { damage } = kv;
      return (
        damage &&
        ({
          laterRows: () => counted(damage.laterRows()),
          replace: (rows) => counted(damage.replace(rows)),
        } satisfies LogKv['damage'])
      );
    },
    ...(kv.getSync && { getSync: (key) => kv.getSync!(key) }),
    get: (key) => counted(kv.get(key)),
    getMany: (keys) => counted(kv.getMany(keys)),
    write: (batch, options) => {
      const write = (): Promise<void> => counted(kv.write(batch, options));
      return stall(options)?.then(write) ?? write();
    },
    scan: (range) => {
      const scan = kv.scan(range);
      return {
        next: () => counted(scan.next()),
        return: () => counted(scan.return?.() ?? Promise.resolve({ done: true as const, value: undefined })),
        [Symbol.asyncIterator]() {
          return this;
        },
      };
    },
    clear: (range) => counted(kv.clear(range)),
    close: () => counted(kv.close()),
  });
  return {
    location: storage.location,
    openLog: () => counted(storage.openLog().then(wrap)),
    openState: (name) => counted(storage.openState(name).then(wrap)),
    openScratch: async () => {
      const file = await counted(storage.openScratch());
      return {
        append: (bytes) => counted(file.append(bytes)),
        read: (offset, length) => counted(file.read(offset, length)),
        close: () => counted(file.close()),
      };
    },
    use: () => counted(storage.use()),
    reclaim: (urgent) => counted(storage.reclaim(urgent)),
    states: () => counted(storage.states()),
    current: () => counted(storage.current()),
    switchTo: (name) => counted(storage.switchTo(name)),
    removeState: (name) => counted(storage.removeState(name)),
  };
}
