/**
 * A command changes two rows for each block that it frees, and every metadata server stands still
 * meanwhile. So a mount frees much data in steps.
 */
import type { Ino } from '../../../base/ids.ts';
import { chunkOf, chunkStart } from '../../../core/namespace/extents.ts';
import type { VfsContext } from '../context.ts';
import { VFS_STEP_CHUNKS_MAX } from '../limits.ts';

export const STEP_BYTES = chunkStart(VFS_STEP_CHUNKS_MAX);

export interface Step {
  readonly offset: number;
  readonly end: number;
}

/** Ranges of at most STEP_BYTES that cover all committed data from `from` on. Skips long holes. */
export async function* stepsFrom(
  { core, signal }: VfsContext,
  ino: Ino,
  from: number,
): AsyncGenerator<Step, void> {
  for (let at = from; ; ) {
    const first = await core.meta.nextChunk(ino, chunkOf(at), signal);
    if (first === undefined) return;
    const offset = Math.max(at, chunkStart(first));
    at = chunkStart(first + VFS_STEP_CHUNKS_MAX);
    yield { offset, end: at };
  }
}

/** Runs a call that takes steps. After a failure, the kernel would keep pages of the freed part. */
export async function droppingPagesOnFailure<T>(
  { core }: VfsContext,
  ino: Ino,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (thrown) {
    core.kernel.dropPages(ino);
    throw thrown;
  }
}
