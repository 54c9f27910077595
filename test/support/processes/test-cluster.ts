import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { readRun } from '../../../src/admin/discovery/run-state.ts';
import { ifReadable } from '../../../src/io/os/if-readable.ts';
import { ownKeyFile } from '../../../src/io/os/own-clusters.ts';
import { type RingfsProcess, ringfsProcesses } from '../../../src/io/os/ringfs-processes.ts';
import { KEY_VARIABLE } from '../../../src/text/settings.ts';
import { clusterStatus, type ServerStatusJson, type StatusJson } from './cluster-status.ts';
import { type Finished, inThreadSync, takesThread } from './command-thread.ts';
import { freePorts } from './free-ports.ts';
import { withWorkers } from './mount-processes.ts';
import { pollPause } from './poll-pause.ts';
import { removeFolder } from './remove-folder.ts';

/** Real processes: a cluster started with the user's command, in its own directory. */

export const RINGFS_MAIN = path.resolve(import.meta.dirname, '../../../cli/main.js');
/** It gives servers and mounts the options of V8 with which users run them. */
export const RINGFS_SCRIPT = path.resolve(import.meta.dirname, '../../../../ringfs');
const READY_TIMEOUT_MS = 120_000;
/** The metrics ports follow three server ports and two ports for tests. */
const METRICS_PORT_OFFSET = 5;

export type { Finished };

/** Runs a ringfs command to its end. See also useCommandThread(). */
export function ringfs(...args: string[]): Finished {
  if (takesThread(args)) return inThreadSync(args, environment());
  const { status, stdout, stderr } = spawnSync(process.execPath, [RINGFS_MAIN, ...args], {
    encoding: 'utf8',
    env: environment(),
  });
  return { status, stdout, stderr };
}

export function environment(): NodeJS.ProcessEnv {
  return { ...process.env, UV_THREADPOOL_SIZE: '16', AWS_EC2_METADATA_DISABLED: 'true' };
}

/**
 * `scripts/run-tests.sh` gives each server two positions on the ring, which saves a quarter of the
 * CPU time of a start. A test in which the place of a block matters calls this first.
 */
export function useDefaultRing(): void {
  delete process.env['RINGFS_VIRTUAL_NODES'];
}

/** Polls until `condition` holds. Throws after `timeoutMs`. */
export async function until<T>(
  what: string,
  condition: () => T | Promise<T | undefined> | undefined,
  timeoutMs = READY_TIMEOUT_MS,
): Promise<Exclude<NonNullable<T>, false>> {
  const began = performance.now();
  for (;;) {
    const start = performance.now();
    const value = await condition();
    if (value !== undefined && value !== null && value !== false) {
      return value as Exclude<NonNullable<T>, false>;
    }
    if (performance.now() > began + timeoutMs) throw new Error(`timed out waiting until ${what}`);
    await pollPause(start, began);
  }
}

/** A test beside this one may run `unshare -m`. Its copy of our mount then outlives our unmount. */
const HELD_ELSEWHERE = 'programs are still using the detached mount';

export class TestCluster {
  readonly data: string;
  readonly mount: string;
  readonly basePort: number;
  readonly #args: readonly string[];
  readonly #root: string;
  #up: ChildProcess | undefined;
  #stderr = '';
  readyLine = '';

  private constructor(root: string, basePort: number, args: readonly string[]) {
    this.#root = root;
    this.data = path.join(root, 'data');
    this.mount = path.join(root, 'mnt');
    this.basePort = basePort;
    this.#args = args;
  }

  /** A new, mounted cluster. Default: three servers; `args` can change that. */
  static async start(...args: string[]): Promise<TestCluster> {
    return await TestCluster.#start(await freePorts(METRICS_PORT_OFFSET), args);
  }

  /**
   * A cluster of one server, for tests of what clients do. It takes about half of the CPU time of
   * three servers.
   */
  static startSingle(...args: string[]): Promise<TestCluster> {
    return TestCluster.start('--nodes', '1', ...args);
  }

  /** Three servers for the default driver, and one for the other: only the mount differs. */
  static startWithDriver(driver: 'devfuse' | 'fuse-native', ...args: string[]): Promise<TestCluster> {
    return TestCluster.start('--nodes', driver === 'devfuse' ? '3' : '1', '--driver', driver, ...args);
  }

