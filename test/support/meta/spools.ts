/** Programs that pass small files through shared directories, on mounts in virtual time. */
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { O_RDONLY, O_RDWR } from '../../../src/base/posix.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { OpContext } from '../../../src/ports/file-system.ts';
import type { PolicyFactory } from '../../../src/server/meta/leader/coherence/policy/policy.ts';
import { bytes, mkdir, text } from '../namespace/namespace-ops.ts';
import { MountScene, type SceneMount } from './mount-scene.ts';

const ROOT: OpContext = { caller: { uid: 0, gid: 0, pid: 1 } };
const CONTENT = new Uint8Array(100);
/** The time of a request of the kernel that the mount answers from its cache. */
const CALL_MS = 0.1;
const POLL_MS = 2;
const FOLDERS = ['tmp', 'new', 'cur'];

/** The system calls of one process, with the lookups that the kernel makes for them. */
export class Program {
  readonly #mount: SceneMount;

  constructor(mount: SceneMount) {
    this.#mount = mount;
  }

  async write(folder: string, name: string, syncs: boolean): Promise<void> {
    const { vfs } = this.#mount;
    const [parent] = await this.#resolve(folder, name);
    const { handle, attr } = await this.#call(vfs.create(ROOT, parent, bytes(name), 0o644, O_RDWR));
    const ino = attr.ino as Ino;
    await this.#call(vfs.write(ROOT, ino, handle, 0, CONTENT));
    if (syncs) await this.#call(vfs.fsync(ROOT, ino, handle, false));
    await this.#call(vfs.flush(ROOT, ino, handle));
    await vfs.release(ino, handle);
  }

  async read(folder: string, name: string): Promise<void> {
    const { vfs } = this.#mount;
    const [, ino] = await this.#resolve(folder, name);
    const { handle } = await this.#call(vfs.open(ROOT, ino!, O_RDONLY));
    await this.#call(vfs.read(ROOT, ino!, handle, 0, CONTENT.length));
    await vfs.release(ino!, handle);
  }

  /** Returns false if another program has taken the file. */
  async move(from: string, to: string, name: string): Promise<boolean> {
    const [source, ino] = await this.#resolve(from, name);
    if (ino === undefined) return false;
    const [target] = await this.#resolve(to, name);
    const renamed = this.#mount.vfs.rename(ROOT, source, bytes(name), target, bytes(name), 0);
    return (await this.#call(renamed.then(() => true).catch(ifMissing))) === true;
  }

  async link(from: string, to: string, name: string): Promise<void> {
    const [, ino] = await this.#resolve(from, name);
    const [target] = await this.#resolve(to, name);
    await this.#call(this.#mount.vfs.link(ROOT, ino!, target, bytes(name)));
  }

  async unlink(folder: string, name: string): Promise<void> {
    const [parent] = await this.#resolve(folder, name);
    await this.#call(this.#mount.vfs.unlink(ROOT, parent, bytes(name)));
  }

  list(folder: string): Promise<string[]> {
    return this.#opened(folder, async (ino, handle) => {
      const entries = await this.#mount.vfs.readdir(ROOT, ino, handle, 0, 1024, false);
      return entries.map(({ name }) => text(name)).filter((name) => !name.startsWith('.'));
    });
  }

  sync(folder: string): Promise<void> {
    return this.#opened(folder, (ino, handle) => this.#mount.vfs.fsyncdir(ROOT, ino, handle));
  }

  pause(ms: number): Promise<void> {
    return this.#mount.pause(ms);
  }

  async #opened<T>(folder: string, use: (ino: Ino, handle: number) => Promise<T>): Promise<T> {
    const { vfs } = this.#mount;
    const ino = (await vfs.lookup(ROOT, ROOT_INO, bytes(folder))).ino as Ino;
    const handle = await this.#call(vfs.opendir(ROOT, ino));
    return await this.#call(use(ino, handle)).finally(() => vfs.releasedir(ino, handle));
  }

  async #resolve(folder: string, name: string): Promise<[Ino, Ino | undefined]> {
    const { vfs } = this.#mount;
    const parent = (await vfs.lookup(ROOT, ROOT_INO, bytes(folder))).ino as Ino;
    const attr = await this.#call(vfs.lookup(ROOT, parent, bytes(name)).catch(ifMissing));
    return [parent, attr?.ino as Ino | undefined];
  }

  async #call<T>(request: Promise<T>): Promise<T> {
    const answer = await request;
    await this.pause(CALL_MS);
    return answer;
  }
}

