import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type MountDescription, MountInspector } from '../../../mount/inspection.ts';
import { findMount, isRingfs, type MountEntry, rootOf, runCommand } from '../../../mount/mount-point.ts';
import { isServed } from '../../../mount/serving-process.ts';
import { raceAbort, Semaphore, settlesWithin } from '../../base/async.ts';
import { plantedError } from '../../client/files/own-folder.ts';
import { treePath } from '../../client/files/tree-path.ts';
import { isPlanted } from '../../core/access/planted.ts';
import { linkToMount } from '../../daemon/mount/mount-link.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';
import { DATA_FOLDER, isStatic, noVolume, parseHandle, parseRecord, RECORD_FILE } from '../layout.ts';
import { CHECK_SERVERS, invalid, VolumeError } from '../volume-error.ts';
import { tryLockMount } from './publications.ts';

export interface NodeMountComponents {
  readonly logger: Logger;
  /** Undefined if no process answers for the mount. */
  readonly describe: (mount: MountEntry) => Promise<MountDescription | undefined>;
  /** What to do about a mount that is missing. */
  readonly advice: () => string;
}

export interface NodeMountOptions {
  /** Absolute, and without symbolic links. */
  readonly mountPoint: string;
  /** The directory of the tree that the mount shows. */
  readonly reach: string;
  /** The directory of the tree that has the volumes. */
  readonly root: string;
}

/** The directory of a volume in the machine's mount. */
export interface Source {
  readonly directory: string;
  /** The mount table has these two for a bind mount of the directory. */
  readonly device: string;
  readonly root: string;
}

/** Bounds the processes that wait for a stalled mount. */
const CALLS_AT_ONCE = 8;
const ANSWER_MS_MAX = 20_000;
const POLL_MS = 200;
/** After this time a pod learns why its volume holds it. The kubelet then asks again. */
const RELEASE_MS_MAX = 10_000;
const RELEASE_POLL_MS = 1_000;

const timers = new SystemTimers();

/** The one mount from which a machine serves all volumes. The methods throw VolumeError. */
export class NodeMount {
  readonly mountPoint: string;
  readonly #c: NodeMountComponents;
  readonly #options: NodeMountOptions;
  readonly #calls = new Semaphore(CALLS_AT_ONCE);

  constructor(components: NodeMountComponents, options: NodeMountOptions) {
    this.#c = components;
    this.#options = options;
    this.mountPoint = options.mountPoint;
  }

