import { forEachLimited } from '../../base/async.ts';
import { asFsError, FsError } from '../../base/errno.ts';
import type { Compactor } from './compaction/compactor.ts';
import type { VfsContext } from './context.ts';
import { VFS_FLUSHES_MAX } from './limits.ts';
import { interruptible } from './wait.ts';

type Parts = Pick<VfsContext, 'core' | 'writeBack'>;

/**
 * Resolves when nothing that was written or changed before the call is pending any more: it is
 * durable, or counted in `core.losses.counts`. Throws the error that keeps data here, and ETIMEDOUT
 * if nothing was stored for the close timeout. The data then stays, and is tried again.
 */
export async function storeAll(parts: Parts, signal?: AbortSignal): Promise<void> {
  const over = new AbortController();
  const silence = untilNoProgress(parts, over.signal).then(() => {
    throw new FsError('ETIMEDOUT', `nothing was stored for ${parts.core.options.closeTimeoutMs / 1000} s`);
  });
  try {
    await interruptible(Promise.race([store(parts, over.signal), silence]), signal);
  } finally {
    over.abort();
  }
}

async function store({ core, writeBack }: Parts, signal: AbortSignal): Promise<void> {
  let obstacle: FsError | undefined;
  // A file without a name does not outlive its handles.
  const named = core.inodes.dirty().filter((state) => !state.unnamed);
  await forEachLimited(named, VFS_FLUSHES_MAX, async (state) => {
    if (signal.aborted) return;
    try {
      await writeBack.flush(state);
    } catch (thrown) {
      if (state.dirty) obstacle ??= asFsError(thrown);
    } finally {
      core.inodes.collect(state);
    }
  });
  // One file that does not fit must not keep the others from becoming durable.
  await changesStored(core, signal);
  if (obstacle !== undefined) throw obstacle;
}

async function changesStored(core: Parts['core'], signal: AbortSignal): Promise<void> {
  const { changes } = core.losses.counts;
  try {
    await core.meta.durable(signal);
  } catch (thrown) {
    if (core.losses.counts.changes === changes) throw thrown;
    // The error may be that of the loss, which is counted. Other changes may still be pending.
    await core.meta.durable(signal);
  }
}

/** The last flush. If nothing is stored for the close timeout, the rest is logged as lost. */
export async function storeOrDrop(parts: Parts, compactor: Compactor): Promise<void> {
  const { core, writeBack } = parts;
  const noted = core.reads.close();
  const work = async (): Promise<void> => {
    await compactor.close();
    await writeBack.flushAll();
    await writeBack.close();
  };
  const over = new AbortController();
  const silence = untilNoProgress(parts, over.signal);
  await Promise.race([work(), silence.catch(() => undefined)]);
  over.abort();
  for (const state of core.inodes.dirty()) core.logLoss(state, state.dropAll(), state.lastError);
  await noted;
}

/** Resolves once nothing was stored for the close timeout. Rejects when `signal` is aborted. */
async function untilNoProgress({ core }: Parts, signal: AbortSignal): Promise<void> {
  const progress = (): number => core.budget.released + core.blocks.puts;
  for (let before = -1; before !== progress(); ) {
    before = progress();
    await core.timers.sleep(core.options.closeTimeoutMs, signal);
  }
}
