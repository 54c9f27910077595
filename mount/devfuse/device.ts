import { closeSync, open, read, write, writeSync, writevSync } from 'node:fs';
import { promisify } from 'node:util';
import { assert } from '../../src/base/assert.ts';
import type { DevicePoller, PollDevice } from '../../src/ports/device-poller.ts';

/** The FUSE device of a channel: /dev/fuse, or a script in tests. */
export interface Device {
  /**
   * Reads one request into `buffer`, and resolves with its length. Rejects with an error that has a
   * `code`.
   */
  read(buffer: Buffer): Promise<number>;
  /** Reads without a thread, if the runtime can. If it exists, `read` must not be used. */
  readonly reader?: Pick<DevicePoller, 'run'> | undefined;
  /**
   * Writes one reply. Synchronous, because a reply never waits in the kernel. Throws an error with
   * a `code`.
   */
  writeReply(pieces: readonly Uint8Array[]): void;
  /**
   * Writes one notice. Must be asynchronous: the kernel may wait for a lock or a page whose holder
   * waits for an answer of this process.
   */
  writeNotice(notice: Uint8Array): Promise<void>;
  close(): void;
}

const readInto = promisify(read);

/** The error of the kernel for a connection that has ended. */
const closedError = (): Error => Object.assign(new Error('ENODEV: the device is closed'), { code: 'ENODEV' });

/**
 * An open /dev/fuse. The next file or socket of the process gets the number of a closed descriptor.
 * So nothing is written after `close`, and the descriptor stays open for notices under way.
 */
export class KernelDevice implements Device {
  readonly fd: number;
  readonly reader: DevicePoller | undefined;
  #isClosed = false;
  #noticesUnderWay = 0;

  constructor(fd: number, poll?: PollDevice) {
    this.fd = fd;
    this.reader = poll?.(fd);
  }

  static async open(path: string, poll?: PollDevice): Promise<KernelDevice> {
    return new KernelDevice(await promisify(open)(path, 'r+'), poll);
  }

  async read(buffer: Buffer): Promise<number> {
    return (await readInto(this.fd, buffer, 0, buffer.length, null)).bytesRead;
  }

  writeReply(pieces: readonly Uint8Array[]): void {
    if (this.#isClosed) throw closedError();
    if (pieces.length === 1) writeSync(this.fd, pieces[0]!);
    else writevSync(this.fd, pieces);
  }

  writeNotice(notice: Uint8Array): Promise<void> {
    if (this.#isClosed) return Promise.reject(closedError());
    this.#noticesUnderWay++;
    return new Promise((resolve, reject) => {
      write(this.fd, notice, (error) => {
        this.#noticesUnderWay--;
        this.#releaseIfUnused();
        if (error === null) resolve();
        else reject(error);
      });
    });
  }

  close(): void {
    assert(!this.#isClosed, 'a device is closed once');
    this.#isClosed = true;
    this.#releaseIfUnused();
  }

  #releaseIfUnused(): void {
    if (!this.#isClosed || this.#noticesUnderWay > 0) return;
    if (this.reader !== undefined) this.reader.close();
    else closeSync(this.fd);
  }
}
