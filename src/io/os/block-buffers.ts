import { BufferPool, type BufferSource } from '../../base/buffer-pool.ts';
import { ROOMY_SHARES } from '../../core/memory/shares.ts';
import { isEnabled } from '../unstable/switches.ts';
import { ALIGNMENT_BYTES } from './aligned-buffer.ts';
import { loadKoffi, ownFunction } from './own-functions.ts';

/** An idle buffer goes back to the system after one to two times this long. */
const IDLE_MS = 5_000;
const MADV_DONTNEED = 4;

type CFunction = ReturnType<typeof ownFunction>;
let libc: { readonly memset: CFunction; readonly madvise: CFunction } | undefined;
let pointerTo: CFunction;

/** Loads koffi, so a process without large blocks never calls it. */
function functions(): NonNullable<typeof libc> {
  libc ??= {
    memset: ownFunction('memset', 'uintptr_t', () => ['void *', 'int', 'size_t']),
    // It rounds the length up, so with larger pages it would erase memory behind a buffer.
    madvise:
      ownFunction('getpagesize', 'int', () => [])?.() === ALIGNMENT_BYTES
        ? ownFunction('madvise', 'int', () => ['void *', 'size_t', 'int'])
        : undefined,
  };
  return libc;
}

/** The address of the first byte. V8 never moves a large buffer. Undefined without koffi. */
export function addressOf(view: Uint8Array): number | undefined {
  // memset(3) returns its first argument.
  const address = functions().memset?.(view, 0, 0);
  return address === undefined ? undefined : Number(address);
}

/**
 * A view of memory that belongs to another thread, by a result of `addressOf`. That thread must
 * keep the memory for as long as the view is used.
 */
export function viewAt(address: number, length: number): Uint8Array {
  pointerTo ??= ownFunction('memset', 'void *', () => ['uintptr_t', 'int', 'size_t']);
  return new Uint8Array(loadKoffi().view(pointerTo?.(address, 0, 0), length));
}

/** Node.js 20 lacks the method. */
type Movable = ArrayBuffer & { transfer?: (length?: number) => ArrayBuffer };

/** Ordinary buffers that begin at a page, if koffi tells their address. */
export const ALIGNED_MEMORY = {
  allocate(bytes) {
    const { buffer } = Buffer.allocUnsafeSlow(bytes + ALIGNMENT_BYTES);
    const excess = (addressOf(new Uint8Array(buffer)) ?? 0) % ALIGNMENT_BYTES;
    return Buffer.from(buffer, (ALIGNMENT_BYTES - excess) % ALIGNMENT_BYTES, bytes);
  },
  renew({ buffer, byteOffset, length }) {
    const old = buffer as Movable;
    return Buffer.from(old.transfer?.() ?? structuredClone(old, { transfer: [old] }), byteOffset, length);
  },
  free(buffer) {
    // free(3) would keep the pages.
    functions().madvise?.(buffer, buffer.length, MADV_DONTNEED);
    (buffer.buffer as Movable).transfer?.(0);
  },
} satisfies BufferSource;

let willTrim = false;

/** The timer runs only while a buffer is idle. */
function trimLater(): void {
  if (willTrim) return;
  willTrim = true;
  setTimeout(() => {
    willTrim = false;
    BLOCK_BUFFERS.trim();
    if (BLOCK_BUFFERS.stats().idleBytes > 0) trimLater();
  }, IDLE_MS).unref();
}

/** All clients and roles of a process share this pool. */
export const BLOCK_BUFFERS: BufferPool = new BufferPool(
  {
    allocate: (bytes) => (isEnabled('early-free') ? ALIGNED_MEMORY.allocate(bytes) : undefined),
    renew(buffer) {
      trimLater();
      return ALIGNED_MEMORY.renew(buffer);
    },
    free: ALIGNED_MEMORY.free,
  },
  { idleBytesMax: ROOMY_SHARES.poolBytes, checks: process.env['RINGFS_CHECK_BUFFERS'] === '1' },
);