  /** Three servers with a gateway, and with metrics at `metrics`. */
  static async startWithMetrics(): Promise<TestCluster> {
    const basePort = await freePorts(METRICS_PORT_OFFSET + 6);
    const first = basePort + METRICS_PORT_OFFSET;
    return await TestCluster.#start(basePort, [
      ...['--metrics-base-port', String(first)],
      ...['--http-port', String(first + 5)],
    ]);
  }

  static async #start(basePort: number, args: readonly string[]): Promise<TestCluster> {
    const root = mkdtempSync(path.join(tmpdir(), 'ringfs-test-'));
    const cluster = new TestCluster(root, basePort, args);
    mkdirSync(cluster.mount);
    try {
      await cluster.up();
    } catch (error) {
      await cluster.remove();
      throw error;
    }
    return cluster;
  }

  get addresses(): readonly string[] {
    const flag = this.#args.indexOf('--nodes');
    const length = flag < 0 ? 3 : Number(this.#args[flag + 1]);
    return Array.from({ length }, (_, i) => `127.0.0.1:${this.basePort + i}`);
  }

  /** Metrics addresses of the three servers, the mount and the gateway. */
  get metrics(): readonly string[] {
    return [0, 1, 2, 3, 4].map((i) => `127.0.0.1:${this.basePort + METRICS_PORT_OFFSET + i}`);
  }

  path(...names: string[]): string {
    return path.join(this.mount, ...names);
  }

  /** Runs `ringfs up` until it prints ready. */
  async up(): Promise<void> {
    const args = [
      'up',
      '--data',
      this.data,
      '--mount',
      this.mount,
      '--base-port',
      String(this.basePort),
      ...this.#args,
    ];
    const child = spawn(RINGFS_SCRIPT, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: environment(),
    });
    this.#up = child;
    this.#stderr = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text;
    });
    let stdout = '';
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`ringfs up was not ready in time:\n${this.#stderr}${this.logs()}`)),
        READY_TIMEOUT_MS,
      );
      child.once('exit', (code, signal) => {
        clearTimeout(timer);
        reject(new Error(`ringfs up ended with ${signal ?? code}:\n${this.#stderr}${this.logs()}`));
      });
      child.stdout.setEncoding('utf8').on('data', (text: string) => {
        stdout += text;
        const line = /^ready.*$/m.exec(stdout)?.[0];
        if (line === undefined) return;
        clearTimeout(timer);
        this.readyLine = line;
        // For commands that name the servers by their addresses.
        process.env[KEY_VARIABLE] = ownKeyFile(this.data);
        resolve();
      });
    });
  }

  status(): Promise<StatusJson> {
    return clusterStatus({ data: this.data });
  }

  leader(): Promise<ServerStatusJson> {
    return until('there is a leader', async () =>
      (await this.status()).servers.find((server) => server.raft?.role === 'leader'),
    );
  }

  /** Waits until all servers are up, in the ring, and report the same applied index. */
  healthy(lagEntriesMax = 50): Promise<StatusJson> {
    return until('all servers are healthy', async () => {
      const status = await this.status();
      const leader = status.servers.find((server) => server.raft?.role === 'leader');
      const caughtUp = status.servers.every(
        (server) =>
          server.health === 'ok' &&
          server.ring?.joined === true &&
          (server.raft?.appliedIndex ?? 0) >=
            (leader?.raft?.commitIndex ?? Number.POSITIVE_INFINITY) - lagEntriesMax,
      );
      return caughtUp ? status : undefined;
    });
  }

  /** Ends the supervisor as Ctrl-C does, and waits for it. */
  async stop(): Promise<number | null> {
    const child = this.#up;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) {
      return child?.exitCode ?? null;
    }
    const exited = new Promise<number | null>((resolve) => child.once('exit', (code) => resolve(code)));
    child.kill('SIGINT');
    return exited;
  }

  /**
   * Kills the supervisor, the servers and the mount with SIGKILL, as nearly at the same time as
   * possible.
   */
  async killEverything(): Promise<void> {
    const run = readRun(this.data)!;
    const pids = [run.pid, ...run.servers.map((server) => server.pid), ...withWorkers(run.mountPid)].filter(
      (pid) => pid > 0,
    );
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    await until('all are dead', () => pids.every((pid) => !isAlive(pid)));
  }

  /** The last lines of each log. */
  logs(): string {
    try {
      return this.#logLines()
        .map(({ name, lines }) => `--- ${name}\n${lines.slice(-15).join('\n')}`)
        .join('\n');
    } catch {
      return '';
    }
  }

  /** The lines of all logs with the level `error` or `fatal`. */
  loggedErrors(): string[] {
    return this.#logLines().flatMap(({ lines }) =>
      lines.filter((line) => /^{"level":"(error|fatal)"/.test(line) && !line.includes(HELD_ELSEWHERE)),
    );
  }

  #logLines(): { readonly name: string; readonly lines: string[] }[] {
    const dir = path.join(this.data, 'logs');
    return readdirSync(dir).map((name) => ({
      name,
      lines: readFileSync(path.join(dir, name), 'utf8').split('\n'),
    }));
  }

  /** Prints how processes have died. A test that fails for that reason sees only a closed port. */
  #reportCrashes(): void {
    const logs = [
      { name: 'up', lines: this.#stderr.split('\n') },
      ...(ifReadable(() => this.#logLines()) ?? []),
    ];
    for (const { name, lines } of logs) {
      const signs = lines.filter((line) => /^[^{]|^{"level":"fatal"|"signal":"SIG/.test(line));
      if (signs.length > 0) process.stderr.write(`--- ${name} of ${this.data}\n${signs.join('\n')}\n`);
    }
  }

  /** Stops all processes and removes all files. */
  async remove(): Promise<void> {
    await this.stop();
    this.#reportCrashes();
    const isOurs = ({ args }: RingfsProcess): boolean => args.some((arg) => arg.includes(this.#root));
    if (ringfsProcesses().some(isOurs)) ringfs('down', '--data', this.data);
    spawnSync('umount', ['-l', this.mount]);
    if (process.env[KEY_VARIABLE] === ownKeyFile(this.data)) delete process.env[KEY_VARIABLE];
    removeFolder(this.#root);
  }
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
}

export function sha256(file: string): string {
  return createHash('sha256').update(readFileSync(file)).digest('hex');
}

/** Runs a shell command in its own process. Throws with the command's output if it fails. */
export function sh(command: string, cwd?: string): string {
  return execFileSync('sh', ['-ec', command], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    maxBuffer: 64 << 20,
    ...(cwd === undefined ? {} : { cwd }),
  });
}

/** Like `sh`, without blocking this process. Rejects with the output when the command fails. */
export function shAsync(command: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn('sh', ['-ec', command], { stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk.toString();
    });
    child.stderr.on('data', (chunk: Buffer) => {
      output += chunk.toString();
    });
    child.once('close', (code) =>
      code === 0 ? resolve(output) : reject(new Error(`status ${code}: ${command}\n${output}`)),
    );
  });
}
