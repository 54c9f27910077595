import { setFlagsFromString } from 'node:v8';

/** V8 counts buffers when it decides how far the heap may grow. Set by the `ringfs` script. */
const COUNTS_BUFFERS = '--external-memory-accounted-in-global-limit';

/**
 * For processes with a cache of blocks. By default the heap may grow to four times its size before
 * V8 collects it, which would be four times the cache.
 */
export function growHeapSlowly(): void {
  if (process.execArgv.includes(COUNTS_BUFFERS)) setFlagsFromString('--heap-growing-percent=50');
}
