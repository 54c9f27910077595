import { existsSync, readdirSync } from 'node:fs';
import { promisify } from 'node:util';
import { assert, defined } from '../../src/base/assert.ts';
import { deferred, settlesWithin } from '../../src/base/async.ts';
import { asFsError } from '../../src/base/errno.ts';
import type { Timers } from '../../src/ports/clock.ts';
import type { FileSystem } from '../../src/ports/file-system.ts';
import type { Logger } from '../../src/ports/logger.ts';
import type { FrontEnd, MountFlags, StopOptions } from '../front-end.ts';
import { mountOn } from '../guard/mount-on.ts';
import { setMountFlags } from '../mount-flags.ts';
import { findMount, MountError, umountHelperOptions, umountPath } from '../mount-point.ts';
import type { Profiler } from '../profile/profiler.ts';
import { forgetServing, recordServing, type ServedRecord } from '../serving-process.ts';
import { correctedFuse, loadFuseNative } from './binding.ts';
import { nativeCallbacks } from './callbacks.ts';
import { PathOperations } from './operations.ts';

/**
 * Interval of looks at the mount table, because libfuse does not report an unmount by another
 * program.
 */
const MOUNT_CHECK_INTERVAL_MS = 1000;
/** Interval of looks at the threads of libfuse, after the unmount. */
const THREAD_CHECK_INTERVAL_MS = 20;
/** `stop` waits this long for these threads. A copy of the mount in a container can keep them. */
const THREAD_END_MS_MAX = 2000;

export interface FuseNativeComponents {
  readonly fileSystem: FileSystem;
  readonly logger: Logger;
  readonly timers: Timers;
  readonly profiler?: Profiler;
}

export interface FuseNativeOptions extends MountFlags {
  readonly directory: string;
  /** Default `ringfs`. */
  readonly fsName?: string;
  /**
   * Give other users access. Default: true for root. Others need user_allow_other in
   * /etc/fuse.conf.
   */
  readonly allowOther?: boolean;
  /** For further mounts of this machine. */
  readonly served?: ServedRecord;
}

const THREADS = '/proc/self/task';

/** Empty on other systems than Linux. */
const ownThreads = (): readonly string[] => (existsSync(THREADS) ? readdirSync(THREADS) : []);

/**
 * The threads in which libfuse serves one mount. They run until the kernel ends the connection,
 * which a detached mount keeps while it is in use. The package never joins them. They call into
 * JavaScript and use its buffers, so they crash a process that ends before them.
 */
class LoopThreads {
  #threads: readonly string[] = [];

  /** Call this in the same turn as the native mount. No other thread can start in between. */
  noteStart(): void {
    const before = ownThreads();
    queueMicrotask(() => {
      this.#threads = ownThreads().filter((thread) => !before.includes(thread));
    });
  }

  /** The first thread joins all later ones before it ends. */
  get isRunning(): boolean {
    return ownThreads().some((thread) => this.#threads.includes(thread));
  }
}

/**
 * A front end over libfuse 2.9 and the npm package fuse-native. It works without fusermount3, and
 * on macOS. LIMITS.md has its limits, above all three. New files belong to the user who mounted,
 * because the caller is unknown. Times have milliseconds. The kernel's page cache sees changes of
 * other mounts only when a file is opened again.
 */
export class FuseNativeFrontEnd implements FrontEnd {
  readonly #components: FuseNativeComponents;
  readonly #options: FuseNativeOptions;
  readonly #unmounted = deferred();
  readonly unmounted: Promise<void> = this.#unmounted.promise;
  #directory: string | undefined;
  /** Device number of the mount, as `major:minor`. Only Linux shows it. */
  #device: string | undefined;
  readonly #threads = new LoopThreads();
  #finished = false;
  #releaseNative: () => Promise<void> = async () => {};

  constructor(components: FuseNativeComponents, options: FuseNativeOptions) {
    this.#components = components;
    this.#options = options;
  }

