import type { ChildProcess } from 'node:child_process';
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { type FileHandle, open, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { systemRandom } from '../../src/io/os/system-random.ts';
import { formatClusterKey, SECRET_BYTES } from '../../src/io/tls/cluster-key.ts';
import { KEY_VARIABLE } from '../../src/text/settings.ts';
import type { Access } from '../bench/interfaces/row.ts';
import { withWorkers } from '../support/processes/mount-processes.ts';
import { useOwnSettings } from '../support/sandbox/sandbox.ts';
import { type Backend, type Build, KEY_FILE } from './backend.ts';
import { type ClusterSpec, hasHardware, type Machine, machinesOf, PORT } from './cluster.ts';
import { sh, until } from './commands.ts';
import type { Link } from './faults/link.ts';
import { LoopDisk } from './faults/loop-disk.ts';
import { accessTo, gatewayArgs } from './gateway.ts';
import { type ClusterStatus, StatusWatcher } from './status-watcher.ts';
import { STORE_ENVIRONMENT, STORE_PORT, storeArgs } from './store.ts';

const INTERFACE_WORKER = path.join(import.meta.dirname, 'workers/interfaces.js');
const LEADER_TIMEOUT_MS = 120_000;
const MOUNT_TIMEOUT_MS = 120_000;
const LOG_TAIL_CHARS = 4_000;
/** The dynamic linker replaces $LIB by Debian's folder for this architecture. */
const FAKETIME = '/usr/$LIB/faketime/libfaketimeMT.so.1';

/**
 * A cluster of servers and mounts that scenarios can break. Each has an address. Scenarios do not
 * depend on the kind of machine.
 */
export class Rig {
  readonly spec: ClusterSpec;
  readonly #backend: Backend;
  readonly #machines: ReadonlyMap<string, Machine>;
  /** Servers that should be in the cluster now. */
  #servers: string[];
  /** Roles of the servers that were added later. */
  readonly #roles = new Map<string, string>();
  /** Servers that have left their first address. */
  readonly #moved = new Set<string>();
  readonly #builds = new Map<string, Build>();
  readonly #cuts = new Map<string, { readonly from: Machine; readonly to: Machine }>();
  readonly #flags = new Map<string, readonly string[]>();
  readonly #volumes: string[] = [];
  readonly #disks = new Map<string, LoopDisk>();
  /** The spare machine that is an S3 store. */
  #store: string | undefined;
  /** The spare machine that is a gateway. */
  #gateway: string | undefined;
  #watcher: StatusWatcher | undefined;
  #closing: Promise<void> | undefined;

  private constructor(backend: Backend, spec: ClusterSpec) {
    const machines = machinesOf(spec);
    this.spec = spec;
    this.#backend = backend;
    this.#machines = new Map(machines.map((machine) => [machine.name, machine]));
    this.#servers = machines
      .filter(({ kind }) => kind === 'meta' || kind === 'block')
      .map(({ name }) => name);
  }

  /**
   * Starts the cluster and mounts it. Throws with the reason if this is impossible. `onMade`
   * receives the rig before anything is started, so that the caller can close it at any time.
   */
  static async open(
    makeBackend: (root: string) => Backend,
    spec: ClusterSpec,
    onMade: (rig: Rig) => void,
  ): Promise<Rig> {
    const root = mkdtempSync(path.join(tmpdir(), 'ringfs-rig-'));
    useOwnSettings(root);
    const rig = new Rig(makeBackend(root), spec);
    onMade(rig);
    try {
      await rig.#prepare();
      for (const server of rig.servers) await rig.start(server);
      await until('there is a leader', LEADER_TIMEOUT_MS, async () => (await rig.status()).leader !== null);
      for (const mount of rig.mounts) await rig.start(mount);
    } catch (error) {
      const logs = await rig.#logTails();
      await rig.close();
      throw new Error(`${(error as Error).message}\n${logs}`, { cause: error });
    }
    return rig;
  }

  get form(): Backend['form'] {
    return this.#backend.form;
  }

  get servers(): readonly string[] {
    return this.#servers;
  }

  get mounts(): readonly string[] {
    return this.#named('mount');
  }

  /** The servers with metadata. */
  get metas(): readonly string[] {
    const first = this.#named('meta');
    return this.#servers.filter((name) => first.includes(name) || this.#roles.get(name) === 'meta,block');
  }

  /** The servers with blocks only. */
  get blockNodes(): readonly string[] {
    const { metas } = this;
    return this.#servers.filter((name) => !metas.includes(name));
  }

  /** Machines without a server at the start. */
  get spares(): readonly string[] {
    return this.#named('spare');
  }

  #named(kind: Machine['kind']): string[] {
    return [...this.#machines.values()].filter((machine) => machine.kind === kind).map(({ name }) => name);
  }

  #machine(name: string): Machine {
    const machine = this.#machines.get(name);
    if (machine === undefined) throw new Error(`there is no ${name}`);
    return machine;
  }

  address(name: string): string {
    return this.#addressAt(name, this.#moved.has(name) ? PORT + 1 : PORT);
  }

  #addressAt(name: string, port: number): string {
    return `${this.#hostOf(name)}:${port}`;
  }

  #hostOf(name: string): string {
    return `${this.#backend.subnet}${this.#machine(name).host}`;
  }

  get #metaAddresses(): string {
    return this.metas.map((server) => this.address(server)).join();
  }

  /** The next start of the server is at another port. --peers keeps the old one. */
  move(server: string): void {
    this.#moved.add(server);
  }

  /** The data directory of a server, on this host. */
  dataOf(server: string): string {
    return path.join(this.#backend.root, 'data', server);
  }

  /** On this host. */
  get #keyFile(): string {
    return path.join(this.#backend.root, KEY_FILE);
  }

  async #prepare(): Promise<void> {
    const { volumeMegabytes, diskGibibytes, mtu } = this.spec;
    const key = formatClusterKey(systemRandom.bytes(SECRET_BYTES));
    writeFileSync(this.#keyFile, key, { mode: 0o600 });
    for (const { name, kind } of this.#machines.values()) {
      if (kind === 'mount') continue;
      mkdirSync(this.dataOf(name), { recursive: true });
      mkdirSync(path.join(this.#backend.root, 'clock', name), { recursive: true });
      await this.setClock(name, 0);
      if (diskGibibytes !== undefined) await this.#addDisk(name, diskGibibytes);
      if (volumeMegabytes === undefined) continue;
      await sh('mount', '-t', 'tmpfs', '-o', `size=${volumeMegabytes}m`, 'ringfs-rig', this.dataOf(name));
      this.#volumes.push(this.dataOf(name));
    }
    await this.#backend.connect([...this.#machines.values()], mtu);
  }

  async #addDisk(server: string, gibibytes: number): Promise<void> {
    const disk = new LoopDisk(this.scratch(`${server}.ext4`), this.dataOf(server));
    this.#disks.set(server, disk);
    await disk.format(gibibytes);
    await disk.mount();
  }

  disk(server: string): LoopDisk {
    const disk = this.#disks.get(server);
    if (disk === undefined) throw new Error(`${server} has no disk on a loop device`);
    return disk;
  }

  link(node: string): Link {
    const link = this.#backend.link?.(this.#machine(node));
    if (link === undefined) throw new Error(`${node} has no link that can fail`);
    return link;
  }

  #argsOf(machine: Machine): string[] {
    const { name, kind } = machine;
    if (kind === 'mount') {
      const options = 'driver=devfuse,nosharecache,async,timeout=60';
      return ['mount', this.#metaAddresses, this.#backend.directory(machine), '--foreground', '-o', options];
    }
    const data = { here: this.dataOf(name), inside: this.#backend.inside(machine, 'data') };
    if (name === this.#store) return storeArgs(name, this.address(name), data);
    if (name === this.#gateway) return gatewayArgs(this.#hostOf(name), this.#metaAddresses, data);
    const metas = this.#named('meta');
    const joins = this.#roles.has(name);
    const contacts = this.#servers.filter((server) => server !== name).map((server) => this.address(server));
    return [
      ...['server', '--id', name, '--listen', this.address(name)],
      ...(this.#moved.has(name) ? ['--advertise', this.address(name)] : []),
      ...['--data', this.#backend.inside(machine, 'data')],
      ...['--roles', this.#roles.get(name) ?? (kind === 'block' ? 'block' : 'meta,block')],
      ...(joins
        ? ['--join', contacts.join()]
        : ['--peers', metas.map((meta) => `${meta}=${this.#addressAt(meta, PORT)}`).join()]),
      ...this.spec.serverFlags,
      ...(this.#flags.get(name) ?? []),
    ];
  }

  #environmentOf(machine: Machine): Record<string, string> {
    const key = { [KEY_VARIABLE]: this.#backend.keyFile };
    if (machine.kind === 'mount') {
      // A mount would read the servers' files directly, past their links.
      return hasHardware(this.spec) ? { ...key, RINGFS_DISABLE: 'local-reads' } : key;
    }
    if (!this.spec.clocks) return { ...key, ...STORE_ENVIRONMENT };
    return {
      ...key,
      ...STORE_ENVIRONMENT,
      LD_PRELOAD: FAKETIME,
      FAKETIME_TIMESTAMP_FILE: `${this.#backend.inside(machine, 'clock')}/now`,
      FAKETIME_NO_CACHE: '1',
      // The monotonic clock, which timers use, stays unchanged.
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      DONT_FAKE_MONOTONIC: '1',
    };
  }

  /** Starts a stopped server or mount. Returns when a mount is usable. */
  async start(node: string, flags: readonly string[] = []): Promise<void> {
    const machine = this.#machine(node);
    if ((await this.#backend.pid(machine)) !== undefined) throw new Error(`${node} is already running`);
    if (this.#closing !== undefined) throw new Error('the rig is closed');
    await this.#backend.run(machine, [...this.#argsOf(machine), ...flags], {
      build: this.#builds.get(node) ?? this.spec.released[node] ?? 'this',
      env: this.#environmentOf(machine),
    });
    for (const cut of this.#cuts.values()) if (cut.to === machine) await this.#drop(cut);
    if (machine.kind !== 'mount') return;
    try {
      await until(`${node} is mounted`, MOUNT_TIMEOUT_MS, () => this.#backend.isMounted(machine));
    } catch (error) {
      const log = (await this.#backend.log(machine)).slice(-LOG_TAIL_CHARS);
      throw new Error(`${node} could not be mounted; its log ends with\n${log}`, { cause: error });
    }
  }

  kill(node: string): Promise<void> {
    return this.#backend.end(this.#machine(node), 'SIGKILL');
  }

  /** Sends SIGTERM and waits for the end. */
  stop(node: string): Promise<void> {
    return this.#backend.end(this.#machine(node), 'SIGTERM');
  }

  /** Sends SIGSTOP or SIGCONT. Does nothing if no process runs. */
  async signal(node: string, signal: 'SIGSTOP' | 'SIGCONT'): Promise<void> {
    const pid = await this.#backend.pid(this.#machine(node));
    for (const each of pid === undefined ? [] : withWorkers(pid)) process.kill(each, signal);
  }

  async isRunning(node: string): Promise<boolean> {
    return (await this.#backend.pid(this.#machine(node))) !== undefined;
  }

  /** The id of the node's RingFS process. */
  async pid(node: string): Promise<number> {
    const pid = await this.#backend.pid(this.#machine(node));
    if (pid === undefined) throw new Error(`${node} is not running`);
    return pid;
  }

  /** Starts a spare machine as a server that joins the cluster. */
  async join(node: string, roles: 'meta,block' | 'block'): Promise<void> {
    this.#roles.set(node, roles);
    await this.start(node);
    this.#servers = [...this.#servers, node];
  }

  /** Starts a spare machine as an S3 store with one bucket. Returns its endpoint. */
  async startStore(node: string, bucket: string): Promise<string> {
    this.#store = node;
    await this.start(node);
    await until('the store has its bucket', LEADER_TIMEOUT_MS, () =>
      this.operate([node], 'mkdir', '-p', `/${bucket}`).then(() => true),
    );
    return `http://${this.#addressAt(node, STORE_PORT)}`;
  }

  /** Starts a spare machine as a gateway. Returns how the operator reaches all interfaces. */
  async startGateway(node: string): Promise<Access> {
    this.#gateway = node;
    await this.start(node);
    await until('the gateway serves', LEADER_TIMEOUT_MS, async () =>
      (await this.log(node)).includes('ready: '),
    );
    const token = await this.operate(this.metas, 'client', 'add', 'rig', '--token', '--root');
    return accessTo(this.#hostOf(node), this.#metaAddresses, this.#keyFile, token.trim());
  }

  /** Removes the server from the list of expected members. */
  forget(node: string): void {
    this.#servers = this.#servers.filter((server) => server !== node);
  }

  /** Deletes everything on the server's disk. The server must not be running. */
  async loseVolume(server: string): Promise<void> {
    const data = this.dataOf(server);
    for (const name of await readdir(data)) rmSync(path.join(data, name), { recursive: true });
  }

  /** The next start of the server uses this build. */
  install(server: string, build: Build): void {
    this.#builds.set(server, build);
  }

  /** All later starts of the server have these flags. */
  setFlags(server: string, flags: readonly string[]): void {
    this.#flags.set(server, flags);
  }

  /** Lets this build take a mount over, under its running keeper. */
  async replaceWorker(mount: string): Promise<void> {
    await this.#backend.ringfs(['mount', '--replace', this.#backend.directory(this.#machine(mount))]);
  }

  /** Sets the server's wall clock relative to that of this host. */
  async setClock(server: string, offsetSeconds: number): Promise<void> {
    const file = path.join(this.#backend.root, 'clock', server, 'now');
    await writeFile(`${file}.new`, `${offsetSeconds < 0 ? '' : '+'}${offsetSeconds}s\n`);
    renameSync(`${file}.new`, file);
  }

  /** Fills the volume of a server. Returns a function that frees it again. */
  async fillVolume(server: string): Promise<() => Promise<void>> {
    const ballast = path.join(this.dataOf(server), 'ballast');
    const file = await open(ballast, 'w');
    try {
      for (const size of [1 << 20, 1 << 12]) await writeUntilFull(file, Buffer.alloc(size));
    } finally {
      await file.close();
    }
    return () => rm(ballast);
  }

  /**
   * Blocks all packets from `from` to `to`. The other direction still works. Returns a function
   * that ends the cut.
   */
  async cut(from: string, to: string): Promise<() => Promise<void>> {
    const key = `${from} ${to}`;
    if (this.#cuts.has(key)) return () => Promise.resolve();
    const cut = { from: this.#machine(from), to: this.#machine(to) };
    this.#cuts.set(key, cut);
    await this.#drop(cut);
    return async () => {
      this.#cuts.delete(key);
      await this.#filter(cut, '-D').catch(() => undefined);
    };
  }

  /**
   * Adds the rule if it is missing. A new container has lost its rules; a new process in an old
   * namespace has not.
   */
  async #drop(cut: { readonly from: Machine; readonly to: Machine }): Promise<void> {
    await this.#filter(cut, '-C').catch(() => this.#filter(cut, '-A'));
  }

  async #filter(
    { from, to }: { readonly from: Machine; readonly to: Machine },
    action: string,
  ): Promise<void> {
    const rule = ['INPUT', '-s', `${this.#backend.subnet}${from.host}`, '-j', 'DROP'];
    await this.#backend.inNetwork(to, 'iptables', '-w', action, ...rule);
  }

  /** The status from all servers that answer. */
  status(): Promise<ClusterStatus> {
    this.#watcher ??= new StatusWatcher(this.#backend, this.#keyFile);
    return this.#watcher.status(this.#servers.map((server) => this.address(server)).join());
  }

  /** The same from the command itself. Rejects if no server answers. */
  async printedStatus(): Promise<ClusterStatus> {
    return JSON.parse(await this.operate(this.#servers, 'status', '--json')) as ClusterStatus;
  }

  /** Runs an operator's command, such as `node drain b1`, through the servers in `through`. */
  operate(through: readonly string[], ...args: readonly string[]): Promise<string> {
    const addresses = through.map((server) => this.address(server)).join();
    return this.#backend.ringfs([...args, '--servers', addresses, '--key', this.#keyFile]);
  }

  /** Runs an operator's command on the data directory of a stopped server. */
  onData(server: string, ...args: readonly string[]): Promise<string> {
    return this.#backend.ringfs([...args, '--data', this.dataOf(server)]);
  }

  /** A path on this host for a file of the operator. It goes with the rig. */
  scratch(name: string): string {
    return path.join(this.#backend.root, name);
  }

  /** Runs a worker (workers/main.ts) on the machine of a mount, in the mounted directory. */
  worker(mount: string, args: readonly string[]): ChildProcess {
    return this.#backend.worker(this.#machine(mount), args);
  }

  /** Runs the writer of workers/interfaces.ts on the operator's machine. */
  interfaceWorker(name: string, access: Access): ChildProcess {
    return this.#backend.operator([INTERFACE_WORKER, name, JSON.stringify(access)]);
  }

  async log(node: string): Promise<string> {
    return await this.#backend.log(this.#machine(node));
  }

  /** Writes the log of every machine to `directory`. */
  async saveLogs(directory: string): Promise<void> {
    mkdirSync(directory, { recursive: true });
    for (const name of this.#machines.keys()) {
      await writeFile(path.join(directory, `${name}.log`), await this.log(name));
    }
  }

  async #logTails(): Promise<string> {
    const tails: string[] = [];
    for (const name of this.#machines.keys()) {
      const tail = (await this.log(name).catch(() => '')).trim().split('\n').slice(-3).join('\n');
      if (tail !== '') tails.push(`${name}: ${tail}`);
    }
    return tails.join('\n');
  }

  /** May be called again, also while a scenario still runs. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#watcher?.close();
    // A process that waits for a frozen disk cannot be killed.
    for (const disk of this.#disks.values()) await disk.thaw();
    await this.#backend.close();
    for (const disk of this.#disks.values()) await disk.close();
    for (const volume of this.#volumes) await sh('umount', '-l', volume);
    rmSync(this.#backend.root, { recursive: true, force: true });
  }
}

async function writeUntilFull(file: FileHandle, bytes: Uint8Array): Promise<void> {
  try {
    for (;;) await file.write(bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
  }
}

/** Blocks all packets between the two groups. Returns a function that ends the partition. */
export async function partition(
  rig: Rig,
  one: readonly string[],
  other: readonly string[],
): Promise<() => Promise<void>> {
  const mends: (() => Promise<void>)[] = [];
  for (const a of one) {
    for (const b of other) mends.push(await rig.cut(a, b), await rig.cut(b, a));
  }
  return async () => {
    for (const mend of mends) await mend();
  };
}
