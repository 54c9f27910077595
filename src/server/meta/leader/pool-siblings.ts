import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import { readdir } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { DelegationTable } from './delegation-table.ts';
import { coversOver } from './foreign-covers.ts';
import { POOL_DIRECTORIES_MAX } from './pools.ts';

/** No session has this number, so the covers of all sessions count. */
const NO_SESSION = 0;

interface Components {
  readonly delegations: DelegationTable;
  readonly rows: RowSource;
  readonly logger: Logger;
}

/**
 * The subdirectories that may join a pool without a crossing: those that only `members` hold, and
 * that no delegation covers without a row. The grant of a covered one would give it two holders.
 * None if the directory has more entries than a pool. Never rejects.
 */
export async function poolableBelow(
  { delegations, rows, logger }: Components,
  parent: number,
  members: readonly number[],
): Promise<number[]> {
  const found: number[] = [];
  try {
    await delegations.ready();
    const { entries, end } = await readdir(rows, parent, EMPTY_BYTES, POOL_DIRECTORIES_MAX, false);
    for (const { ino, type } of end ? entries : []) {
      const holder = delegations.holderOf(ino);
      if (type !== S_IFDIR || (holder !== undefined && !members.includes(holder))) continue;
      if ((await coversOver({ delegations, rows, session: NO_SESSION }, ino)).length === 0) found.push(ino);
    }
  } catch (error) {
    logger.debug({ err: error, ino: parent }, 'a directory could not be read, and is not pooled');
  }
  return found;
}
