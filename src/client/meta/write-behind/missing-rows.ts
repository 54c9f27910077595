import type { Ino } from '../../../base/ids.ts';
import { chunkOf } from '../../../core/namespace/extents.ts';
import { inodeUsedBy, nodeMadeBy, operationOf } from '../../../core/namespace/operations.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { DelegatedTree } from './local-commit.ts';

/** Rows of one delegated inode. */
interface MissingRows {
  readonly ino: Ino;
  /** The index of a chunk, which may be in the cache. Absent if perhaps several are needed. */
  readonly chunk?: number | undefined;
  readonly xattrs: boolean;
}

/** The delegated file that `op` uses, if its attributes are not cached, as in a new time slice. */
export function missingFile({ cache, delegations }: DelegatedTree, op: Op): Ino | undefined {
  const { files } = delegations.explicit;
  const ino = inodeUsedBy(op) as Ino | undefined;
  return ino !== undefined && files.has(ino) && cache.attr(ino) === undefined ? ino : undefined;
}

/**
 * Predicts the rows that a local commit of `op` will lack. The answer to a commit does not bring
 * them. So without one read, each change would wait for the cluster. A mistake costs only time.
 */
export function missingRows({ cache, ownAttr }: DelegatedTree, op: Op): MissingRows | undefined {
  const lacksXattrs = (ino: number, isRead = false): boolean => isRead && cache.xattrs(ino) === undefined;
  const parent = nodeMadeBy(op)?.parent as Ino | undefined;
  if (parent) return { ino: parent, xattrs: lacksXattrs(parent, ownAttr(parent)?.hasDefaultAcl) };
  const { body } = op;
  const operation = body && operationOf(body);
  if (body === undefined || operation?.subject !== 'inode') return undefined;
  const [where, flag] = [operation.content(body.value), operation.readsXattrsIf(body.value)];
  const attr = ownAttr(operation.changes(body.value)[0]);
  if (attr === undefined) return undefined;
  const last = chunkOf(attr.size);
  const chunk = attr.size > 0 && (where === 'end' || (where === 'offsets' && last === 0)) ? last : undefined;
  return { ino: attr.ino as Ino, chunk, xattrs: lacksXattrs(attr.ino, flag && attr[flag]) };
}
