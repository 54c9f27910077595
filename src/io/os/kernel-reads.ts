import { isMainThread } from 'node:worker_threads';
import { assert } from '../../base/assert.ts';
import { ownAddresses, ownFunction } from './own-functions.ts';

/** Numbers of io_setup(2), io_submit(2) and io_getevents(2). The C library has no wrappers. */
const CALLS: Partial<Record<string, readonly [number, number, number]>> = {
  x64: [206, 209, 208],
  arm64: [0, 2, 4],
};

/** Offsets in struct iocb, whose operation 0 is a read. */
const IOCB = { tag: 0, flags: 12, fd: 20, buffer: 24, length: 32, offset: 40, bytes: 64 } as const;
/** Offsets in struct io_event. */
const EVENT = { tag: 0, result: 16, bytes: 32 } as const;
const TIMESPEC_BYTES = 16;
/** A read fails if it would have to wait for a lock, or for room in the queue of the disk. */
const RWF_NOWAIT = 8;

export interface KernelRead {
  /** Opened with O_DIRECT. */
  readonly fd: number;
  /** Aligned memory, which must stay allocated until the read has ended. */
  readonly into: Uint8Array;
  readonly length: number;
  readonly offset: number;
}

/** Reads that the kernel performs without a thread. */
export interface KernelReads {
  /** False if the kernel refuses. `tag` has 32 bits. */
  submit(tag: number, read: KernelRead): boolean;
  /** Reports the reads that have ended, and does not wait. A negative result is an errno. */
  collect(onEnd: (tag: number, result: number) => void): void;
}

/** Undefined without Linux AIO, or without the package koffi. The queue ends with the process. */
export function linuxKernelReads(readsMax: number): KernelReads | undefined {
  // The end of a worker would free the memory of its reads, while the kernel still fills it.
  const calls = process.platform === 'linux' && isMainThread ? CALLS[process.arch] : undefined;
  const bind = (...parameters: string[]): ReturnType<typeof ownFunction> =>
    ownFunction('syscall', 'long', () => ['long', 'ulong', ...parameters]);
  const setup = bind('void *');
  const submit = bind('long', 'void *');
  const getEvents = bind('long', 'long', 'void *', 'void *');
  const addressOf = ownAddresses();
  if (!calls || !setup || !submit || !getEvents || !addressOf) return undefined;
  const viewOf = (bytes: number): DataView => new DataView(new ArrayBuffer(bytes));
  const word = new BigUint64Array(new ArrayBuffer(8));
  if (setup(calls[0], readsMax, word) !== 0) return undefined;
  const [context] = word;
  const [request, events] = [viewOf(IOCB.bytes), viewOf(readsMax * EVENT.bytes)];
  const noWait = Buffer.alloc(TIMESPEC_BYTES);
  word[0] = addressOf(new Uint8Array(request.buffer));
  request.setUint32(IOCB.flags, RWF_NOWAIT, true);
  return {
    submit(tag, { fd, into, length, offset }) {
      assert(length <= into.length, 'a read fits its buffer');
      request.setUint32(IOCB.tag, tag, true);
      request.setInt32(IOCB.fd, fd, true);
      request.setBigUint64(IOCB.buffer, addressOf(into), true);
      request.setBigUint64(IOCB.length, BigInt(length), true);
      request.setBigUint64(IOCB.offset, BigInt(offset), true);
      return submit(calls[1], context, 1, word) === 1;
    },
    collect(onEnd) {
      const count = getEvents(calls[2], context, 0, readsMax, events.buffer, noWait) as number;
      for (let at = 0; at < count * EVENT.bytes; at += EVENT.bytes) {
        onEnd(events.getUint32(at + EVENT.tag, true), events.getInt32(at + EVENT.result, true));
      }
    },
  };
}
