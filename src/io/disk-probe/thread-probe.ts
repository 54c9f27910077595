import { stat, statfs } from 'node:fs/promises';
import { Worker } from 'node:worker_threads';
import type { DiskProbe, ProbeResult } from '../../ports/disk-probe.ts';
import { readProc } from '../os/if-readable.ts';
import type { ProbeReply } from './probe-file.ts';

/** See statfs(2). */
const OVERLAYFS_SUPER_MAGIC = 0x794c7630;

interface Running {
  readonly onBegin: () => void;
  readonly resolve: (result: ProbeResult) => void;
}

/**
 * Probes a disk on a thread of its own. The thread pool would not do: a hung disk can occupy it,
 * and the wait for a busy pool would count as a delay of the disk. The thread also takes the time,
 * so a stalled event loop adds nothing to it.
 */
export class ThreadProbe implements DiskProbe {
  readonly #folder: string;
  /** A container's own file system lies on one of the machine's disks, and does not tell which. */
  readonly #isOverlay: boolean;
  #device: bigint;
  #worker: Worker | undefined;
  #running: Running | undefined;

  private constructor(folder: string, device: bigint, isOverlay: boolean) {
    this.#device = device;
    this.#folder = folder;
    this.#isOverlay = isOverlay;
  }

  /** Throws errors of the disk. */
  static async open(folder: string): Promise<ThreadProbe> {
    const { dev } = await stat(folder, { bigint: true });
    return new ThreadProbe(folder, dev, (await statfs(folder)).type === OVERLAYFS_SUPER_MAGIC);
  }

  probe(onBegin: () => void): Promise<ProbeResult> {
    return new Promise((resolve) => {
      this.#running = { onBegin, resolve };
      if (this.#worker === undefined) this.#start();
      else this.#begin();
    });
  }

  deviceWrites(): number | undefined {
    return deviceWrites(this.#isOverlay ? 'any' : this.#device);
  }

  /** A thread that waits for a hung disk ends when the disk answers. */
  close(): void {
    void this.#worker?.terminate();
  }

  #start(): void {
    try {
      // The options of the process may name modules that must run only once.
      const options = { execArgv: [], workerData: this.#folder };
      const worker = new Worker(new URL('./disk-probe-main.js', import.meta.url), options);
      worker.on('message', (message: ProbeReply | 'ready') => {
        if (message === 'ready') return this.#begin();
        this.#device = message.device ?? this.#device;
        this.#end(message.result);
      });
      let reason = 'its thread has ended';
      worker.on('error', ({ message }: Error) => {
        reason = message;
      });
      worker.on('exit', () => {
        this.#worker = undefined;
        this.#end({ outcome: 'unknown', reason });
      });
      worker.unref();
      this.#worker = worker;
    } catch (error) {
      this.#end({ outcome: 'unknown', reason: (error as Error).message });
    }
  }

  #begin(): void {
    this.#worker?.postMessage('probe');
    this.#running?.onBegin();
  }

  #end(result: ProbeResult): void {
    const running = this.#running;
    this.#running = undefined;
    running?.resolve(result);
  }
}

/** Fields of a line of /proc/diskstats: see Documentation/admin-guide/iostats.rst of Linux. */
const MAJOR = 0;
const MINOR = 1;
const WRITES_COMPLETED = 7;

/**
 * The writes that a block device has finished. `device` is an `st_dev`, or `any` for the sum of all
 * devices. Undefined if the file system has no device of its own, as with NFS, btrfs and ZFS.
 */
export function deviceWrites(device: bigint | 'any', diskstats = readProc('diskstats')): number | undefined {
  const all = diskstats
    .split('\n')
    .flatMap((line) => (line === '' ? [] : [line.trim().split(/\s+/).map(Number)]));
  const own = device === 'any' ? all : all.filter((fields) => isDevice(fields, device));
  if (own.length === 0) return undefined;
  return own.reduce((sum, fields) => sum + (fields[WRITES_COMPLETED] ?? 0), 0);
}

/** See makedev(3). */
function isDevice(fields: readonly number[], device: bigint): boolean {
  const major = ((device >> 8n) & 0xfffn) | ((device >> 32n) & 0xfffff000n);
  const minor = (device & 0xffn) | ((device >> 12n) & 0xffffff00n);
  return fields[MAJOR] === Number(major) && fields[MINOR] === Number(minor);
}
