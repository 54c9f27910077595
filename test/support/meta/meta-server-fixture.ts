import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { seededRandom } from '../../../src/base/random.ts';
import type { Principal } from '../../../src/core/rules/access.ts';
import type { ClientRights } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { AuditEvent } from '../../../src/ports/audit.ts';
import type { Instant, TimerHandle, Timers } from '../../../src/ports/clock.ts';
import type { HasCopies } from '../../../src/server/meta/leader/block-nodes/removal-cost.ts';
import { MetaServer, type MetaServerOptions } from '../../../src/server/meta/meta-server.ts';
import { MemoryBlockService } from '../blocks/memory-block-service.ts';
import { VirtualTimers } from '../clock/virtual-timers.ts';
import type { NamespaceMachine } from '../namespace/namespace-machine.ts';
import { RecordingLogger } from '../output/recording-logger.ts';
import { MemoryReplica } from './memory-replica.ts';
import { StubMetaClient } from './stub-meta-client.ts';

/** Virtual time of a process that can be suspended. Its clock goes on, and its timers fire late. */
export class SuspendableTimers implements Timers {
  readonly #inner: VirtualTimers;
  #suspendedMs = 0;

  constructor(inner: VirtualTimers) {
    this.#inner = inner;
  }

  suspend(ms: number): void {
    this.#suspendedMs += ms;
  }

  nowMs(): number {
    return this.#inner.nowMs() + this.#suspendedMs;
  }

  wallTime(): Instant {
    return this.#inner.wallTime();
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    return this.#inner.after(delayMs, callback);
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return this.#inner.sleep(delayMs, signal);
  }
}

/** A metadata server over a replica in memory. */
export class MetaServerFixture {
  readonly timers: VirtualTimers;
  readonly clock: SuspendableTimers;
  readonly logger = new RecordingLogger();
  /** The events of the audit log. */
  readonly audited: AuditEvent[] = [];
  readonly replica: MemoryReplica;
  readonly server: MetaServer;
  readonly blocks = new MemoryBlockService();
  #keys = 0;

  constructor(
    options: MetaServerOptions = {},
    shared: {
      readonly id?: string;
      readonly timers?: VirtualTimers;
      readonly machine?: NamespaceMachine;
      readonly hasCopies?: HasCopies;
    } = {},
  ) {
    this.timers = shared.timers ?? new VirtualTimers();
    this.clock = new SuspendableTimers(this.timers);
    this.replica = new MemoryReplica(shared.id ?? 's1', shared.machine);
    if (shared.machine === undefined) this.replica.init();
    this.server = new MetaServer(
      {
        blocks: this.blocks,
        replica: this.replica,
        timers: this.clock,
        random: seededRandom(1),
        logger: this.logger,
        audit: { note: (event) => this.audited.push(event) },
        ...(shared.hasCopies && { hasCopies: shared.hasCopies }),
      },
      options,
    );
    this.server.start();
  }

  stub(principal?: Principal): StubMetaClient {
    return new StubMetaClient(this.server.accept, principal);
  }

  /** Opens a session of a client with a key of its own, and these rights. */
  async clientWith(
    rights: Partial<ClientRights>,
    abilities: StubMetaClient['abilities'] = {},
  ): Promise<StubMetaClient> {
    const name = `client${++this.#keys}`;
    const keyId = this.#keys.toString(16).padStart(32, '0');
    const value = { name, keyId, readOnly: false, squash: undefined, added: undefined, ...rights };
    const { result } = await this.server.clients({ change: { $case: 'add', value } });
    assert.equal(result?.$case, 'clients', JSON.stringify(result));
    const client = this.stub({ role: 'client', name, keyId });
    client.abilities = abilities;
    await client.hello();
    return client;
  }

  /** Opens or resumes the session of a client that takes all kinds of delegations. */
  async mount(session = 0): Promise<StubMetaClient> {
    const client = this.stub();
    client.abilities = { worksAhead: true, lends: true, takesFiles: true, takesTurns: true };
    await client.hello(session);
    await client.ping();
    return client;
  }

  /** Opens a session. `leased`: with a valid lease. */
  async client(leased = true): Promise<StubMetaClient> {
    const client = this.stub();
    await client.hello();
    if (leased) await client.ping();
    return client;
  }
}

/** A leader that has completed its grace period. */
export async function leaderFixture(options: MetaServerOptions = {}): Promise<MetaServerFixture> {
  const fixture = new MetaServerFixture(options);
  fixture.replica.becomeLeader();
  await turn();
  return fixture;
}

/** Lets everything happen that needs no time. */
export async function turn(): Promise<void> {
  for (let i = 0; i < 3; i++) await setImmediate();
}

/** Whether a promise is settled now. */
export async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  let settled = false;
  const done = (): void => {
    settled = true;
  };
  promise.then(done, done);
  await turn();
  return settled;
}
