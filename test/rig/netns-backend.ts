import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, cpSync, existsSync, mkdirSync, openSync, symlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { signalAll } from '../../src/admin/discovery/processes.ts';
import { withWorkers } from '../support/processes/mount-processes.ts';
import { type Backend, type Build, KEY_FILE } from './backend.ts';
import type { Machine } from './cluster.ts';
import { sh } from './commands.ts';
import { Link } from './faults/link.ts';
import { writeNextManifest } from './next-version.ts';
import { buildReleased } from './released-build.ts';

const CLONE = path.resolve(import.meta.dirname, '../../..');
const WORKER = path.join(import.meta.dirname, 'workers/main.js');

/** A killed process has normally ended within this time. */
const ABORT_MS = 2_000;
const MTU_DEFAULT = 1_500;

/**
 * The machines are processes on one bridge, each in a network namespace of its own. Needs root on
 * Linux.
 */
export class NetnsBackend implements Backend {
  readonly form = 'netns';
  readonly subnet = '10.77.0.';
  readonly root: string;
  readonly #prefix = `rf${process.pid}`;
  readonly #hub = `${this.#prefix}-hub`;
  readonly #namespaces: string[] = [];
  #machines: readonly Machine[] = [];
  #mtu = MTU_DEFAULT;
  readonly #processes = new Map<string, ChildProcess>();
  readonly #directories = new Set<string>();

  constructor(root: string) {
    this.root = root;
  }

  /**
   * Creates a bridge in a namespace of its own, which leaves the host's network unchanged. Connects
   * each machine to it.
   */
  async connect(machines: readonly Machine[], mtu = MTU_DEFAULT): Promise<void> {
    this.#machines = machines;
    this.#mtu = mtu;
    const frames = ['mtu', String(mtu)];
    const hub = this.#hub;
    await this.#addNamespace(hub);
    await sh('ip', '-n', hub, 'link', 'add', 'br0', 'type', 'bridge');
    // An MTU that was set does not follow that of the smallest port.
    await sh('ip', '-n', hub, 'link', 'set', 'br0', ...frames);
    await sh('ip', '-n', hub, 'addr', 'add', `${this.subnet}254/24`, 'dev', 'br0');
    for (const device of ['lo', 'br0']) await sh('ip', '-n', hub, 'link', 'set', device, 'up');
    for (const { name, host } of machines) {
      const namespace = this.#namespace(name);
      await this.#addNamespace(namespace);
      const ends = [...frames, 'type', 'veth', 'peer', 'name', name, ...frames, 'netns', hub];
      await sh('ip', 'link', 'add', 'eth0', 'netns', namespace, ...ends);
      await sh('ip', '-n', hub, 'link', 'set', name, 'master', 'br0', 'up');
      await sh('ip', '-n', namespace, 'addr', 'add', `${this.subnet}${host}/24`, 'dev', 'eth0');
      for (const device of ['lo', 'eth0']) await sh('ip', '-n', namespace, 'link', 'set', device, 'up');
    }
  }

