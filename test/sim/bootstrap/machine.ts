import type { InitialMembers } from '../../../src/core/bootstrap/decide.ts';
import type { BootstrapReply, BootstrapRequest } from '../../../src/gen/ringfs/v1/admin.ts';
import {
  type AskPeer,
  Bootstrap,
  BootstrapRefusedError,
  bootstrapReply,
} from '../../../src/server/meta/voters/bootstrap.ts';
import { SimLogger, SimProcess, Violation, type World } from '../harness/world.ts';
import type { BootstrapOptions, noCounts } from './options.ts';

/** Data that survives a crash. A wipe replaces all of it. */
interface Disk {
  readonly instanceId: string;
  initialMembers: InitialMembers | undefined;
  /** The moment at which it first took part in Raft; undefined before. */
  tookPart: number | undefined;
}

export interface Cluster {
  readonly world: World;
  readonly options: BootstrapOptions;
  readonly counts: ReturnType<typeof noCounts>;
  readonly machines: ReadonlyMap<string, Machine>;
  readonly mistake: Mistake | undefined;
  /** Delivers the action, or loses it. */
  send(from: string, to: string, action: () => void): void;
}

/** Planted mistakes. They show that the checks can fail. */
export type Mistake =
  /** A server that takes part in Raft still claims to be blank. */
  | 'says-blank'
  /** An empty directory gets the instance id of the lost one. */
  | 'same-instance'
  /** The second question is answered with the stored answer to the first. */
  | 'asks-once';

/**
 * A server of --peers: its disk, and the process on it. The process is started again after every
 * end.
 */
export class Machine {
  readonly id: string;
  readonly #cluster: Cluster;
  #disk: Disk;
  #lives = 0;
  #process: SimProcess | undefined;
  #bootstrap: Bootstrap | undefined;
  /** The last moment at which this server lost its disk and its votes with it. */
  #forgot: number | undefined;
  wiped = false;
  /** A peer has refused this server since the flag was last reset. */
  refused = false;

  constructor(cluster: Cluster, id: string) {
    this.#cluster = cluster;
    this.id = id;
    this.#disk = this.#emptyDisk();
  }

