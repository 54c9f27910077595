import type { VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';
import { VFS_PROMPT_PAUSE_MS, VFS_PROMPT_STREAM_BYTES_MIN, VFS_PROMPT_STREAM_PAUSE_MS } from './limits.ts';

export interface PromptHooks {
  /** Never rejects. */
  readonly flush: () => Promise<void>;
  readonly isClosed: () => boolean;
  /** Called in the same turn as the last look at the file, so that no write is missed. */
  readonly onEnd: () => void;
}

/**
 * Flushes a file for as long as it has unflushed data, one flush at a time. A synchronous mount
 * does this, because the kernel may not tell it of sync(2). A failed flush ends the loop. The
 * background write-back then tries again, with its pauses.
 */
export async function flushPromptly(
  { timers, budget }: Pick<VfsCore, 'timers' | 'budget'>,
  state: InodeState,
  { flush, isClosed, onEnd }: PromptHooks,
): Promise<void> {
  const isDue = (): boolean => state.dirty && !state.unnamed && state.failedAttempts === 0 && !isClosed();
  let isStream: boolean = false;
  let before = state.writtenBytes - (state.open?.buffer.bytes ?? 0);
  while (isDue()) {
    await timers.sleep(isStream ? VFS_PROMPT_STREAM_PAUSE_MS : VFS_PROMPT_PAUSE_MS);
    const grown = state.writtenBytes - before;
    before = state.writtenBytes;
    // A stream keeps its blocks whole until it pauses. A wait for memory is no pause.
    isStream = state.isSequential && (grown >= VFS_PROMPT_STREAM_BYTES_MIN || (isStream && budget.contended));
    if (!isStream && isDue()) await flush();
  }
  onEnd();
}
