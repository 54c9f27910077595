import type { MoveSetting, RemoveRetention, Retention } from '../../../gen/ringfs/v1/namespace.ts';
import { RETENTIONS_KEY } from '../keys.ts';
import { RETENTIONS_MAX } from '../limits.ts';
import { done, refused } from '../outcome.ts';
import { RETENTIONS } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { isNamedDirectory } from './snapshots.ts';
import { changeHistory } from './totals.ts';

/**
 * A retention says for how long the past of a directory is kept. It holds for all below it, down to
 * the next directory with one. It outlives its directory, whose past it keeps.
 */

/** Beyond this number, the replaced directories keep a retention of their own. */
const FORMER_ROOTS_MAX = 256;

/** Adds a retention, or replaces it. */
export function setRetention(rows: Rows, index: number, retention: Retention): ApplyOutcome {
  if (!isNamedDirectory(rows, retention.root)) return refused(index, 'ENOENT', 'the directory was removed');
  const others = allBut(rows, retention.root);
  if (others.length >= RETENTIONS_MAX) {
    return refused(index, 'ENOSPC', `${RETENTIONS_MAX} directories have a retention of their own`);
  }
  const former = retentionOf(rows, retention.root)?.former;
  store(rows, index, [...others, former === undefined ? retention : { ...retention, former }]);
  return done(index);
}

export function removeRetention(rows: Rows, index: number, { root }: RemoveRetention): ApplyOutcome {
  store(rows, index, allBut(rows, root));
  return done(index);
}

/** See `moveSetting`. Undefined: `from` has no retention. */
export function moveRetention(
  rows: Rows,
  index: number,
  { from, to, path }: MoveSetting,
): ApplyOutcome | undefined {
  const old = retentionOf(rows, from);
  if (old === undefined) return undefined;
  if (retentionOf(rows, to) !== undefined) return refused(index, 'EEXIST', 'the path has another retention');
  const heir = { root: to, path, keepSeconds: old.keepSeconds };
  const inos = [...(old.former?.inos ?? []), from];
  if (inos.length > FORMER_ROOTS_MAX) return setRetention(rows, index, heir);
  store(rows, index, [...allBut(rows, from), { ...heir, former: { inos } }]);
  return done(index);
}

/**
 * The kept seconds by directory. A directory's own retention goes before one that it has passed on.
 */
export const keepSecondsByRoot = (retentions: readonly Retention[]): ReadonlyMap<number, number> =>
  new Map([
    ...retentions.flatMap(({ former, keepSeconds }) =>
      (former?.inos ?? []).map((ino) => [ino, keepSeconds] as const),
    ),
    ...retentions.map(({ root, keepSeconds }) => [root, keepSeconds] as const),
  ]);

const retentionOf = (rows: Rows, ino: number): Retention | undefined =>
  rows.read(RETENTIONS_KEY, RETENTIONS)?.retentions.find(({ root }) => root === ino);

const allBut = (rows: Rows, ino: number): Retention[] =>
  (rows.read(RETENTIONS_KEY, RETENTIONS)?.retentions ?? []).filter(({ root }) => root !== ino);

function store(rows: Rows, index: number, retentions: Retention[]): void {
  rows.write(RETENTIONS_KEY, RETENTIONS, { retentions });
  changeHistory(rows, index, { keepSeconds: longestOf(retentions) });
}

export const longestOf = (retentions: readonly Retention[]): number =>
  Math.max(0, ...retentions.map(({ keepSeconds }) => keepSeconds));
