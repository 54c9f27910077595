import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { ifReadable } from '../../../src/io/os/if-readable.ts';
import { ownFunction } from '../../../src/io/os/own-functions.ts';
import { sh } from '../commands.ts';

/** EXT4_IOC_SHUTDOWN on x86-64 and arm64, and its flag that writes neither data nor the journal. */
const SHUTDOWN = 0x8004_587d;
const NO_LOG_FLUSH = 2;

/**
 * Keeps the file system of descriptor 3 frozen until standard input ends. That also happens when
 * the rig is killed, even while fsfreeze(8) still runs.
 */
const FREEZER = `trap '' HUP INT PIPE TERM
fsfreeze -f /proc/self/fd/3 || exit
echo frozen
read -r _
exec fsfreeze -u /proc/self/fd/3`;

/** An ext4 file system in a sparse file, mounted through a loop device. */
export class LoopDisk {
  readonly directory: string;
  readonly #image: string;
  #thaw: (() => Promise<void>) | undefined;

  /** No fault reaches `directory` unless `image` is mounted there. */
  constructor(image: string, directory: string) {
    this.#image = image;
    this.directory = directory;
  }

  async format(gibibytes: number): Promise<void> {
    fs.writeFileSync(this.#image, '', { flag: 'wx' });
    fs.truncateSync(this.#image, gibibytes * 2 ** 30);
    await sh('mkfs.ext4', '-q', '-m', '0', '-E', 'lazy_itable_init=1,lazy_journal_init=1', this.#image);
  }

  /** The kernel frees the loop device after the unmount. */
  async mount(): Promise<void> {
    await sh(
      'mount',
      '-t',
      'ext4',
      '-o',
      'loop,noinit_itable,errors=remount-ro',
      this.#image,
      this.directory,
    );
  }

  /**
   * Unmounts the disk. The old file system lives on while a process has a file open, or another
   * mount namespace has the mount. The next mount then gets a copy, out of the old one's reach.
   */
  async unplug(): Promise<void> {
    const old = this.#onOwnDevice((fd) => fs.fstatSync(fd));
    await sh('umount', '-l', this.directory);
    if (this.#deviceOf(old) === undefined) return;
    await sh('cp', '--sparse=always', this.#image, `${this.#image}.copy`);
    fs.renameSync(`${this.#image}.copy`, this.#image);
  }

  /** Whatever was not synced is lost, and all further calls give EIO. */
  shutDown(): void {
    const ioctl = ownFunction('ioctl', 'int', () => ['int', 'ulong', 'void *']);
    const result = this.#onOwnDevice((fd) => ioctl?.(fd, SHUTDOWN, Uint32Array.of(NO_LOG_FLUSH)));
    if (result !== 0) throw new Error(`${this.directory} could not be shut down`);
  }

  /** Reports an error to ext4, which then refuses all writes with EROFS. */
  turnReadOnly(): void {
    this.#onOwnDevice((_, device) => fs.writeFileSync(`/sys/fs/ext4/${device}/trigger_fs_error`, 'rig'));
  }

  /** All writes wait from now on, and even SIGKILL does not end them. */
  async freeze(): Promise<void> {
    if (this.#thaw !== undefined) throw new Error(`${this.directory} is already frozen`);
    const freezer = this.#onOwnDevice((fd) =>
      spawn('sh', ['-c', FREEZER], { detached: true, stdio: ['pipe', 'pipe', 'inherit', fd] }),
    );
    const ended = once(freezer, 'exit');
    freezer.stdin!.on('error', () => undefined);
    this.#thaw = async () => {
      freezer.stdin!.end();
      const [status] = await ended;
      this.#thaw = undefined;
      if (status !== 0) throw new Error(`fsfreeze has failed on ${this.directory}`);
    };
    const isFrozen = await Promise.race([
      once(freezer.stdout!, 'data').then(() => true),
      ended.then(() => false),
    ]);
    if (!isFrozen) await this.thaw();
  }

  /** Does nothing unless the disk is frozen. */
  async thaw(): Promise<void> {
    await this.#thaw?.();
  }

  async close(): Promise<void> {
    await this.thaw();
    if (this.#deviceOf(fs.statSync(this.directory)) !== undefined) await sh('umount', '-l', this.directory);
  }

  /**
   * Every fault goes through here. It acts on the descriptor that was checked, so an unmount in
   * between cannot turn it against the file system below.
   */
  #onOwnDevice<T>(fault: (fd: number, device: string) => T): T {
    const fd = fs.openSync(this.directory, 'r');
    try {
      const device = this.#deviceOf(fs.fstatSync(fd));
      if (device === undefined) throw new Error(`${this.directory} is not on a loop device of this run`);
      return fault(fd, device);
    } finally {
      fs.closeSync(fd);
    }
  }

  /** The name of the device of a file, if that is a loop device with this image. */
  #deviceOf({ dev }: fs.Stats): string | undefined {
    // makedev(3)
    const folder = `/sys/dev/block/${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xf_ff00)}`;
    return ifReadable(() => {
      const image = fs.readFileSync(`${folder}/loop/backing_file`, 'utf8').trimEnd();
      return image === fs.realpathSync(this.#image) ? path.basename(fs.realpathSync(folder)) : undefined;
    });
  }
}
