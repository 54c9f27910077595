import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { FAILPOINT_VARIABLE } from '../../../src/daemon/server/failpoint.ts';
import { clusterStatus, type StatusJson } from './cluster-status.ts';
import { freePorts } from './free-ports.ts';
import { removeFolder } from './remove-folder.ts';
import { environment, RINGFS_MAIN, until } from './test-cluster.ts';

/** A server process and its output. */
export class ServerHandle {
  readonly child: ChildProcess;
  /**
   * Resolves when the process has ended and its output is complete. The value is the exit status,
   * or null after a signal.
   */
  readonly ended: Promise<number | null>;
  stdout = '';
  stderr = '';

  constructor(args: readonly string[], env: NodeJS.ProcessEnv) {
    const child = spawn(process.execPath, [RINGFS_MAIN, 'server', ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...environment(), ...env },
    });
    this.child = child;
    this.ended = new Promise((resolve) => child.once('close', (code) => resolve(code)));
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text;
    });
  }

  get running(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  get isReady(): boolean {
    return /^ready/m.test(this.stdout);
  }

  async ready(): Promise<void> {
    await until('a server is ready', () => {
      assert.ok(this.running, `it ended:\n${this.stdout}${this.stderr}`);
      return this.isReady;
    });
  }
}

export interface StartOptions {
  /** Addresses of the cluster to join. Default: the server is one of --peers. */
  readonly join?: readonly string[];
  /**
   * The data directory of another server, to simulate a volume that was attached to the wrong
   * server.
   */
  readonly data?: string;
  readonly failpoint?: string;
  readonly flags?: readonly string[];
}

/** Servers started one by one, as an operator does it. Each is a process with a data directory. */
export class ServerGroup {
  readonly root = mkdtempSync(path.join(tmpdir(), 'ringfs-group-'));
  readonly founders: readonly string[];
  readonly #basePort: number;
  readonly #all: ServerHandle[] = [];
  readonly #running = new Map<string, ServerHandle>();

  private constructor(founders: readonly string[], basePort: number) {
    this.founders = founders;
    this.#basePort = basePort;
  }

  /** Reserves ports for `founders` servers (s1, s2, ...) and `more`. Starts nothing. */
  static async make(founders: number, more = founders): Promise<ServerGroup> {
    const ids = Array.from({ length: founders }, (_, i) => `s${i + 1}`);
    return new ServerGroup(ids, await freePorts(founders + more));
  }

  address(id: string): string {
    return `127.0.0.1:${this.#basePort + Number(id.slice(1)) - 1}`;
  }

  data(id: string): string {
    return path.join(this.root, id);
  }

  /** The addresses as an argument of commands. */
  addresses(ids: readonly string[] = this.founders): string {
    return ids.map((id) => this.address(id)).join(',');
  }

  start(id: string, options: StartOptions = {}): ServerHandle {
    const peers = this.founders.map((founder) => `${founder}=${this.address(founder)}`).join(',');
    const origin = options.join === undefined ? ['--peers', peers] : ['--join', this.addresses(options.join)];
    const args = [
      '--id',
      id,
      '--listen',
      this.address(id),
      '--data',
      options.data ?? this.data(id),
      ...origin,
      ...(options.flags ?? []),
    ];
    const env = options.failpoint === undefined ? {} : { [FAILPOINT_VARIABLE]: options.failpoint };
    const handle = new ServerHandle([...args, '--log-format', 'json'], env);
    this.#all.push(handle);
    this.#running.set(id, handle);
    return handle;
  }

  async kill(id: string): Promise<void> {
    const handle = this.#running.get(id);
    if (handle === undefined) return;
    handle.child.kill('SIGKILL');
    await handle.ended;
  }

  /** Kills the server with SIGKILL and deletes its disk. */
  async wipe(id: string): Promise<void> {
    await this.kill(id);
    rmSync(this.data(id), { recursive: true });
  }

  status(ids: readonly string[] = this.founders): Promise<StatusJson> {
    return clusterStatus({ servers: ids.map((id) => this.address(id)) });
  }

  async healthy(ids: readonly string[] = this.founders): Promise<void> {
    await until('all servers are healthy', async () => {
      const servers = (await this.status(ids)).servers.filter(({ id }) => ids.includes(id));
      const up = servers.filter(({ health, ring }) => health === 'ok' && ring?.members === ids.length);
      return up.length === ids.length;
    });
  }

  async close(): Promise<void> {
    for (const handle of this.#all) {
      if (handle.running) handle.child.kill('SIGKILL');
      await handle.ended;
    }
    removeFolder(this.root);
  }
}
