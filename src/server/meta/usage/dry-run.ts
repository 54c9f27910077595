import { applyCommit } from '../../../core/namespace/commit.ts';
import {
  CLUSTER_KEY,
  delegationKey,
  inodeKey,
  type RowId,
  rowId,
  TABLE,
} from '../../../core/namespace/keys.ts';
import { prefetchKeys } from '../../../core/namespace/prefetch.ts';
import { RowView } from '../../../core/namespace/row-view.ts';
import { DENTRY } from '../../../core/namespace/rows.ts';
import { type ApplyOutcome, RowNotLoaded } from '../../../core/namespace/types.ts';
import type { Commit } from '../../../gen/ringfs/v1/namespace.ts';
import type { Replica } from '../replica/replica.ts';

/** Rows that are thrown away need no reference counts. */
class ScratchRows extends RowView {
  readonly countsReferences = false;
}

/** The outcome that a commit would have now. It changes nothing. */
export async function dryRun(replica: Replica, commit: Commit): Promise<ApplyOutcome> {
  const wanted = new Map<RowId, Uint8Array>();
  const want = (keys: readonly Uint8Array[]): void => {
    for (const key of keys) wanted.set(rowId(key), key);
  };
  want([CLUSTER_KEY, ...prefetchKeys({ body: { $case: 'commit', value: commit } })]);
  for (;;) {
    // All rows anew, because the state machine asserts that they are of one moment.
    const keys = [...wanted.values()];
    const values = await replica.state.getMany(keys);
    const rows = new ScratchRows({ cacheBytesMax: Number.POSITIVE_INFINITY });
    for (const [i, key] of keys.entries()) {
      const value = values[i];
      rows.load(key, value);
      if (key[0] !== TABLE.dentry || value === undefined) continue;
      // Otherwise each removed entry would cost one more round.
      const { ino } = DENTRY.decode(value);
      want([inodeKey(ino), delegationKey(ino)]);
    }
    try {
      return applyCommit(rows, replica.appliedIndex() + 1, commit);
    } catch (error) {
      if (!(error instanceof RowNotLoaded)) throw error;
      want(error.keys);
    }
  }
}
