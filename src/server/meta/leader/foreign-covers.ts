import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { findAttrs, subdirectories } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import type { DelegationTable } from './delegation-table.ts';

export interface CoverSearch {
  readonly delegations: Pick<DelegationTable, 'heldByOthers' | 'possibleCovers'>;
  readonly rows: RowSource;
  /** Its own covers do not count. */
  readonly session: number;
}

/** The delegations of other sessions under which `directory` may have been made. */
export async function coversOver(
  { delegations, rows, session }: CoverSearch,
  directory: number,
): Promise<number[]> {
  const rootsOf = (ino: number): number[] => delegations.possibleCovers(session, ino);
  const covers: number[] = [];
  const passed = new Set([0]);
  // Each directory on the way up to the delegated one has a cover too.
  for (let at = directory; !passed.has(at) && rootsOf(at).length > 0; ) {
    passed.add(at);
    const [attr] = await findAttrs(rows, [at]);
    // After the read, because the rows may show a move that has added to them.
    const roots = rootsOf(directory);
    // If the holder has removed a directory meanwhile, the way is not known.
    if (attr === undefined || attr.nlink === 0) return [...covers, ...roots];
    if (roots.includes(attr.parent) && rootsOf(at).includes(attr.parent)) covers.push(attr.parent);
    at = attr.parent;
  }
  return covers;
}

/**
 * The first subdirectories of `parent` that no other session can change under a cover. Only these
 * may be delegated without a recall. A cover begins only with its directory, so the answer stays
 * true. Throws ESTALE.
 */
export async function uncoveredSubdirectories(search: CoverSearch, parent: number): Promise<number[]> {
  const { delegations, rows, session } = search;
  const all = await subdirectories(rows, parent, READDIR_ENTRIES_MAX);
  if (all.length === 0) return all;
  const roots = [parent, ...(await coversOver(search, parent))];
  if (delegations.heldByOthers(session, roots).length === 0) return all;
  return all.filter((ino) => delegations.possibleCovers(session, ino).length === 0);
}
