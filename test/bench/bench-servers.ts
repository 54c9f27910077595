import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { MetaClient } from '../../src/client/meta/meta-client.ts';
import { metaConnector } from '../../src/io/grpc/connectors.ts';
import { systemRandom } from '../../src/io/os/system-random.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { RecordingLogger } from '../support/output/recording-logger.ts';
import { RINGFS_SCRIPT, until } from '../support/processes/test-cluster.ts';

const RETRY_MS = 200;
const TICKS_PER_SECOND = 100;

/** Real servers with the role meta. Each is a process with its own data directory. */
export class BenchServers {
  readonly root: string;
  readonly addresses: readonly string[];
  readonly #processes = new Map<string, ChildProcess>();
  readonly #clients = new Set<MetaClient>();
  readonly #ringfs: string;
  #log = '';

  constructor(options: {
    readonly count: number;
    readonly basePort: number;
    /** The parent of the data directories. */
    readonly directory: string;
    /** The command of another build. */
    readonly ringfs?: string | undefined;
  }) {
    this.#ringfs = options.ringfs ?? RINGFS_SCRIPT;
    this.root = mkdtempSync(path.join(options.directory, 'ringfs-bench-'));
    this.addresses = Array.from({ length: options.count }, (_, i) => `127.0.0.1:${options.basePort + i}`);
  }

  startAll(): void {
    for (const address of this.addresses) this.start(address);
  }

  start(address: string): void {
    const id = (at: number): string => `s${at + 1}`;
    const own = id(this.addresses.indexOf(address));
    const peers = this.addresses.map((peer, at) => `${id(at)}=${peer}`).join(',');
    const flags = { id: own, listen: address, data: path.join(this.root, own), peers, roles: 'meta' };
    const args = Object.entries({ ...flags, 'cluster-id': 'bench', 'log-level': 'info' });
    const child = spawn(this.#ringfs, ['server', ...args.flatMap(([name, value]) => [`--${name}`, value])], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const output of [child.stdout, child.stderr]) {
      output.setEncoding('utf8').on('data', (text: string) => {
        this.#log += text;
      });
    }
    this.#processes.set(address, child);
    // A connection may have taken the port while the server was down.
    child.once('exit', () => {
      if (this.#processes.get(address) === child) {
        setTimeout(() => this.#startAgain(address, child), RETRY_MS);
      }
    });
  }

  #startAgain(address: string, child: ChildProcess): void {
    if (this.#processes.get(address) === child) this.start(address);
  }

  /** How often the servers have logged a text. */
  countOf(text: string): number {
    return this.#log.split(text).length - 1;
  }

  /** Kills a server with SIGKILL. */
  async kill(address: string): Promise<void> {
    const child = this.#processes.get(address);
    if (child === undefined) return;
    this.#processes.delete(address);
    child.kill('SIGKILL');
    if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
  }

  client(name: string, operationTimeoutMs = 30_000, worksAhead = false): MetaClient {
    const client = new MetaClient(
      {
        connector: metaConnector(),
        timers: new SystemTimers(),
        random: systemRandom,
        logger: new RecordingLogger(),
      },
      { addresses: this.addresses, clientName: name, operationTimeoutMs, worksAhead },
    );
    this.#clients.add(client);
    return client;
  }

  /** The address of the leader that `client` uses. */
  leader(client: MetaClient): Promise<string> {
    return until('the client has a leader', () => client.stats().leader);
  }

  /** Ends all processes and removes the data. */
  async close(): Promise<void> {
    await Promise.all([...this.#clients].map((client) => client.close()));
    await Promise.all([...this.#processes.keys()].map((address) => this.kill(address)));
    rmSync(this.root, { recursive: true, force: true });
  }
}

/** `sorted` must be in ascending order. */
export function percentile(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0;
}

export const rounded = (value: number, digits = 2): number => Number(value.toFixed(digits));

/** The CPU time of all threads of a process, since its start. */
export function cpuSecondsOf(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}