  link(machine: Machine): Link {
    const portOf = ({ name }: Machine) => ({ namespace: this.#namespace(name), device: 'eth0' });
    const senders = [...this.#machines.map(portOf), { namespace: this.#hub, device: 'br0' }];
    return new Link(portOf(machine), { namespace: this.#hub, device: machine.name }, senders, this.#mtu);
  }

  async #addNamespace(name: string): Promise<void> {
    await sh('ip', 'netns', 'add', name);
    this.#namespaces.push(name);
  }

  #namespace(name: string): string {
    return `${this.#prefix}-${name}`;
  }

  /**
   * The command runs under nsenter, because `ip netns exec` would hide mounts. nsenter is replaced
   * by the command, so the process id stays.
   */
  #entered(namespace: string, command: readonly string[]): string[] {
    return [`--net=/run/netns/${namespace}`, ...command];
  }

  get keyFile(): string {
    return path.join(this.root, KEY_FILE);
  }

  inside({ name }: Machine, folder: 'data' | 'clock'): string {
    return path.join(this.root, folder, name);
  }

  directory({ name }: Machine): string {
    return path.join(this.root, 'mounts', name);
  }

  #logFile(name: string): string {
    return path.join(this.root, `${name}.log`);
  }

  async run(
    machine: Machine,
    args: readonly string[],
    { build, env }: { readonly build: Build; readonly env: Readonly<Record<string, string>> },
  ): Promise<void> {
    const { name, kind } = machine;
    // The directory of a killed mount cannot be read, but it can be mounted over.
    if (kind === 'mount' && !this.#directories.has(name)) {
      mkdirSync(this.directory(machine), { recursive: true });
    }
    this.#directories.add(name);
    const ringfs = path.join(await this.#folderOf(build), 'ringfs');
    const log = openSync(this.#logFile(name), 'a');
    const child = spawn('nsenter', this.#entered(this.#namespace(name), [ringfs, ...args]), {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...env },
    });
    closeSync(log);
    this.#processes.set(name, child);
    const ended = (): void => {
      if (this.#processes.get(name) === child) this.#processes.delete(name);
    };
    child.once('error', ended);
    child.once('exit', ended);
  }

  async #folderOf(build: Build): Promise<string> {
    if (build === 'this' || build === 'next') return build === 'this' ? CLONE : this.#nextBuild();
    const folder = path.join(this.root, build);
    await buildReleased(CLONE, build, folder);
    return folder;
  }

  /** A copy of this clone's build that reports a higher version. */
  #nextBuild(): string {
    const next = path.join(this.root, 'next');
    if (existsSync(next)) return next;
    mkdirSync(next);
    for (const part of ['ringfs', 'dist/cli']) {
      cpSync(path.join(CLONE, part), path.join(next, part), { recursive: true });
    }
    symlinkSync(path.join(CLONE, 'node_modules'), path.join(next, 'node_modules'));
    writeNextManifest(path.join(CLONE, 'package.json'), path.join(next, 'package.json'));
    return next;
  }

  pid({ name }: Machine): Promise<number | undefined> {
    return Promise.resolve(this.#processes.get(name)?.pid);
  }

  async end(machine: Machine, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const child = this.#processes.get(machine.name);
    if (child === undefined) return;
    const ended = once(child, 'exit');
    const killsMount = machine.kind === 'mount' && signal === 'SIGKILL';
    const pids = killsMount ? withWorkers(child.pid!) : [];
    child.kill(signal);
    signalAll(pids, signal);
    const isOver = (): boolean => pids.every((pid) => !existsSync(`/proc/${pid}`));
    for (let waitedMs = 0; !isOver() && waitedMs < ABORT_MS; waitedMs += 50) await sleep(50);
    // A thread of a killed mount may wait in the kernel for a page that only this mount can
    // provide. Only a forced unmount ends it.
    if (!isOver()) {
      await sh('umount', '-f', this.directory(machine)).catch(() => undefined);
    }
    await ended;
  }

  async isMounted(machine: Machine): Promise<boolean> {
    await sh('mountpoint', '-q', this.directory(machine));
    return true;
  }

  async inNetwork({ name }: Machine, ...command: readonly string[]): Promise<void> {
    await sh('nsenter', ...this.#entered(this.#namespace(name), command));
  }

  ringfs(args: readonly string[]): Promise<string> {
    return sh('nsenter', ...this.#entered(this.#hub, [path.join(CLONE, 'ringfs'), ...args]));
  }

  operator(args: readonly string[]): ChildProcess {
    return spawn('nsenter', this.#entered(this.#hub, [process.execPath, ...args]), {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
  }

  worker(machine: Machine, [kind = '', ...rest]: readonly string[]): ChildProcess {
    return spawn(process.execPath, [WORKER, kind, this.directory(machine), ...rest], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
  }

  log({ name }: Machine): Promise<string> {
    return readFile(this.#logFile(name), 'utf8').catch(() => '');
  }

  /** The data is no longer needed, so busy mounts are detached without waiting. */
  async close(): Promise<void> {
    for (const machine of this.#machines) await this.end(machine, 'SIGKILL');
    for (const name of this.#directories) {
      await sh('umount', '-l', path.join(this.root, 'mounts', name)).catch(() => undefined);
    }
    for (const namespace of this.#namespaces.splice(0)) {
      await sh('ip', 'netns', 'del', namespace).catch(() => undefined);
    }
  }
}
