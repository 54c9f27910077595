import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetaClient } from '../../src/client/meta/meta-client.ts';
import { metaConnector } from '../../src/io/grpc/connectors.ts';
import { systemRandom } from '../../src/io/os/system-random.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { cpuSecondsOf } from '../bench/bench-servers.ts';
import { RecordingLogger } from '../support/output/recording-logger.ts';
import { ServerGroup, type ServerHandle } from '../support/processes/server-group.ts';
import { until } from '../support/processes/test-cluster.ts';
import { type Cost, measured, type Step } from './job.ts';
import { figureOf } from './proc-figures.ts';

export const STEP_MS_MAX = 4 * 3_600_000;
/** It includes one regular walk of repair. */
const REST_MS = 65_000;

function costOf({ child: { pid } }: ServerHandle): Omit<Cost, 'seconds'> {
  return {
    cpuSeconds: cpuSecondsOf(pid!),
    peakMib: Math.round(figureOf(pid!, 'status', 'VmHWM') / 1024),
    reads: figureOf(pid!, 'io', 'syscr'),
    writes: figureOf(pid!, 'io', 'syscw'),
  };
}

/** Real servers whose work is measured. s1 has the metadata, and all have blocks. */
export class AgedCluster {
  readonly group: ServerGroup;
  readonly #ids: readonly string[];
  readonly #running = new Map<string, ServerHandle>();

  private constructor(group: ServerGroup, ids: readonly string[]) {
    this.group = group;
    this.#ids = ids;
  }

  static async make(servers: number): Promise<AgedCluster> {
    const ids = Array.from({ length: servers }, (_, at) => `s${at + 1}`);
    const cluster = new AgedCluster(await ServerGroup.make(1, servers), ids);
    await cluster.start();
    await cluster.group.healthy(ids);
    return cluster;
  }

  /** Resolves when all servers serve. */
  async start(...flags: string[]): Promise<void> {
    for (const id of this.#ids) {
      const roles = id === 's1' ? 'meta,block' : 'block';
      const all = ['--roles', roles, '--replicas', String(this.#ids.length), ...flags];
      this.#running.set(id, this.group.start(id, { flags: all }));
    }
    await until(
      'all servers serve',
      () => [...this.#running.values()].every(({ isReady }) => isReady),
      STEP_MS_MAX,
    );
  }

  /** Ends the servers in order, as for a reboot. */
  async stop(): Promise<void> {
    for (const server of this.#running.values()) {
      server.child.kill('SIGTERM');
      await server.ended;
    }
    this.#running.clear();
  }

  /** Resolves when each server has logged a line with all of these texts since its start. */
  async untilLogged(...texts: string[]): Promise<void> {
    const hasLine = ({ stdout, stderr }: ServerHandle): boolean =>
      `${stdout}${stderr}`.split('\n').some((line) => texts.every((text) => line.includes(text)));
    await until(texts.join(), () => [...this.#running.values()].every(hasLine), STEP_MS_MAX);
  }

  async withClient(work: (client: MetaClient) => Promise<unknown>): Promise<void> {
    const [timers, logger] = [new SystemTimers(), new RecordingLogger()];
    const client = new MetaClient(
      { connector: metaConnector(), timers, random: systemRandom, logger },
      { addresses: [this.group.address('s1')], clientName: 'filler', operationTimeoutMs: STEP_MS_MAX },
    );
    await work(client).finally(() => client.close());
  }

  /** Runs a command of ringfs on this cluster. */
  run(...args: string[]): Promise<Cost> {
    return measured('', ...args, '--servers', this.group.addresses());
  }

  /** Measures the servers during the work. */
  step(name: string, work: () => Promise<unknown>): Promise<Step> {
    return this.#measure(name, () => work().then(() => undefined));
  }

  /** Measures a command together with the servers. */
  command(name: string, ...args: string[]): Promise<Step> {
    return this.#measure(name, () => this.run(...args));
  }

  /** The costs are sums over the processes, and the peak is that of the largest one. */
  async #measure(name: string, work: () => Promise<Cost | undefined>): Promise<Step> {
    // This resets the peak of resident memory; see proc_pid_clear_refs(5).
    for (const { child } of this.#running.values()) writeFileSync(`/proc/${child.pid}/clear_refs`, '5');
    const before = new Map([...this.#running.values()].map((server) => [server, costOf(server)]));
    const startMs = performance.now();
    const command = await work();
    const servers = [...this.#running.values()].map((server) => ({
      now: costOf(server),
      earlier: before.get(server),
    }));
    const sum = (of: 'cpuSeconds' | 'reads' | 'writes'): number =>
      servers.reduce((total, { now, earlier }) => total + now[of] - (earlier?.[of] ?? 0), command?.[of] ?? 0);
    return {
      name,
      seconds: (performance.now() - startMs) / 1000,
      cpuSeconds: sum('cpuSeconds'),
      peakMib: Math.max(command?.peakMib ?? 0, ...servers.map(({ now }) => now.peakMib)),
      reads: sum('reads'),
      writes: sum('writes'),
    };
  }

  rest(): Promise<Step> {
    return this.step('rest for 65 s', () => sleep(REST_MS));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.group.close();
  }
}
