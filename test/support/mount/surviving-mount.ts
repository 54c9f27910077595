import type { Deferred } from '../../../src/base/async.ts';
import { deferred } from '../../../src/base/async.ts';
import { unless } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import type { MetaClientStats } from '../../../src/client/client-stats.ts';
import type { MetaClientComponents } from '../../../src/client/meta/options.ts';
import { IntentLog } from '../../../src/client/state/intent-log.ts';
import type { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import type { Call } from '../../../src/ports/intents.ts';
import { MemoryBlockService } from '../blocks/memory-block-service.ts';
import { sleepBy } from '../clock/timer-sleep.ts';
import { type MountOptions, type MountScene, SceneMount } from '../meta/mount-scene.ts';
import { HeapMemory } from './heap-memory.ts';
import { ROOT } from './vfs-fixture.ts';

/** Small, so that records move and writers wait. */
const SIZES = { segmentBytes: 8_192, segmentsMax: 8 };
const WITHOUT_CONTEXT = ['release', 'releasedir'];
const WITHOUT_REPLY = ['stats', 'forget'];

const SYNCHRONOUS = { worksAhead: false, mayWorkAhead: true };

export type KillPoint = 'record' | 'send' | 'reply';

type Options = MountOptions & { readonly sizes?: typeof SIZES };

interface Request {
  run(vfs: Vfs, call: Call): Promise<unknown>;
  readonly reply: Deferred<unknown>;
}

interface Worker {
  readonly memory: HeapMemory;
  readonly intents: IntentLog;
  readonly mount: SceneMount;
}

/**
 * A mount whose worker can be killed. Like the kernel, it keeps each request until it has a reply.
 */
export class SurvivingMount {
  /** Called after each record, send and reply. It may call `kill`. */
  onEvent: (point: KillPoint) => void = () => undefined;
  /**
   * Called after each kill, when the code of the dead worker has come to rest. A kill can fall
   * inside a step of that code. So `successor` is restored from the log as the code has left it.
   */
  onRest: ((dead: SceneMount, successor: SceneMount) => void) | undefined;
  /** The next workers are those of a synchronous mount. */
  turnsSynchronous = false;
  memory = new HeapMemory();
  readonly counts = { kills: 0, killsInTakeovers: 0, repeatedCalls: 0 };
  readonly vfs = new Proxy({} as Vfs, {
    get:
      (_, method: string) =>
      (...args: unknown[]) =>
        this.#call(method, args),
  });
  readonly meta = {
    stats: () => {
      const stats = { ...this.#worker.mount.meta.stats() };
      for (const name of ['conflicts', 'unknownOutcomes', 'changesReplayed'] as const) {
        stats[name] += this.#earlier?.[name] ?? 0;
      }
      return stats;
    },
    lookup: (parent: Ino, name: Uint8Array, signal?: AbortSignal) =>
      this.vfs.lookup({ ...ROOT, signal }, parent, name).catch(unless('ENOENT')),
  };
  readonly #scene: MountScene;
  readonly #name: string;
  readonly #options: Options;
  readonly #inbox = new Map<number, Request>();
  readonly #connections: { close(): void }[] = [];
  #worker: Worker;
  #earlier: MetaClientStats | undefined;
  #state: 'dead' | 'taking over' | 'serving' = 'dead';
  #requests = 0;

  private constructor(scene: MountScene, name: string, options: Options) {
    this.#scene = scene;
    this.#name = name;
    this.#options = options;
    this.#worker = this.#start();
  }

  static async start(scene: MountScene, name: string, options: Options = {}): Promise<SurvivingMount> {
    const mount = new SurvivingMount(scene, name, options);
    while (!mount.meta.stats().leaseHeld) await mount.pause(5);
    return mount;
  }

  get isServing(): boolean {
    return this.#state === 'serving';
  }

  pause(ms: number): Promise<void> {
    return this.#scene.cluster.timers.sleep(ms);
  }

  isolate(how?: { isHeard?: boolean }): void {
    this.#worker.mount.isolate(how);
  }

  /** The log as a successor would find it now. */
  readLog(): IntentLog {
    return IntentLog.open({
      memory: this.memory.copy(),
      timers: this.#scene.cluster.timers,
      sizes: this.#options.sizes ?? SIZES,
    });
  }

  /** The successor starts after `pauseMs`. Messages under way arrive for `lingerMs`. */
  kill(pauseMs = 100, lingerMs = 0): void {
    if (this.#state === 'dead') return;
    const { timers } = this.#scene.cluster;
    this.counts.kills++;
    if (this.#state === 'taking over') this.counts.killsInTakeovers++;
    this.#state = 'dead';
    this.memory = this.memory.copy();
    for (const connection of this.#connections.splice(0)) timers.after(lingerMs, () => connection.close());
    timers.after(pauseMs, () => {
      // Not at the kill, which can fall between the record of an event and its count.
      this.#earlier = this.meta.stats();
      const dead = this.#worker;
      this.onRest?.(dead.mount, this.#build(dead.memory.copy(), () => false).mount);
      this.#worker = this.#start();
      if (this.#state === 'dead') return;
      for (const [number, request] of this.#inbox) void this.#serve(number, request);
      this.#worker.intents.calls.resumed();
    });
  }

  #start(): Worker {
    const { kills } = this.counts;
    const lives = () => kills === this.counts.kills;
    this.#state = 'taking over';
    const worker = this.#build(this.memory, lives);
    void worker.mount.vfs.takeover.then(() => {
      if (lives()) this.#state = 'serving';
    });
    return worker;
  }

  /** The code of a dead worker runs on, but it has no timers, no network and its own memory. */
  #build(memory: HeapMemory, lives: () => boolean): Worker {
    const { cluster } = this.#scene;
    const timers: Timers = {
      nowMs: () => cluster.timers.nowMs(),
      wallTime: () => cluster.timers.wallTime(),
      after: (ms, callback) => cluster.timers.after(ms, () => lives() && callback()),
      sleep: (ms, signal) => sleepBy(timers, ms, signal),
    };
    const store = {
      memory,
      timers,
      sizes: this.#options.sizes ?? SIZES,
      onCommit: () => lives() && this.onEvent('record'),
    };
    const intents = this.counts.kills === 0 ? IntentLog.create(store) : IntentLog.open(store);
    const { worksAhead = true, timeoutMs = 30_000, client } = this.#options;
    const meta = cluster.client(
      this.#name,
      { ...client, worksAhead, operationTimeoutMs: timeoutMs, ...(this.turnsSynchronous && SYNCHRONOUS) },
      { intents, timers, connector: this.#connector(lives) },
    );
    const { blocks: ring, hooks } = this.#options.blocks ?? this.#scene.blocks;
    const beforePut = async (data: Uint8Array) => {
      await hooks.beforePut?.(data);
      if (!lives()) await new Promise(() => undefined);
    };
    const blocks = new MemoryBlockService(ring, { ...hooks, beforePut });
    const mount = new SceneMount(this.#scene, this.#name, meta, {
      ...this.#options,
      blocks,
      components: { intents, timers },
    });
    return { memory, intents, mount };
  }

  #connector(lives: () => boolean): MetaClientComponents['connector'] {
    const connector = this.#scene.cluster.network.connector(this.#name);
    const never = new Promise<never>(() => undefined);
    return {
      connect: async (address, options) => {
        if (!lives()) return never;
        const connection = await connector.connect(address, options);
        this.#connections.push(connection);
        return {
          get open() {
            return connection.open;
          },
          close: () => lives() && connection.close(),
          send: (body) => lives() && connection.send(body),
          call: (body, how) => {
            if (!lives()) return never;
            const reply = connection.call(body, how);
            if (body.$case !== 'ping') this.onEvent('send');
            return reply;
          },
        };
      },
    };
  }

  #call(method: string, args: unknown[]): unknown {
    const apply = (vfs: Vfs, all: unknown[]): Promise<unknown> =>
      Reflect.apply(Reflect.get(vfs, method), vfs, all) as Promise<unknown>;
    if (WITHOUT_REPLY.includes(method)) return apply(this.#worker.mount.vfs, args);
    const request: Request = {
      reply: deferred<unknown>(),
      run: async (vfs, call) =>
        WITHOUT_CONTEXT.includes(method)
          ? await apply(vfs, args).catch(unless('EBADF'))
          : await apply(vfs, [{ ...(args[0] as object), call }, ...args.slice(1)]),
    };
    this.#inbox.set(++this.#requests, request);
    void this.#serve(this.#requests, request);
    return request.reply.promise;
  }

  async #serve(number: number, { run, reply }: Request): Promise<void> {
    if (this.#state === 'dead') return;
    const { intents, mount } = this.#worker;
    const { kills } = this.counts;
    const call = intents.calls.begin(number);
    if (call.isInherited) this.counts.repeatedCalls++;
    const [outcome] = await Promise.allSettled([run(mount.vfs, call)]);
    if (kills !== this.counts.kills) return;
    intents.assertCommitted();
    this.#inbox.delete(number);
    if (outcome.status === 'fulfilled') reply.resolve(outcome.value);
    else reply.reject(outcome.reason);
    this.onEvent('reply');
    call.answered();
  }
}
