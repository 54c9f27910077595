import { FsError } from '../../../base/errno.ts';
import { isDirectory } from '../../../base/posix.ts';
import { applyCommit } from '../../../core/namespace/commit.ts';
import {
  CLUSTER_KEY,
  delegationKey,
  inodeKey,
  type RowId,
  rowId,
  TABLE,
} from '../../../core/namespace/keys.ts';
import { rejectedResult } from '../../../core/namespace/outcome.ts';
import { prefetchKeys } from '../../../core/namespace/prefetch.ts';
import { chargedBytes } from '../../../core/namespace/reservations.ts';
import { RowView } from '../../../core/namespace/row-view.ts';
import { DENTRY } from '../../../core/namespace/rows.ts';
import { type ApplyOutcome, type ChangeSet, RowNotLoaded } from '../../../core/namespace/types.ts';
import { Charges, chargedDirectory, guestsOf } from '../../../core/namespace/usage/charge.ts';
import type { Commit, CommitResult } from '../../../gen/ringfs/v1/namespace.ts';
import { type Account, type Amount, amountOf, type Needs, NOTHING, sum } from '../leader/usage/account.ts';
import { type ChangedFiles, changedFiles } from '../leader/usage/overlaps.ts';
import { proposeCommand } from '../replica/propose.ts';
import type { Applied, Replica } from '../replica/replica.ts';
import type { LeaderContext } from '../requests/context.ts';

/** A commit waits so often for the batch before it. Then its client sends it again. */
const BATCH_WAITS_MAX = 250;
const BATCH_WAIT_MS = 2;
/**
 * A commit that has waited this long for credit to come back is refused. Its own client may hold
 * the credit, and send nothing before it knows the outcome. The time is below the timeout of a
 * client, so that its program gets the refusal.
 */
const PATIENCE_MS = 20_000;

/** The commit moves a directory into other quotas. */
class CrossesQuotas extends Error {}

/** The dry run has changed nothing. */
class NoEffect extends Error {
  readonly outcome: ApplyOutcome;
  constructor(outcome: ApplyOutcome) {
    super('the commit has no effect');
    this.outcome = outcome;
  }
}

/**
 * Proposes a commit that no credit covers, if the quotas have room for it. Otherwise it proposes
 * the refusal, so that every copy of the commit gets the same answer. Throws FsError EAGAIN.
 */
export async function proposeWithinQuotas(
  ctx: LeaderContext,
  commit: Commit,
  command: Uint8Array,
): Promise<Applied> {
  const { lead, replica, timers } = ctx;
  const refuse = (refusal: CommitResult): Promise<Applied> => {
    lead.check();
    return proposeCommand(replica, {
      $case: 'commit',
      value: { ...commit, preconditions: [], ops: [], refusal },
    });
  };
  const beganMs = timers.nowMs();
  try {
    return await admit(ctx, commit, command);
  } catch (error) {
    if (error instanceof FsError) {
      const isFinal =
        error.code === 'EDQUOT' ||
        (error.code === 'EAGAIN' && lead.quotas.waitedMs(commit, beganMs) >= PATIENCE_MS);
      if (isFinal) return await refuse(rejectedResult(0, 'EDQUOT', error.reason));
    }
    if (!(error instanceof NoEffect)) throw error;
    const { outcome } = error;
    const { body } = outcome.result;
    // The commit itself might succeed at its place in the log, without room.
    if (body?.$case !== 'outOfOrder' && body?.$case !== 'delegated') return await refuse(outcome.result);
    // These answers are not recorded, so they need no entry of the log.
    return {
      index: replica.appliedIndex(),
      term: lead.term,
      outcome: { ...outcome, result: { index: 0, body } },
    };
  }
}

/** What the commit would do now, after the batch before it. Throws NoEffect. */
async function changesOf({ lead, replica, timers }: LeaderContext, commit: Commit): Promise<ChangeSet> {
  for (let waits = 0; ; waits++) {
    const outcome = await dryRun(replica, commit);
    if (outcome.changes !== undefined) return outcome.changes;
    if (outcome.result.body?.$case !== 'outOfOrder' || waits === BATCH_WAITS_MAX) throw new NoEffect(outcome);
    await timers.sleep(BATCH_WAIT_MS, lead.signal);
  }
}

