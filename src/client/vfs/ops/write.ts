import { asFsError, FsError } from '../../../base/errno.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { withoutSuidSgid } from '../../../base/posix.ts';
import type { TryWriteOptions, WriteOptions } from '../../../ports/file-system.ts';
import { atomically } from '../../state/intent-log.ts';
import { recordWrite } from '../../state/steps.ts';
import type { VfsContext } from '../context.ts';
import { locksLostError, staleError } from '../handle-table.ts';
import { isLost, NO_TENURES, type Tenure } from '../locks/tenure.ts';
import { writeExtents } from '../op.ts';
import type { OpenFile } from '../open-file.ts';
import { interruptible } from '../wait.ts';
import { needsCredit, payForWrite, tryPayForWrite } from '../write-credit.ts';

/**
 * write(2): copies the bytes into the file's dirty data. If an earlier flush has failed, throws its
 * error once and copies nothing. So it does with EDQUOT.
 *
 * Pages that the kernel writes back are taken after such a failure, because the kernel would drop
 * them. The error stays for the next call of a program.
 */
export async function write(
  ctx: VfsContext,
  file: OpenFile,
  offset: number,
  data: Uint8Array,
  options: WriteOptions = {},
): Promise<number> {
  const { state } = file;
  if (data.length === 0) return 0;
  if (!Number.isSafeInteger(offset) || offset < 0) throw new FsError('EINVAL', 'invalid offset');
  if (file.saved.locksLost) {
    if (options.fromPageCache === true) return await keepPages(ctx, file, offset, data);
    throw locksLostError();
  }
  const append = isAppend(file, options);
  if (options.fromPageCache !== true) reportError(ctx, file);
  if ((append ? state.size() : offset) + data.length > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  // These bytes must not follow the earlier ones into a conflict copy.
  if (state.saved.isDisplaced) await interruptible(ctx.writeBack.tryFlush(state), ctx.signal);
  if (state.isDenied && options.fromPageCache !== true) await requireRight(ctx, file);
  await ctx.writeBack.reserve(state, data.length, ctx.signal);
  if (needsCredit(ctx.core)) {
    await payForWrite(ctx, state, append ? undefined : offset, data.length).catch((error: unknown) => {
      if (options.fromPageCache !== true) throw error;
      return overdraw(ctx, file, data.length, asFsError(error));
    });
  }
  const tenures = tenuresOf(ctx, file, append, ctx.caller.pid);
  // A recovery or a lost lock takes unflushed data away, and so ends the wait for memory.
  if (state.stale || file.saved.locksLost || state.saved.isDisplaced || tenures.some(isLost)) {
    ctx.core.budget.release(data.length);
    if (file.saved.locksLost && options.fromPageCache === true) {
      return await keepPages(ctx, file, offset, data);
    }
    throw state.stale ? staleError() : locksLostError();
  }
  ctx.core.tenures.writing(state, tenures);
  return copyIn(ctx, file, offset, data, append);
}

/** After a refusal, no write is acknowledged until the leader takes an empty one. */
async function requireRight({ core, signal }: VfsContext, { state }: OpenFile): Promise<void> {
  const nothing = { ino: state.ino, extents: [], clearSuidSgid: false, keepSize: true, keepTimes: true };
  await core.commit([writeExtents(nothing)], { credited: true, signal, mayBeRefused: () => true });
  if (state.isDenied && !state.saved.isDisplaced) state.lastError = undefined;
}

/** Takes pages of a map whose lock is lost into a conflict copy. The next fsync gives EIO. */
async function keepPages(ctx: VfsContext, file: OpenFile, offset: number, data: Uint8Array): Promise<number> {
  const { core, writeBack, signal } = ctx;
  const { state } = file;
  const hasOtherData = (): boolean => state.dirty && !state.saved.isDisplaced;
  if (hasOtherData()) await interruptible(writeBack.tryFlush(state), signal);
  await writeBack.reserve(state, data.length, signal);
  if (state.stale || hasOtherData()) {
    core.budget.release(data.length);
    throw state.stale ? staleError() : locksLostError();
  }
  return atomically(core.intents, () => {
    const written = copyIn(ctx, file, offset, data, false);
    core.displace(state, locksLostError());
    // Earlier pages may have displaced the file, and only frozen data goes into the copy.
    state.freezeAll();
    return written;
  });
}

/** Reserves memory for pages that have got no credit, or throws. No program waits for them. */
async function overdraw(
  { core, writeBack, signal }: VfsContext,
  file: OpenFile,
  length: number,
  error: FsError,
): Promise<void> {
  const { state } = file;
  const { uid, awaitsClose } = file.saved;
  if (error.code === 'EDQUOT') {
    const fate = !awaitsClose && core.overdrafts.tryTake(uid, length) ? 'accepted' : 'lost';
    if (file.overQuota !== fate) {
      core.logger.warn({ ino: state.ino, uid }, `pages of a memory map exceed a quota, and are ${fate}`);
    }
    file.overQuota = fate;
    if (fate === 'accepted') return await writeBack.reserve(state, length, signal);
  }
  state.recordError(error);
  throw error;
}

/** See FileSystem.tryWrite. It leaves every error, and the pages of maps, to `write`. */
export function tryWrite(
  ctx: WriteContext,
  file: OpenFile,
  offset: number,
  data: Uint8Array,
  options: TryWriteOptions,
): boolean {
  const { state } = file;
  if (options.fromPageCache === true || state.isDenied) return false;
  const append = isAppend(file, options);
  const isValid = data.length > 0 && Number.isSafeInteger(offset) && offset >= 0;
  if (!isValid || file.saved.locksLost || state.saved.isDisplaced || file.error !== undefined) return false;
  if ((append ? state.size() : offset) + data.length > FILE_SIZE_BYTES_MAX) return false;
  if (options.unlessSuidSgid) {
    const mode = ctx.core.meta.cached?.attr(state.ino)?.mode;
    if (mode === undefined || withoutSuidSgid(mode) !== mode) return false;
  }
  const tenures = tenuresOf(ctx, file, append, options.pid);
  if (tenures.some(isLost) || !ctx.core.budget.tryReserve(state, data.length)) return false;
  if (needsCredit(ctx.core) && !tryPayForWrite(ctx.core, state, append ? undefined : offset, data.length)) {
    ctx.core.budget.release(data.length);
    return false;
  }
  ctx.core.tenures.writing(state, tenures);
  copyIn(ctx, file, offset, data, append);
  return true;
}

type WriteContext = Pick<VfsContext, 'core' | 'writeBack' | 'call'>;

const isAppend = (file: OpenFile, options: WriteOptions): boolean =>
  (options.append ?? file.append) && options.fromPageCache !== true;

/** An append overwrites nothing. So a program that has lost a lock can still write its log. */
const tenuresOf = ({ core }: WriteContext, file: OpenFile, append: boolean, thread = 0): readonly Tenure[] =>
  append ? NO_TENURES : core.tenures.of(thread, file.state.directory);

/** The caller has reserved room for `data`. */
function copyIn(
  { core, writeBack, call }: WriteContext,
  file: OpenFile,
  offset: number,
  data: Uint8Array,
  append: boolean,
): number {
  const { state } = file;
  const mtime = core.meta.now();
  state.writer = file.saved.uid;
  const clear = state.writer !== 0 && withoutSuidSgid(state.attr.mode) !== state.attr.mode;
  // The kernel has put the bytes into its page cache at `offset`, where it expected the end.
  const isMisplaced = append && state.size() !== offset;
  atomically(core.intents, () => {
    if (append) state.append(data, mtime, clear);
    else core.budget.release(data.length - state.write(offset, data, mtime, clear));
    recordWrite(call, data.length);
  });
  if (isMisplaced) core.kernel.dropPages(state.ino);
  writeBack.wrote(state);
  return data.length;
}

/** Throws the inode's last error, unless this handle has reported it already. */
export function reportError(ctx: VfsContext, file: OpenFile): void {
  const error = file.takeError(ctx);
  if (error !== undefined) throw new FsError(error.code, 'earlier write-back failed', { cause: error });
}
