import { ROOT_INO } from '../base/ids.ts';
import { needsRejoin, notEmpty, relationOf, sidesOf } from './pairing.ts';
import type { Site } from './site.ts';
import { compare, type Verdict } from './verify.ts';

/**
 * The differences that a full delta would remove. Undefined: the target is empty, and would become
 * a standby. Changes no file and no role. Throws the refusals of a mirror, and FsError.
 */
export async function preview(
  source: Site,
  target: Site,
  signal: AbortSignal | undefined,
  readsBlocks: boolean,
): Promise<Verdict | undefined> {
  const [from, to] = await sidesOf(source, target, signal);
  const relation = relationOf(from, to);
  if (relation === 'standby') return await compare(source, target, { since: 0, readsBlocks }, signal);
  if (relation !== 'new') throw needsRejoin(from, to, relation);
  if ((await target.meta.getattr(ROOT_INO, signal)).size !== 0) throw notEmpty(target);
  return undefined;
}