  /** Throws unless a process serves the mount. Waits for a worker that is being replaced. */
  async served(): Promise<{ readonly entry: MountEntry; readonly told: MountDescription }> {
    for (const endMs = performance.now() + ANSWER_MS_MAX; performance.now() < endMs; await sleep(POLL_MS)) {
      const entry = await findMount(this.mountPoint);
      if (entry === undefined || !isRingfs(entry)) break;
      const told = await this.#c.describe(entry);
      if (told !== undefined) return { entry, told };
      if (!(await isServed(entry.device))) break;
    }
    throw new VolumeError('UNAVAILABLE', `no RingFS mount answers at ${this.mountPoint}`, this.#c.advice());
  }

  /**
   * Runs a program on a path of the mount, and returns its output. Slowness only fails the request.
   *
   * This process must not access the mount itself, because it may be the last holder of the
   * connection. A thread that waits for an answer would then keep it open, even after SIGKILL.
   */
  async run(program: string, args: readonly string[], file: string): Promise<string> {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const inTime = <R>(promise: Promise<R>): Promise<R> =>
      raceAbort(promise, signal, () => new Error('it does not answer'));
    try {
      await this.#calls.acquire(1, inTime);
      const running = runCommand(program, [...args, '--', file], { timeoutMs: ANSWER_MS_MAX });
      const { failed, output } = await inTime(running.finally(() => this.#calls.release()));
      if (!failed) return output;
      const isMissing = /: (No such file or directory|Not a directory)$/.test(output);
      throw isMissing ? new VolumeError('NOT_FOUND', output) : new Error(output);
    } catch (error) {
      if (error instanceof VolumeError) throw error;
      const { problem = (error as Error).message } = (await this.served()).told;
      throw new VolumeError(
        'UNAVAILABLE',
        `the RingFS mount fails: ${problem}`,
        `${CHECK_SERVERS} with a valid key`,
      );
    }
  }

  /** Keeps the mount from being made anew, until the result is disposed. */
  async pinned(): Promise<Disposable> {
    for (const endMs = performance.now() + ANSWER_MS_MAX; performance.now() < endMs; await sleep(POLL_MS)) {
      const lock = await tryLockMount(this.mountPoint, 'shared');
      if (lock !== undefined) return lock;
    }
    throw new VolumeError('UNAVAILABLE', 'the RingFS mount is starting with new options', this.#c.advice());
  }

  /** Where a volume is, or would be. Does not access the mount. */
  directoryOf(handle: string): string {
    const { root, reach } = this.#options;
    const folder = parseHandle(handle)?.folder;
    if (folder === undefined && !isStatic(handle)) {
      throw new VolumeError(
        'NOT_FOUND',
        `${handle} is no handle of a volume`,
        'a static volume needs a path that begins with /',
      );
    }
    const below = path.relative(reach, folder === undefined ? handle : path.join(root, folder, DATA_FOLDER));
    if (below.split('/')[0] !== '..') return path.join(this.mountPoint, below);
    throw invalid(
      `${handle} is outside of ${reach}, which is all that nodes reach`,
      'move it there with: ringfs mv',
    );
  }

  /** Throws unless the volume exists in a working mount. It never creates a directory. */
  async sourceOf(handle: string): Promise<Source> {
    const directory = this.directoryOf(handle);
    const { device, root } = (await this.served()).entry;
    await this.#check(handle, directory).catch((error: VolumeError) => {
      if (error.code !== 'NOT_FOUND') throw error;
      if (!isStatic(handle)) throw noVolume(handle);
      throw new VolumeError('NOT_FOUND', `there is no directory ${handle}`, 'create it with: ringfs mkdir');
    });
    return { directory, device, root: path.join(root, path.relative(this.mountPoint, directory)) };
  }

  async #check(handle: string, directory: string): Promise<void> {
    const below = path.relative(this.directoryOf(path.resolve('/', this.#options.root)), directory);
    if (below.split('/')[0] !== '..') await this.refusePlantedRoot();
    if (!isStatic(handle)) {
      const file = path.join(directory, '..', RECORD_FILE);
      const { id } = parseRecord(await this.run('cat', [], file), file);
      if (id !== parseHandle(handle)?.id) throw noVolume(handle);
    }
    await this.refuseLinks(handle, '-ez');
  }

  /**
   * Throws VolumeError if a user has planted the directory of the volumes, or one above it. The
   * job that makes the key of the nodes has checked the path up to `reach`.
   */
  async refusePlantedRoot(): Promise<void> {
    const { root, reach } = this.#options;
    const steps = path.relative(reach, path.resolve('/', root));
    if (steps === '') return;
    const { stamp } = (await this.served()).told;
    let [directory, parent] = [reach, await this.#inodeAt(reach)];
    for (const name of steps.split('/')) {
      directory = path.join(directory, name);
      const entry = await this.#inodeAt(directory);
      if (parent === undefined || entry === undefined) return;
      if (isPlanted(stamp, parent, entry, 0)) {
        throw new VolumeError('FAILED_PRECONDITION', plantedError(treePath(directory).names, entry).reason);
      }
      parent = entry;
    }
  }

  /** Undefined if the path of the tree does not exist. */
  async #inodeAt(inTree: string): Promise<Pick<Attr, 'ino' | 'uid' | 'mode'> | undefined> {
    try {
      const [ino, uid, mode = ''] = (
        await this.run('stat', ['-c', '%i %u %f'], this.directoryOf(inTree))
      ).split(' ');
      return { ino: Number(ino), uid: Number(uid), mode: Number.parseInt(mode, 16) };
    } catch (error) {
      if (error instanceof VolumeError && error.code === 'NOT_FOUND') return undefined;
      throw error;
    }
  }

  /**
   * A link could lead to another volume, or to the files of the machine. With `-mz`, the directory
   * may be missing. Throws VolumeError.
   */
  async refuseLinks(handle: string, flags: '-ez' | '-mz' = '-mz'): Promise<void> {
    const directory = this.directoryOf(handle);
    if ((await this.run('realpath', [flags], `${directory}/`)) !== `${directory}\0`) {
      throw invalid(`${handle} leads through a symbolic link`, 'name the directory by its real path');
    }
  }

  /** Waits until the servers have all written data, because the machine may be removed next. */
  async store(mountPoint = this.mountPoint): Promise<void> {
    const link = await linkToMount(mountPoint);
    const report = await link.ask('store').finally(link.close);
    if (report.state === 'pending') {
      throw notStored(report.reason);
    }
    // A mount reports a loss for the rest of its life, and waiting would not undo it.
    if (report.state !== 'stored') this.#c.logger.error({ ...report }, 'the mount has not stored all data');
  }

  /** Like `store`, but the data of other volumes may stay behind. */
  async storeVolume(bound: MountEntry): Promise<void> {
    const endMs = performance.now() + RELEASE_MS_MAX;
    const storing = this.store(bound.mountPoint);
    const isStored = storing.then(
      () => true,
      () => false,
    );
    let hasEnded = false;
    // A healthy mount stores everything sooner than it could find out what belongs to the volume.
    for (let waitMs = POLL_MS; !hasEnded && performance.now() < endMs; waitMs = RELEASE_POLL_MS) {
      hasEnded = await settlesWithin(storing, waitMs, timers);
      if ((hasEnded && (await isStored)) || !(await mayHaveUnstored(bound))) return;
    }
    if (hasEnded) return await storing;
    throw notStored((await this.#c.describe(bound))?.problem ?? 'the servers are slow or full');
  }
}

const notStored = (reason: string): VolumeError =>
  new VolumeError(
    'UNAVAILABLE',
    `written data is not stored yet, because ${reason}`,
    'keep this machine running, and see: ringfs status',
  );

/** True also if the mount does not know in time. */
async function mayHaveUnstored(bound: MountEntry): Promise<boolean> {
  const inspector = await MountInspector.connect(bound, timers);
  if (inspector === undefined) return true;
  const answer = inspector.hasUnstored(rootOf(bound)).catch(() => true);
  await settlesWithin(answer, RELEASE_MS_MAX / 2, timers);
  inspector.close();
  return await answer;
}
