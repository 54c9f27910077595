import { entriesNamedBy } from '../../../core/namespace/operations.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { CommitOptions } from '../../../ports/meta-service.ts';
import { earlierCommit, purposeOf } from '../../state/steps.ts';
import type { VfsContext } from '../context.ts';
import type { Committed } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import { isLost, LockLost, NO_TENURES, type Tenure } from '../locks/tenure.ts';
import { interruptible } from '../wait.ts';

/** Commits `ops` for the calling process. `tenures` are the locks on which they rely. */
export function commitCall(
  ctx: VfsContext,
  ops: readonly Op[],
  options: CommitOptions = {},
  tenures = tenuresOfNames(ctx, ops),
): Promise<Committed> {
  const earlier = earlierCommit(ctx.core.meta, ctx.call, ops);
  if (earlier !== undefined) return earlier;
  const barrier = ctx.writeBack.mapped.barrier(ctx.caller.pid);
  if (barrier === undefined) return commitGuarded(ctx, ops, options, tenures);
  return interruptible(barrier, ctx.signal).then(() => commitGuarded(ctx, ops, options, tenures));
}

function commitGuarded(
  ctx: VfsContext,
  ops: readonly Op[],
  options: CommitOptions,
  tenures: readonly Tenure[],
): Promise<Committed> {
  const { core, caller, signal } = ctx;
  const request = {
    signal,
    uid: caller.uid,
    login: caller.login,
    purpose: purposeOf(ctx.call, ops),
    ...options,
  };
  if (tenures.length === 0) return core.commit(ops, request);
  if (tenures.some(isLost)) return Promise.reject(new LockLost());
  return core.commit(ops, { ...request, guard: core.tenures.guard(tenures) });
}

function tenuresOfNames({ core: { tenures }, caller }: VfsContext, ops: readonly Op[]): readonly Tenure[] {
  if (tenures.isEmpty) return NO_TENURES;
  const directories = new Set(ops.flatMap(entriesNamedBy).map(({ parent }) => parent));
  return [...directories].flatMap((directory) => tenures.of(caller.pid, directory));
}

/** Notes the calling process as the author of the file's next commit. Throws LockLost. */
export function noteWriter({ core: { tenures }, caller }: VfsContext, state: InodeState): void {
  const own = tenures.of(caller.pid, state.directory);
  if (own.some(isLost)) throw new LockLost();
  tenures.writing(state, own);
  state.writer = caller.uid;
}
