import { Semaphore } from '../../base/async.ts';

/** See the documentation of libuv. The `ringfs` script sets more. */
const POOL_THREADS_DEFAULT = 4;
/** Parts of the pool. The rest is for the metadata, host names, and single calls on this disk. */
const READS_PART = 3 / 8;
const WRITES_PART = 1 / 4;

/**
 * The threads of the pool that the files of one disk may occupy. A call on a hung disk keeps its
 * thread, so without a limit the whole process would wait for that disk. Reads have a limit of
 * their own, because a frozen file system still serves them.
 */
export class PoolShare {
  readonly reads: Semaphore;
  readonly writes: Semaphore;

  constructor(poolThreads = Number(process.env['UV_THREADPOOL_SIZE']) || POOL_THREADS_DEFAULT) {
    const partOf = (part: number): Semaphore => new Semaphore(Math.max(1, Math.floor(poolThreads * part)));
    this.reads = partOf(READS_PART);
    this.writes = partOf(WRITES_PART);
  }
}