async function admit(ctx: LeaderContext, commit: Commit, command: Uint8Array): Promise<Applied> {
  const { quotas } = ctx.lead;
  let files: ChangedFiles = new Map();
  const find = async (mayCross: boolean): Promise<Needs> => {
    const changes = await changesOf(ctx, commit);
    const parents = parentsIn(changes);
    files = await changedFiles(changes, (directory) => quotas.table.over(directory, parents));
    return await needsOf(ctx, changes, parents, mayCross);
  };
  const propose = async (needs: Needs): Promise<Applied> => {
    using _ = quotas.overlaps.proposed(files);
    for (const [account, need] of needs) account.take(need);
    try {
      return await ctx.replica.proposeAndRead(command);
    } finally {
      for (const [account, need] of needs) account.settle(need);
    }
  };
  try {
    using unseen = quotas.overlaps.watch();
    const applied = await quotas.whenFits(
      () => find(false),
      (needs) => (unseen.overlaps(files) ? undefined : propose(needs)),
    );
    // In a freeze, the dry run sees all admitted commits.
    return applied ?? (await quotas.freeze(() => quotas.whenFits(() => find(false), propose, true)));
  } catch (error) {
    if (!(error instanceof CrossesQuotas)) throw error;
  }
  return await quotas.freeze(async () => {
    // Clients have spent credit inside the directory, and remember its quotas.
    await quotas.holders.recallAcrossBreaks(quotas.holders.sessions, ctx.lead.signal);
    return await quotas.whenFits(() => find(true), propose, true);
  });
}

/** Of the changed directories. The rows have neither the new ones, nor their new places. */
function parentsIn({ inodes }: ChangeSet): ReadonlyMap<number, number> {
  const parents = new Map<number, number>();
  for (const { attr } of inodes) if (isDirectory(attr)) parents.set(attr.ino, attr.parent);
  return parents;
}

/** By how much the changes make each quota grow. Throws CrossesQuotas, unless `mayCross`. */
async function needsOf(
  { lead }: LeaderContext,
  changes: ChangeSet,
  parents: ReadonlyMap<number, number>,
  mayCross: boolean,
): Promise<Needs> {
  const { table } = lead.quotas;
  const { directories, owners, moves } = Charges.of(changes, () => true);
  const growth = new Map<Account, Amount>();
  const add = (accounts: readonly Account[], { bytes, files }: Amount, sign: 1 | -1 = 1): void => {
    for (const each of accounts) {
      growth.set(each, sum(growth.get(each) ?? NOTHING, { bytes: sign * bytes, files: sign * files }));
    }
  };
  for (const [owner, usage] of owners) add(table.ofOwner(owner), amountOf(usage));
  for (const [directory, usage] of directories) add(await table.over(directory, parents), amountOf(usage));
  for (const { attr, directory } of guestsOf(changes)) {
    const [home, other] = [
      await table.over(chargedDirectory(attr), parents),
      await table.over(directory, parents),
    ];
    add(
      other.filter((account) => !home.includes(account)),
      { bytes: chargedBytes(attr), files: 1 },
    );
  }
  for (const { ino, from, to } of moves) {
    if (to === 0) continue;
    const [before, after] = [await table.over(from), await table.over(to, parents)];
    if (before.length === after.length && before.every((account) => after.includes(account))) continue;
    if (!mayCross) throw new CrossesQuotas();
    for (const usage of (await lead.usage.sums([ino])) ?? []) {
      add(before, amountOf(usage), -1);
      add(after, amountOf(usage));
    }
  }
  const needs = new Map<Account, Amount>();
  for (const [account, { bytes, files }] of growth) {
    if (bytes > 0 || files > 0) needs.set(account, { bytes: Math.max(0, bytes), files: Math.max(0, files) });
  }
  return needs;
}

/** Rows that are thrown away need no reference counts. */
class ScratchRows extends RowView {
  readonly countsReferences = false;
}

/** The outcome that a commit would have now. It changes nothing. */
async function dryRun(replica: Replica, commit: Commit): Promise<ApplyOutcome> {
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