  #emptyDisk(): Disk {
    const number = this.#cluster.mistake === 'same-instance' ? 1 : this.#cluster.world.moment();
    return { instanceId: `${this.id}-${number}`, initialMembers: undefined, tookPart: undefined };
  }

  get member(): boolean {
    return this.#process !== undefined && this.#disk.tookPart !== undefined;
  }

  get waitsFor(): string {
    return this.#bootstrap?.waiting.join(' ') ?? 'none';
  }

  start(): void {
    if (this.#process !== undefined) return;
    const { world } = this.#cluster;
    this.#lives += 1;
    const process = new SimProcess(world, `${this.id}.${this.#lives}`, { rate: 1, wallMs: 0 });
    this.#process = process;
    world.trace(
      `${this.id} starts as ${this.#disk.instanceId}${this.#disk.initialMembers ? ', a member' : ''}`,
    );
    if (this.#disk.initialMembers !== undefined) {
      this.#takePart();
      return;
    }
    this.#form(process).catch((error: unknown) => {
      if (!process.alive) return;
      if (!(error instanceof BootstrapRefusedError)) throw error;
      this.#cluster.counts.refused += 1;
      this.refused = true;
      world.trace(`${this.id} is refused by ${error.peer}`);
      if (!this.wiped) {
        world.fail(new Violation('refusal', `${this.id} is refused although it has all of its data`));
      }
      this.#end();
    });
  }

  async #form(process: SimProcess): Promise<void> {
    const { world, machines, options, counts } = this.#cluster;
    const peers = [...machines.keys()].map((id) => ({ id, address: id }));
    const { instanceId } = this.#disk;
    const asks = this.#cluster.mistake === 'asks-once' ? this.#once(process) : this.#asks(process);
    const parts = { ask: asks, timers: process, logger: new SimLogger(process) };
    const bootstrap = new Bootstrap(parts, { id: this.id, instanceId, clusterId: 'c', peers });
    this.#bootstrap = bootstrap;
    const initialMembers = await bootstrap.decided(new AbortController().signal);
    const first = [...machines.values()].every((machine) => machine.#disk.tookPart === undefined);
    counts[first ? 'formed' : 'followed'] += 1;
    world.trace(`${this.id} continues with ${Object.values(initialMembers).join(' ')}`);
    await process.sleep(world.random(`open ${process.name}`).next() * options.openMs);
    this.#disk.initialMembers = initialMembers;
    this.#takePart();
  }

  #asks(process: SimProcess): AskPeer {
    const { counts } = this.#cluster;
    return (to, request, timeoutMs) =>
      new Promise((resolve, reject) => {
        counts.questions += 1;
        process.after(timeoutMs, () => reject(new Error('no answer in time')));
        this.#cluster.send(this.id, to, () => {
          const target = this.#cluster.machines.get(to);
          const answer = target?.answer(request);
          this.#cluster.send(to, this.id, () => {
            process.run(() => {
              if (answer === undefined) reject(new Error('connection refused'));
              else resolve(answer);
            });
          });
        });
      });
  }

  #once(process: SimProcess): AskPeer {
    const ask = this.#asks(process);
    const known = new Map<string, BootstrapReply>();
    return async (to, request, timeoutMs) => {
      const answer = known.get(to) ?? (await ask(to, request, timeoutMs));
      known.set(to, answer);
      return answer;
    };
  }

  /** Undefined: the process is down. */
  answer(request: BootstrapRequest): BootstrapReply | undefined {
    if (this.#process === undefined) return undefined;
    this.#bootstrap?.heard(request);
    const { instanceId } = this.#disk;
    const initialMembers = this.#cluster.mistake === 'says-blank' ? undefined : this.#disk.initialMembers;
    const peers = [...this.#cluster.machines.keys()].map((id) => ({ id }));
    return bootstrapReply({ id: this.id, clusterId: 'c', instanceId }, { meta: true, peers, initialMembers });
  }

  /** The server votes from now on. */
  #takePart(): void {
    const { world, machines } = this.#cluster;
    this.#bootstrap = undefined;
    this.#disk.tookPart ??= world.moment();
    world.trace(`${this.id} takes part`);
    const forgot = this.#forgot;
    if (forgot === undefined) return;
    for (const { id, tookPart } of [...machines.values()].map((m) => ({
      id: m.id,
      tookPart: m.#disk.tookPart,
    }))) {
      if (id === this.id || tookPart === undefined || tookPart > forgot) continue;
      const what = `${this.id} votes again after it lost votes that ${id} may have counted`;
      world.fail(new Violation('amnesia', what));
    }
  }

  crash(): void {
    if (this.#process === undefined) return;
    this.#cluster.counts.crashes += 1;
    this.#cluster.world.trace(`${this.id} dies`);
    this.#end();
  }

  wipe(): void {
    const { world, counts } = this.#cluster;
    counts.wipes += 1;
    world.trace(`${this.id} loses its disk`);
    if (this.#disk.tookPart !== undefined) this.#forgot = world.moment();
    this.wiped = true;
    this.refused = false;
    this.#disk = this.#emptyDisk();
    this.#end();
  }

  #end(): void {
    if (this.#process !== undefined) this.#process.alive = false;
    if (this.#bootstrap !== undefined && this.#bootstrap.waiting.length > 0) this.#cluster.counts.waited += 1;
    this.#process = undefined;
    this.#bootstrap = undefined;
    const { world, options } = this.#cluster;
    const life = this.#lives;
    world.queue.after(world.random(`restart ${this.id} ${world.moment()}`).next() * options.restartMs, () => {
      if (this.#lives === life) this.start();
    });
  }
}
