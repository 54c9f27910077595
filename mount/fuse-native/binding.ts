import type Fuse from 'fuse-native';
import type { Signal } from 'fuse-native';
import { ERRNO } from '../../src/base/errno.ts';
import { MountError } from '../mount-point.ts';
import type { PathOperations } from './operations.ts';

/** Operations that the package gets wrong. */
type NativeOperations = Pick<PathOperations, 'fgetattrArray' | 'getxattrBytes' | 'listxattrBytes'>;

/** Position of `utimens` in the native table of operations (fuse-native.c, op_utimens). */
const OP_UTIMENS = 12;
/**
 * Positions in the native record of a call (fuse_thread_locals_t) on 64-bit machines: size_t atime,
 * then size_t mtime.
 */
const RECORD_ATIME_AT = 104;
const RECORD_MTIME_AT = 112;
const TWO_32 = 2 ** 32;

/**
 * fuse-native passes the access time to `utimens` twice (FUSE_UINT64_TO_INTS_ARGV(l->atime, 5)).
 * The modification time is in the native record that comes with the call. Returns undefined if the
 * access time is not where it should be next to it, since the layout is then different.
 */
export function modificationTimeOf(
  record: Buffer,
  atimeLow: number,
  atimeHigh: number,
): { low: number; high: number } | undefined {
  if (record.length < RECORD_MTIME_AT + 8) return undefined;
  if (record.readUInt32LE(RECORD_ATIME_AT) !== atimeLow) return undefined;
  if (record.readUInt32LE(RECORD_ATIME_AT + 4) !== atimeHigh) return undefined;
  return { low: record.readUInt32LE(RECORD_MTIME_AT), high: record.readUInt32LE(RECORD_MTIME_AT + 4) };
}

/**
 * Milliseconds since 1970. The native record is unsigned, so a time before 1970 is a huge number;
 * it becomes 0.
 */
export function millisecondsOf(low: number, high: number): number {
  return high >= TWO_32 / 2 ? 0 : low + high * TWO_32;
}

/** The names as listxattr(2) returns them, each followed by a zero. */
export function joinNames(names: readonly Uint8Array[]): Uint8Array {
  const zero = Buffer.alloc(1);
  return Buffer.concat(names.flatMap((name) => [name, zero]));
}

/**
 * Answers like getxattr(2), with the value, its length, or ERANGE. Every answer must return the
 * buffer.
 */
function signalBytes(signal: Signal, value: Uint8Array, buffer: Buffer): void {
  if (buffer.length > 0 && value.length > buffer.length) {
    signal(-ERRNO.ERANGE, buffer.buffer);
    return;
  }
  // A request for the length has an empty, detached buffer.
  if (buffer.length > 0) buffer.set(value);
  signal(value.length, buffer.buffer);
}

/**
 * The package's class, with corrections for `native` and `utimens`. The package calls all other
 * operations. `onMount` is called just before the package mounts and starts its threads.
 */
export function correctedFuse(
  Base: typeof Fuse,
  native: NativeOperations,
  errnoOf: (error: unknown) => number,
  onMount: () => void,
): typeof Fuse {
  return class extends Base {
    constructor(directory: string, operations: object, options: object) {
      super(directory, operations, options);
      // The package has no hook there, but reads this method once, as an argument of that call.
      const malloc = this._malloc;
      Object.defineProperty(this, '_malloc', {
        get() {
          onMount();
          return malloc;
        },
      });
      const original = this._handlers[OP_UTIMENS]!;
      this._handlers[OP_UTIMENS] = (record, opcode, path, atimeLow, atimeHigh) => {
        const mtime = modificationTimeOf(record, atimeLow as number, atimeHigh as number);
        const [low, high] = mtime === undefined ? [atimeLow, atimeHigh] : [mtime.low, mtime.high];
        original(record, opcode, path, atimeLow, atimeHigh, low, high);
      };
    }

    protected override _op_fgetattr(signal: Signal, path: string, fd: number): void {
      native.fgetattrArray(path, fd).then(
        (array) => signal(0, array),
        (error: unknown) => signal(errnoOf(error)),
      );
    }

    protected override _op_getxattr(signal: Signal, path: string, name: string, buffer: Buffer): void {
      native.getxattrBytes(path, name).then(
        (value) => signalBytes(signal, value, buffer),
        (error: unknown) => signal(errnoOf(error), buffer.buffer),
      );
    }

    protected override _op_listxattr(signal: Signal, path: string, buffer: Buffer): void {
      native.listxattrBytes(path).then(
        (names) => signalBytes(signal, joinNames(names), buffer),
        (error: unknown) => signal(errnoOf(error), buffer.buffer),
      );
    }
  };
}

/** Loaded on demand, because the package needs libfuse 2 on the machine. Throws MountError. */
export async function loadFuseNative(): Promise<typeof Fuse> {
  try {
    const { default: Loaded } = await import('fuse-native');
    // umountPath() unmounts. The package then only has to release its native side.
    Loaded.unmount = (_directory, done) => done(null);
    return Loaded;
  } catch (error) {
    // npm leaves the package out if it cannot be loaded while RingFS is installed.
    const isLeftOut = (error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND';
    const advice = `install libfuse 2 (apt install libfuse2 fuse3)${isLeftOut ? ', then RingFS again' : ''}`;
    throw new MountError(
      'failed',
      `the driver fuse-native cannot be loaded; ${advice}, or use the driver devfuse on Linux`,
      { cause: error },
    );
  }
}
