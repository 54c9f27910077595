import { sessionGrantsKey } from '../../../../core/namespace/keys.ts';
import { SESSION_GRANTS } from '../../../../core/namespace/rows.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import { readSession } from '../../replica/session-rows.ts';

/** `host:pid:/mount point`, the name of a mount of any release. */
const MOUNT_NAME = /^[^:]*:\d+:\//;

/** What the rows say of a silent session. A new leader has had no hello from it. */
export interface Holdings {
  readonly name: string;
  /** Only mounts get delegations, so a session that has had one is a mount by any name. */
  readonly isMount: boolean;
  readonly hasLocks: boolean;
  /** The mount may have pending changes. */
  readonly hasDelegations: boolean;
}

/** Undefined: the session has ended. Rejects with the errors of the store. */
export async function readHoldings(state: RowSource, session: number): Promise<Holdings | undefined> {
  const [row, grants] = await Promise.all([
    readSession(state, session),
    state.get(sessionGrantsKey(session)),
  ]);
  if (row === undefined) return undefined;
  return {
    name: row.client,
    isMount: grants !== undefined || MOUNT_NAME.test(row.client),
    hasLocks: row.lockBuckets !== 0,
    hasDelegations: grants !== undefined && SESSION_GRANTS.decode(grants).delegated.length > 0,
  };
}
