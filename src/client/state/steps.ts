/** The commits of a call that must not take effect again when a successor repeats the call. */

import type { Ino } from '../../base/ids.ts';
import type { CommitOk, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { Call, CommitPurpose } from '../../ports/intents.ts';
import type { MetaService } from '../../ports/meta-service.ts';

/** The operations with which at most one commit of a call ends, or that need no result. */
type OncePerCall =
  | ('makeNode' | 'link' | 'unlink' | 'removeDir' | 'rename')
  | ('writeExtents' | 'appendExtents' | 'copyRange' | 'setXattr' | 'removeXattr')
  | ('setLock' | 'cancelLock');

const WITHOUT_ATTR: ReadonlySet<string | undefined> = new Set(['unlink', 'removeDir', 'rename']);

/**
 * Tells the commits of one call apart. A call that commits an operation several times needs those
 * arguments in the name that differ. A new operation does not compile until it is here.
 */
function stepOf({ body }: Op): string {
  switch (body?.$case) {
    case 'setAttr':
      return `setAttr ${body.value.size ?? ''}`;
    case 'fallocate':
      return `fallocate ${body.value.offset} ${body.value.length}`;
    default:
      return (body?.$case satisfies OncePerCall | undefined) ?? '';
  }
}

export function purposeOf(call: Call | undefined, ops: readonly Op[]): CommitPurpose | undefined {
  const last = ops.at(-1);
  return call && last && { call, step: stepOf(last), omitsAttr: WITHOUT_ATTR.has(last.body?.$case) };
}

/** Of the changed inodes, a reply has only that of the last operation. */
export function recordResult({ call, step = '', omitsAttr }: CommitPurpose, ok: CommitOk | undefined): void {
  const ino = omitsAttr === true ? 0 : ok?.results.at(-1)?.ino;
  call?.record(
    step,
    ok && { results: ok.results, touched: ok.touched.filter(({ attr }) => attr?.ino === ino) },
  );
}

/** The result that `ops` had for an earlier worker. Undefined: they had no effect. Throws EIO. */
export function earlierCommit(
  meta: MetaService,
  call: Call | undefined,
  ops: readonly Op[],
): Promise<CommitOk & { index: number }> | undefined {
  const ok = call?.isInherited === true && ops.length > 0 ? call.resultOf(stepOf(ops.at(-1)!)) : undefined;
  if (ok === undefined) return undefined;
  // After a reintegration, the recorded versions may never come.
  const current = ok.touched.map(async (inode) => ({
    ...inode,
    attr: await meta.getattr(inode.attr!.ino as Ino).catch(() => ({ ...inode.attr!, version: 0 })),
  }));
  return Promise.all(current).then((touched) => ({ results: ok.results, touched, index: meta.seenIndex() }));
}

const WRITE = 'write';

export function recordWrite(call: Call | undefined, length: number): void {
  call?.record(WRITE, { results: [{ ino: 0, offset: 0, length }], touched: [] });
}

/** The number of bytes that an earlier worker has written for the call. */
export const earlierWrite = (call: Call | undefined): number | undefined =>
  call?.resultOf(WRITE)?.results[0]?.length;
