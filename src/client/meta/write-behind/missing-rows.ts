import type { Ino } from '../../../base/ids.ts';
import { chunkOf } from '../../../core/namespace/extents.ts';
import type { XattrFlag } from '../../../core/namespace/operation.ts';
import { nodeMadeBy, operationOf } from '../../../core/namespace/operations.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { DelegatedTree } from './local-commit.ts';

/**
 * Guesses the rows that a local commit will lack. The answer to a commit does not bring them. So
 * without one read, each change would wait for the cluster. A wrong guess costs only time.
 */

/** The chunk whose content an operation changes. Undefined if there is none, or perhaps several. */
export function neededChunk(
  { ownAttr }: DelegatedTree,
  { body }: Op,
): { readonly ino: Ino; readonly index: number } | undefined {
  const operation = body && operationOf(body);
  if (body === undefined || operation?.subject !== 'inode') return undefined;
  const where = operation.content(body.value);
  const [ino] = operation.changes(body.value);
  const size = (where && ownAttr(ino)?.size) ?? 0;
  const index = chunkOf(size);
  return size === 0 || (index > 0 && where !== 'end') ? undefined : { ino: ino as Ino, index };
}

/** The delegated inode whose extended attributes an operation reads, if they are not cached. */
export function missingXattrs({ cache, ownAttr }: DelegatedTree, op: Op): Ino | undefined {
  const read = readsXattrsOf(op);
  if (read === undefined || ownAttr(read.ino)?.[read.flag] !== true) return undefined;
  return cache.xattrs(read.ino) === undefined ? (read.ino as Ino) : undefined;
}

/** The operation reads extended attributes of this inode, if the inode has this flag. */
function readsXattrsOf(op: Op): { readonly ino: number; readonly flag: XattrFlag } | undefined {
  const made = nodeMadeBy(op);
  if (made !== undefined) return { ino: made.parent, flag: 'hasDefaultAcl' };
  const { body } = op;
  const operation = body && operationOf(body);
  if (body === undefined || operation?.subject !== 'inode') return undefined;
  const flag = operation.readsXattrsIf(body.value);
  return flag && { ino: operation.changes(body.value)[0], flag };
}
