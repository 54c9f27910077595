import { endianness } from 'node:os';
import { assert, defined } from '../../src/base/assert.ts';
import { deferred, settlesWithin } from '../../src/base/async.ts';
import type { Timers } from '../../src/ports/clock.ts';
import type { PollDevice } from '../../src/ports/device-poller.ts';
import type { FileSystem } from '../../src/ports/file-system.ts';
import type { Logger } from '../../src/ports/logger.ts';
import type { FrontEnd, FuseblkChoice, MountFlags, StopOptions } from '../front-end.ts';
import { mountOn } from '../guard/mount-on.ts';
import { setMountFlags } from '../mount-flags.ts';
import {
  abortMount,
  checkFuseDevice,
  findMount,
  isDead,
  isDeviceMounted,
  MountError,
  mountPointsOf,
  umountPath,
} from '../mount-point.ts';
import type { Profiler } from '../profile/profiler.ts';
import { forgetServing, recordServing, type ServedRecord } from '../serving-process.ts';
import { ownUid } from '../user-folder.ts';
import { Channel } from './channel.ts';
import { KernelDevice } from './device.ts';
import { Dispatcher } from './dispatcher.ts';
import { GracefulInterrupts } from './interrupts.ts';
import type { InvalidationQueue } from './invalidation-queue.ts';
import { kernelCaches } from './kernel-caches.ts';
import { mountKernel, raiseReadahead } from './kernel-mount.ts';
import {
  CONGESTION_THRESHOLD,
  CONNECTION_END_MS_MAX,
  MAX_BACKGROUND,
  MAX_READAHEAD_BYTES,
  MAX_WRITE_BYTES,
  READERS_DEFAULT,
} from './limits.ts';
import { REQUEST_OVERHEAD_BYTES } from './protocol/constants.ts';
import { mountAsUser } from './user-mount.ts';

export interface DevfuseComponents {
  readonly fileSystem: FileSystem;
  readonly logger: Logger;
  readonly timers: Timers;
  readonly profiler?: Profiler;
  /** Default: threads of the pool wait for requests. */
  readonly pollDevice?: PollDevice;
  /** See InterruptComponents. */
  readonly hasLeader?: () => boolean;
}

export interface DevfuseOptions extends MountFlags {
  readonly directory: string;
  /** Default `ringfs`. */
  readonly fsName?: string;
  /** Give other users access. Default: true for root. The kernel checks permissions. */
  readonly allowOther?: boolean;
  /** Default 1,000. Notices report changes by other clients earlier. */
  readonly attrTimeoutMs?: number;
  /**
   * Threads of libuv's pool that wait for requests, if EventLoopReader is not available. Default 2.
   * UV_THREADPOOL_SIZE must leave threads for other work.
   */
  readonly readers?: number;
  /**
   * Pass locks to the file system. Otherwise the kernel keeps them for this mount alone. Default
   * false.
   */
  readonly remoteLocks?: boolean;
  /** Default `off`. Only for root. */
  readonly fuseblk?: FuseblkChoice;
  /** For other processes of this machine: further mounts, and `ringfs warmup`. */
  readonly served?: ServedRecord;
}

/**
 * A front end that speaks the kernel's FUSE protocol over /dev/fuse without a library. Needs Linux.
 * Root mounts with mount(8), and an ordinary user with fusermount3(1).
 */
export class DevfuseFrontEnd implements FrontEnd {
  readonly #components: DevfuseComponents;
  readonly #options: DevfuseOptions;
  readonly #unmounted = deferred();
  readonly unmounted: Promise<void> = this.#unmounted.promise;
  #directory: string | undefined;
  /** Device number of the mount, as `major:minor`. */
  #deviceNumber: string | undefined;
  /** The kernel has ended the connection, and may give the device number to another mount. */
  #ended = false;
  #allowOther = false;

  constructor(components: DevfuseComponents, options: DevfuseOptions) {
    this.#components = components;
    this.#options = options;
  }