  get directory(): string {
    return defined(this.#directory, 'the mounted directory');
  }

  get allowOther(): boolean {
    return this.#options.allowOther ?? process.getuid?.() === 0;
  }

  async start(): Promise<void> {
    assert(this.#directory === undefined, 'a front end is started once');
    const { logger } = this.#components;
    this.#directory = await mountOn(
      this.#options.directory,
      this.#options,
      (at) => this.#startAt(at),
      logger,
    );
    void this.#watch();
    logger.info({ directory: this.#directory }, 'mounted');
  }

  async #startAt(directory: string): Promise<void> {
    const Base = await loadFuseNative();
    const operations = new PathOperations(this.#components, {
      caller: { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0, pid: process.pid },
    });
    const errnoOf = (error: unknown): number => this.#errnoOf(error);
    const isRoot = process.getuid?.() === 0;
    const hasHelper = umountHelperOptions().length > 0;
    const Fuse = correctedFuse(Base, operations, errnoOf, () => this.#threads.noteStart());
    const callbacks = nativeCallbacks(operations, errnoOf, this.#components.profiler);
    const fuse = new Fuse(directory, callbacks, {
      // By default, the package fails a request after 15 s. The file system has its own time
      // limits.
      timeout: false,
      // The package lacks most options, but passes this one to libfuse as it is, with more options
      // behind it.
      fsname: nativeMountOptions(this.#options, { isRoot, hasHelper }),
      defaultPermissions: true,
    });
    await promisify(fuse.mount.bind(fuse))().catch((cause: Error) => {
      throw new MountError('failed', `fuse-native refused ${directory}: ${cause.message}`, { cause });
    });
    this.#device = (await findMount(directory))?.device;
    // The mount works without the record, as on a read-only root file system.
    if (this.#device !== undefined) await recordServing(this.#device, this.#options.served).catch(() => {});
    this.#releaseNative = () => new Promise((resolve) => fuse.unmount(() => resolve()));
    // The package cannot invalidate caches of the kernel, see LIMITS.md.
    this.#components.fileSystem.onInvalidate(() => {});
    // libfuse mounts without mount(8), which records the helper.
    if (isRoot && hasHelper) await setMountFlags(directory, this.#options);
  }

  #errnoOf(thrown: unknown): number {
    const error = asFsError(thrown);
    if (error !== thrown) this.#components.logger.error({ err: thrown }, 'a request failed unexpectedly');
    else if (error.code === 'EIO') this.#components.logger.warn({ err: error }, 'a request failed');
    return -error.errno;
  }

  /** Detects an unmount by another program, on systems that show it. Never rejects. */
  async #watch(): Promise<void> {
    if (process.platform !== 'linux') return;
    while (!(await this.#isUnmounted())) await this.#components.timers.sleep(MOUNT_CHECK_INTERVAL_MS);
  }

  async hasEnded(): Promise<boolean> {
    if (!(await this.#isUnmounted())) return false;
    await settlesWithin(this.unmounted, THREAD_END_MS_MAX, this.#components.timers);
    return !this.#threads.isRunning;
  }

  async #isUnmounted(): Promise<boolean> {
    if ((await findMount(this.directory))?.device !== this.#device) await this.#finish();
    return this.#finished;
  }

  async #finish(): Promise<void> {
    if (this.#finished) return;
    this.#finished = true;
    if (this.#device !== undefined) await forgetServing(this.#device);
    void this.#release();
  }

  /** Serves the open files of a detached mount to their end. Never rejects. */
  async #release(): Promise<void> {
    while (this.#threads.isRunning) await this.#components.timers.sleep(THREAD_CHECK_INTERVAL_MS);
    await this.#releaseNative();
    this.#components.logger.info({ directory: this.#directory }, 'unmounted');
    this.#unmounted.resolve();
  }

  async stop(options: StopOptions = {}): Promise<void> {
    assert(this.#directory !== undefined, 'the front end was started');
    try {
      // After an unmount by another program, the directory may already show a later mount.
      if (!(await this.#isUnmounted())) await umountPath(this.#directory, options);
    } catch (error) {
      // Another program has unmounted the directory, which is the goal.
      if (!(error instanceof MountError && error.code === 'not-mounted')) throw error;
    }
    await this.#finish();
    if (options.lazy === true) return;
    const hasEnded = await settlesWithin(this.unmounted, THREAD_END_MS_MAX, this.#components.timers);
    if (!hasEnded && options.force !== true) {
      throw new MountError('busy', `${this.#directory} is detached, but in use`);
    }
  }

  /** Always empty, because the file system has a single mount point. */
  async mountPoints(): Promise<readonly string[]> {
    return [];
  }
}

/**
 * Options for libfuse. It mounts with nosuid and nodev by default, and only root may change that.
 * umount(8) finds its helper by the subtype.
 */
export function nativeMountOptions(
  options: FuseNativeOptions,
  user: { readonly isRoot: boolean; readonly hasHelper?: boolean },
): string {
  const linuxOnly = ['big_writes', 'use_ino', 'nonempty', 'max_read=131072'];
  return [
    options.fsName ?? 'ringfs',
    'entry_timeout=0',
    'negative_timeout=0',
    'attr_timeout=0',
    ...(process.platform === 'linux' ? linuxOnly : ['use_ino']),
    ...((options.allowOther ?? user.isRoot) ? ['allow_other'] : []),
    ...(user.hasHelper === true ? ['subtype=ringfs'] : []),
    ...(options.readOnly === true ? ['ro'] : []),
    ...(user.isRoot && options.noSuid !== true ? ['suid'] : []),
    ...(user.isRoot && options.noDev !== true ? ['dev'] : []),
    ...(options.noExec === true ? ['noexec'] : []),
    ...(options.noAtime === true ? ['noatime'] : []),
  ].join(',');
}