function ifMissing(error: unknown): undefined {
  if (error instanceof FsError && error.code === 'ENOENT') return undefined;
  throw error;
}

export interface Spool {
  /** Adds one file. */
  deliver(program: Program, name: string): Promise<unknown>;
  /** Takes one file of `new`. If it is set, every second mount is a consumer. */
  take?(program: Program, name: string): Promise<boolean>;
}

export interface Load {
  readonly mounts: number;
  /** Number of files of each producer. */
  readonly files: number;
  /** The mean pause of a producer after each file. */
  readonly pauseMs: number;
  readonly roundTripMs: number;
  /** The time in which the servers write and sync their logs. */
  readonly syncMs: number;
  readonly seed?: number;
  readonly policy?: PolicyFactory;
}

/** Proposals that arrive during a write of the log share the next one. */
function delayLog({ cluster }: MountScene, syncMs: number, random: Random): void {
  const { replica } = cluster.leader!;
  const propose = replica.propose.bind(replica);
  let written = Promise.resolve();
  let next: Promise<void> | undefined;
  replica.propose = async (command) => {
    next ??= written.then(() => {
      next = undefined;
      return cluster.timers.sleep(around(syncMs, random));
    });
    written = next;
    await written;
    return await propose(command);
  };
}

/** Exact times would keep the mounts in lockstep. */
const around = (ms: number, random: Random): number => (ms * (50 + random.below(101))) / 100;

/** Runs the spool until all files are delivered and taken. All figures are for one file. */
export async function runSpool({ deliver, take }: Spool, load: Load, worksAhead: boolean) {
  const random = seededRandom(load.seed ?? 1);
  const latencyMs = (): number => around(load.roundTripMs / 2, random);
  const scene = new MountScene({ members: 1, latencyMs, server: { policy: load.policy } });
  const { cluster } = scene;
  const { timers } = cluster;
  timers.skipTurns();
  const plain = await cluster.leased('plain');
  await timers.resolve(plain.commit(FOLDERS.map((name) => mkdir(ROOT_INO, name))));
  const names = Array.from({ length: load.mounts }, (_, i) => `m${i}`);
  const mounts = await timers.resolve(Promise.all(names.map((name) => scene.mount(name, { worksAhead }))));
  await timers.advance(1_000);
  delayLog(scene, load.syncMs, random);

  const isConsumer = (mount: number): boolean => take !== undefined && mount % 2 === 1;
  const files = load.files * mounts.filter((_, m) => !isConsumer(m)).length;
  let left = files;
  const produce = async (program: Program, mount: number): Promise<void> => {
    for (let i = 0; i < load.files; i++) {
      await deliver(program, `${10_000 + i}-${mount}`);
      await program.pause(around(load.pauseMs, random));
    }
  };
  const consume = async (program: Program): Promise<void> => {
    while (left > 0) {
      const listed = await program.list('new');
      if (listed.length === 0) await program.pause(POLL_MS);
      for (const name of listed) if (await take!(program, name)) left--;
    }
  };
  const reads = ['lookup', 'getAttr', 'readDir', 'getChunks'].map((request) => cluster.count(request));
  const [startMs, startIndex] = [timers.nowMs(), cluster.machine.index];
  const programs = mounts.map((mount, m) => (isConsumer(m) ? consume : produce)(new Program(mount), m));
  await timers.resolve(Promise.all(programs));
  return {
    ms: (timers.nowMs() - startMs) / files,
    entries: (cluster.machine.index - startIndex) / files,
    reads: reads.reduce((sum, count) => sum + count(), 0) / files,
    recalls: mounts.reduce((sum, { meta }) => sum + meta.stats().delegationsRecalled, 0) / files,
  };
}