  get directory(): string {
    return defined(this.#directory, 'the mounted directory');
  }

  get allowOther(): boolean {
    return this.#allowOther;
  }

  async start(): Promise<void> {
    assert(this.#directory === undefined, 'a front end is started once');
    assert(endianness() === 'LE', 'the FUSE codec is for little-endian machines');
    const { directory: requested } = this.#options;
    await checkFuseDevice();
    const { logger } = this.#components;
    this.#directory = await mountOn(requested, this.#options, (at) => this.#startAt(at), logger);
    logger.info({ directory: this.#directory }, 'mounted');
  }

  async #startAt(directory: string): Promise<void> {
    const isRoot = ownUid() === 0;
    const device = await this.#attach(directory, isRoot);
    this.#directory = directory;
    await this.#record(directory);
    const dispatcher = this.#serve(device);
    try {
      await dispatcher.initialized;
      if (isRoot && this.#options.readOnly === true) await setMountFlags(directory, this.#options);
    } catch (error) {
      await umountPath(directory, { force: true });
      throw new MountError('failed', (error as Error).message, { cause: error });
    }
    if (isRoot && !(await raiseReadahead(directory, MAX_READAHEAD_BYTES))) {
      this.#components.logger.warn({ directory }, 'read-ahead stays at the default: sysfs is not writable');
    }
  }

  async #attach(directory: string, isRoot: boolean): Promise<KernelDevice> {
    const { fsName = 'ringfs', allowOther = isRoot } = this.#options;
    const ownPermissions = this.#components.fileSystem.access !== undefined;
    const options = { ...this.#options, fsName, allowOther, ownPermissions, maxReadBytes: MAX_WRITE_BYTES };
    if (!isRoot) {
      const mounted = await mountAsUser(directory, options);
      this.#allowOther = mounted.allowOther;
      return new KernelDevice(mounted.fd, this.#components.pollDevice);
    }
    const device = await KernelDevice.open('/dev/fuse', this.#components.pollDevice);
    try {
      await mountKernel(device.fd, directory, options);
    } catch (error) {
      device.close();
      throw error;
    }
    this.#allowOther = allowOther;
    return device;
  }

  /**
   * Records that this process serves the mount. Never rejects, because the record only matters if
   * this process is killed at a bad moment.
   */
  async #record(directory: string): Promise<void> {
    try {
      this.#deviceNumber = (await findMount(directory))?.device;
      if (this.#deviceNumber !== undefined) await recordServing(this.#deviceNumber, this.#options.served);
    } catch (error) {
      this.#components.logger.debug(
        { err: error, directory },
        'the process that serves the mount could not be recorded',
      );
    }
  }

  /** Starts to answer requests, until the kernel ends the connection. The end is not awaited. */
  #serve(device: KernelDevice): Dispatcher {
    const { fileSystem, logger, timers, profiler } = this.#components;
    const interrupts = new GracefulInterrupts(this.#components);
    const channel = new Channel(
      { device, logger },
      {
        readers: this.#options.readers ?? READERS_DEFAULT,
        requestBytesMax: MAX_WRITE_BYTES + REQUEST_OVERHEAD_BYTES,
      },
    );
    const caches = kernelCaches({ channel, fileSystem, timers });
    const dispatcher = new Dispatcher(
      { channel, fileSystem, logger, interrupts, caches, profiler },
      {
        init: {
          maxWriteBytes: MAX_WRITE_BYTES,
          maxReadaheadBytes: MAX_READAHEAD_BYTES,
          maxBackground: MAX_BACKGROUND,
          congestionThreshold: CONGESTION_THRESHOLD,
          remoteLocks: this.#options.remoteLocks ?? false,
          ownPermissions: fileSystem.access !== undefined,
        },
        attrTimeoutMs: this.#options.attrTimeoutMs ?? 1000,
      },
    );
    void this.#run(device, channel, dispatcher, caches.notices);
    return dispatcher;
  }

  async #run(
    device: KernelDevice,
    channel: Channel,
    dispatcher: Dispatcher,
    invalidations: InvalidationQueue,
  ): Promise<void> {
    const outcome = await channel.run((request, done) => dispatcher.receive(request, done));
    this.#ended = outcome === 'ended';
    dispatcher.connectionEnded();
    if (outcome === 'failed') await this.#abandon();
    await dispatcher.idle();
    await invalidations.idle();
    if (this.#deviceNumber !== undefined) await forgetServing(this.#deviceNumber);
    device.close();
    this.#components.logger.info({ directory: this.#directory }, 'unmounted');
    this.#unmounted.resolve();
  }

  /**
   * Ends the connection after a failure of the channel. Programs get errors then, instead of
   * waiting. Never rejects.
   */
  async #abandon(): Promise<void> {
    const { directory } = this;
    const mounted = await findMount(directory);
    if (mounted === undefined || mounted.device !== this.#deviceNumber) return;
    await abortMount(mounted).catch((error: unknown) => {
      this.#components.logger.error({ err: error, directory }, 'aborting the connection failed');
    });
  }

  async stop(options: StopOptions = {}): Promise<void> {
    assert(this.#directory !== undefined, 'the front end was started');
    try {
      // The dead mount of an aborted connection stays, and covers the bare directory.
      const stays = this.#ended && options.force !== true;
      if (!stays && (await this.#isMountedAt(this.#directory))) await umountPath(this.#directory, options);
    } catch (error) {
      // Another program has unmounted the directory, which is the goal.
      if (!(error instanceof MountError && error.code === 'not-mounted')) throw error;
    }
    // With `lazy`, the connection ends when the last open file is closed. `unmounted` resolves
    // then.
    if (options.lazy === true) return;
    if (options.force !== true) {
      if ((await this.mountPoints()).length > 0) return;
      if (await this.#isDetached()) {
        throw new MountError('busy', `${this.#directory} is detached, but in use`);
      }
    }
    await this.unmounted;
  }

  /** Whether the connection outlives the last mount, as after `umount -l` with open files. */
  async #isDetached(): Promise<boolean> {
    await settlesWithin(this.unmounted, CONNECTION_END_MS_MAX, this.#components.timers);
    if (this.#ended || this.#deviceNumber === undefined) return false;
    return !(await isDeviceMounted(this.#deviceNumber));
  }

  /** After an unmount by another program, the directory may already show a later mount. */
  async #isMountedAt(directory: string): Promise<boolean> {
    if (this.#deviceNumber === undefined) return true;
    const mounted = await findMount(directory);
    if (mounted?.device !== this.#deviceNumber) return false;
    // An aborted connection leaves its mount behind.
    return !this.#ended || (await isDead(directory, mounted));
  }

  async hasEnded(): Promise<boolean> {
    // The event loop may have found the device closed in this very turn.
    await this.#components.timers.sleep(0);
    return this.#ended;
  }

  async mountPoints(): Promise<readonly string[]> {
    return this.#deviceNumber === undefined || this.#ended ? [] : await mountPointsOf(this.#deviceNumber);
  }
}
