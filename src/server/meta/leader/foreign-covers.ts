import { findAttrs } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import type { DelegationTable } from './delegation-table.ts';

interface CoverSearch {
  readonly delegations: Pick<DelegationTable, 'mayBeCovered' | 'mayCover' | 'possibleCovers'>;
  readonly rows: RowSource;
  /** Its own covers do not count. */
  readonly session: number;
}

/** The delegations of other sessions under which `directory` may have been made. */
export async function coversOver(
  { delegations, rows, session }: CoverSearch,
  directory: number,
): Promise<number[]> {
  const covers: number[] = [];
  const passed = new Set([0]);
  // Each directory on the way up to the delegated one has a cover too.
  for (let at = directory; !passed.has(at) && delegations.mayBeCovered(session, at); ) {
    passed.add(at);
    const [attr] = await findAttrs(rows, [at]);
    // After the read, because the rows may show a move that has added to the possible covers.
    if (attr === undefined || attr.nlink === 0) {
      // The holder has removed a directory meanwhile, so the way is not known.
      return [...covers, ...delegations.possibleCovers(session, directory)];
    }
    const mayCover = (ino: number): boolean => delegations.mayCover(session, attr.parent, ino);
    if (mayCover(directory) && mayCover(at)) covers.push(attr.parent);
    at = attr.parent;
  }
  return covers;
}
