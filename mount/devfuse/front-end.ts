import { endianness } from 'node:os';
import { assert, defined } from '../../src/base/assert.ts';
import { deferred, settlesWithin } from '../../src/base/async.ts';
import type { PollDevice } from '../../src/ports/device-poller.ts';
import { mountPart, type Part } from '../bind-part.ts';
import type { FrontEnd, FuseblkChoice, MountFlags, StopOptions } from '../front-end.ts';
import { mountOn } from '../guard/mount-on.ts';
import type { Attach } from '../guard/stage.ts';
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
import { forgetServing, recordServing, type ServedRecord } from '../serving-process.ts';
import { ownUid } from '../user-folder.ts';
import { Connection, type ConnectionComponents, type ConnectionOptions } from './connection.ts';
import { KernelDevice } from './device.ts';
import { mountKernel, raiseReadahead } from './kernel-mount.ts';
import { CONNECTION_END_MS_MAX, MAX_READAHEAD_BYTES, MAX_WRITE_BYTES } from './limits.ts';
import { mountAsUser } from './user-mount.ts';

/** A mounted FUSE device, which outlives its worker while another process holds `fd`. */
export interface KernelConnection {
  readonly fd: number;
  /** The mount point without symbolic links. */
  readonly directory: string;
  /** As `major:minor`. */
  readonly deviceNumber: string;
  readonly allowOther: boolean;
}

export interface DevfuseComponents extends Omit<ConnectionComponents, 'syncPatience'> {
  /** Default: threads of the pool wait for requests. */
  readonly pollDevice?: PollDevice;
  /** Called by `start` when a new mount answers at its final place. A rejection unmounts it. */
  readonly onAttached?: ((connection: KernelConnection) => Promise<void>) | undefined;
}

export interface DevfuseOptions extends MountFlags, ConnectionOptions {
  readonly directory: string;
  /** Default `ringfs`. */
  readonly fsName?: string;
  /** Give other users access. Default: true for root. The kernel checks permissions. */
  readonly allowOther?: boolean;
  /**
   * Continue this mount, with the inherited `memory`. Its last worker must have ended at least
   * NAMES_EXPIRY_MS before the file system has resumed its session.
   */
  readonly inherited?: KernelConnection | undefined;
  /** The mount point shows only this directory. Only for root. `start` may throw OutOfReach. */
  readonly part?: Part | undefined;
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
  #fd: number | undefined;
  #takeoverLimit: string | undefined;
  #connection: Connection | undefined;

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

  get hasSyncfs(): boolean {
    return this.#connection?.hasSyncfs === true;
  }

  /** Why `memory` does not let a successor take over. Known after `start`. */
  get takeoverLimit(): string | undefined {
    return this.#takeoverLimit;
  }

  /** Also throws TakeoverError, if the inherited state is damaged. */
  async start(): Promise<void> {
    assert(this.#directory === undefined, 'a front end is started once');
    assert(endianness() === 'LE', 'the FUSE codec is for little-endian machines');
    const { directory: requested, inherited } = this.#options;
    const hasPredecessor = this.#components.memory?.intents.isInherited === true;
    assert(hasPredecessor === (inherited !== undefined), 'a connection is inherited with its memory');
    if (inherited !== undefined) return await this.#takeOver(inherited);
    await checkFuseDevice();
    const { logger } = this.#components;
    const { part } = this.#options;
    const whole: Attach = (at) => this.#startAt(at);
    const attach: Attach = part === undefined ? whole : (at) => mountPart(whole, part, at, this.#options);
    this.#directory = await mountOn(requested, this.#options, attach, logger);
    await this.#announce();
    logger.info({ directory: this.#directory }, 'mounted');
  }

  async #takeOver({ fd, directory, deviceNumber, allowOther }: KernelConnection): Promise<void> {
    this.#directory = directory;
    this.#deviceNumber = deviceNumber;
    this.#allowOther = allowOther;
    this.#serve(new KernelDevice(fd, this.#components.pollDevice));
    await this.#record(directory, deviceNumber);
  }

  async #announce(): Promise<void> {
    const { directory, allowOther } = this;
    const [fd, deviceNumber] = [defined(this.#fd, 'the device'), this.#deviceNumber];
    try {
      if (deviceNumber === undefined) this.#takeoverLimit ??= '/proc does not show the mount';
      else await this.#components.onAttached?.({ fd, directory, deviceNumber, allowOther });
    } catch (error) {
      await umountPath(directory, { force: true });
      throw error;
    }
  }

  async #startAt(directory: string): Promise<void> {
    const isRoot = ownUid() === 0;
    const device = await this.#attach(directory, isRoot);
    this.#directory = directory;
    await this.#record(directory);
    const connection = this.#serve(device);
    try {
      await connection.initialized();
      this.#takeoverLimit = connection.takeoverLimit;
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
  async #record(directory: string, known?: string): Promise<void> {
    try {
      this.#deviceNumber = known ?? (await findMount(directory))?.device;
      if (this.#deviceNumber !== undefined) await recordServing(this.#deviceNumber, this.#options.served);
    } catch (error) {
      this.#components.logger.debug(
        { err: error, directory },
        'the process that serves the mount could not be recorded',
      );
    }
  }

  /** Starts to answer requests, until the kernel ends the connection. The end is not awaited. */
  #serve(device: KernelDevice): Connection {
    const { exitLimit, timers } = this.#components;
    const isMounted = async (): Promise<boolean> => (await this.mountPoints()).length > 0;
    // Only a hard mount has an exit limit.
    const syncPatience = exitLimit && { timers, isMounted };
    const connection = new Connection(device, { ...this.#components, syncPatience }, this.#options);
    this.#connection = connection;
    this.#fd = device.fd;
    void this.#run(device, connection);
    return connection;
  }

  async #run(device: KernelDevice, connection: Connection): Promise<void> {
    const outcome = await connection.run();
    this.#ended = outcome === 'ended';
    if (outcome === 'failed') await this.#abandon();
    await connection.drain();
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
