import { errnoName, FsError } from '../../../base/errno.ts';
import { F_UNLCK, isRegular } from '../../../base/posix.ts';
import { encode } from '../../../core/encode.ts';
import { editsForAnswer } from '../../../core/namespace/change-set.ts';
import {
  entriesNamedBy,
  hasSubject,
  inodeUsedBy,
  lockRequestedBy,
  nodeMadeBy,
} from '../../../core/namespace/operations.ts';
import { findAttrs, readLocks } from '../../../core/namespace/read.ts';
import { batch as batchRule, commit as commitRule } from '../../../core/rules/commit.ts';
import { check } from '../../../core/rules/rule.ts';
import { inodesOf } from '../../../core/rules/subtree.ts';
import { needsQuota } from '../../../core/space/admission.ts';
import type { CommitRequest } from '../../../gen/ringfs/v1/meta.ts';
import {
  type Attr,
  type ChangeFailure,
  Command,
  type Commit,
  type CommitResult,
  LockOutcome,
  type Op,
} from '../../../gen/ringfs/v1/namespace.ts';
import { type Changes, type PermittedCommand, permitted, withRefusals } from '../access/key-rights.ts';
import { noteCreated } from '../access/session-rights.ts';
import type { Applied } from '../replica/replica.ts';
import type { SessionContext } from '../requests/context.ts';
import { evictLockHolders } from '../requests/evict.ts';
import { proposeWithinQuotas } from '../usage/commit-gate.ts';
import { checkImports } from './check-imports.ts';

/**
 * Puts a commit or a batch into the log, as the client encoded it. Answers once it is applied and
 * no other client uses the state before it. Throws FsError EINVAL, ENOSPC, EOPNOTSUPP, AccessError,
 * and what Replica.propose throws.
 */
export async function commit(ctx: SessionContext, request: CommitRequest): Promise<CommitResult> {
  const decoded = checkCommand(request.command, ctx.session.id);
  const { space, coherence, mirror } = ctx.lead;
  if (mirror.row?.writer === ctx.session.id && importsInodes(decoded)) checkImports(ctx.replica);
  const answer = space.admit(request, decoded.value, () => {
    const admitted = commitAdmitted(ctx, request, decoded);
    if (decoded.$case === 'batch') ctx.session.checkOrder?.noteBatch(admitted);
    return admitted;
  });
  if (decoded.$case === 'batch') {
    coherence.returns.add(ctx.session.id, decoded.value.giveBack, answer);
    for (const { ino } of decoded.value.reliesOn) coherence.downgrades.of(ctx.session.id)?.used(ino);
  }
  return await answer;
}

const importsInodes = ({ $case, value }: Changes): boolean =>
  $case === 'commit' && value.ops.some((op) => nodeMadeBy(op)?.imported !== undefined);

async function commitAdmitted(
  ctx: SessionContext,
  request: CommitRequest,
  decoded: Changes,
): Promise<CommitResult> {
  const { lead, session } = ctx;
  const command = withFileGrants(ctx, request, decoded);
  let first: PermittedCommand;
  try {
    first = await permitted(ctx, decoded, command);
  } catch (error) {
    const isUnknown = error instanceof FsError && error.code === 'ESTALE';
    if (!isUnknown || decoded.$case !== 'commit' || ctx.rights?.subtree !== undefined) throw error;
    // Another session may have made the inode ahead of the cluster.
    const { ops, preconditions } = decoded.value;
    await lead.coherence.reach(session.id).recallImplicit([...inodesOf(ops, preconditions)]);
    lead.check();
    ctx.checkOpen?.();
    first = await permitted(ctx, decoded, command);
  }
  const { policy, admission } = lead.coherence;
  if (request.locksAhead !== undefined) {
    policy.observe({ kind: 'lockedLocally', session: session.id, requests: request.locksAhead });
  }
  const ops = decoded.$case === 'commit' ? decoded.value.ops : [];
  const inode = decoded.$case === 'commit' ? await soleInodeOf(ctx, ops) : undefined;
  const delegable = inode && admission.acceptsFiles(session.id) ? inode : undefined;
  const units = policy.unitsOf(session.id, ops, delegable);
  // After a wait, the client may have resent the commit on another stream, or have ended.
  const checkAgain = async (): Promise<PermittedCommand> => {
    if (decoded.$case === 'commit') ctx.checkOpen?.();
    return await permitted(ctx, decoded, command);
  };
  if (decoded.$case === 'commit' && (await clearWay(ctx, decoded.value, units))) first = await checkAgain();
  const { applied, refused } = await decideUndelegated(ctx, first, {
    checkAgain,
    propose: (bytes) => propose(ctx, request, decoded, bytes),
  });
  noteCreated(ctx, applied.outcome);
  // A batch changes only delegated directories, which no other client has in its cache.
  if (decoded.$case === 'commit') {
    for (const { ino } of ops.flatMap((op) => lockRequestedBy(op) ?? [])) policy.lockRivalMs(session.id, ino);
    if (inode && hasLocked(ops, applied)) {
      lead.coherence.considerGrant(session.id, { kind: 'lock', file: inode });
    }
    await untilAcknowledgeable(ctx, decoded.value, applied);
    policy.observe({ kind: 'answered', session: session.id, units, ops, hasLostRace: hasLostRace(applied) });
  }
  // If leadership has ended, the recalls may be unconfirmed. Then only the new leader may answer.
  lead.check();
  const { result, changes } = applied.outcome;
  if (changes === undefined || decoded.$case === 'batch') return withRefusals(result, refused);
  return { ...result, edits: editsForAnswer(changes.edits) };
}

/** Resolves when the commit should be proposed. True: it may have waited for another session. */
async function clearWay(
  ctx: SessionContext,
  { ops, preconditions }: Commit,
  units: readonly number[],
): Promise<boolean> {
  const { lead, session } = ctx;
  const { delegations, slices, returns } = lead.coherence;
  const reach = lead.coherence.reach(session.id);
  const ends = delegations.ends.count;
  const lock = ops[0] && lockRequestedBy(ops[0]);
  const mayEvict = lock !== undefined && lead.sessions.hasAbsent;
  if (mayEvict) await evictLockHolders(ctx, lock);
  if (delegations.ready() !== undefined || delegations.mayAffect(session.id, ends)) {
    await reach.recallImplicit([...inodesOf(ops, preconditions)]);
    lead.check();
  }
  // A commit after the batch that ends a slice belongs to the next slice.
  await returns.underway(session.id, (inos) => inos.some((ino) => slices.isAwaited(ino)));
  const lockers = await lockersOf(ctx, ops);
  const slice =
    slices.beforeCommit(session.id, units, lockers) ?? reach.recallEntries(ops.flatMap(entriesNamedBy));
  if (slice === undefined) return mayEvict || delegations.ends.count !== ends;
  await slice;
  lead.check();
  return true;
}

/** The inode that all operations change or lock, if a delegation could have saved the commit. */
async function soleInodeOf(ctx: SessionContext, ops: readonly Op[]): Promise<Attr | undefined> {
  const [ino, ...others] = new Set(ops.map(inodeUsedBy));
  if (ino === undefined || others.length > 0 || !ctx.lead.coherence.admission.accepts(ctx.session.id)) {
    return undefined;
  }
  return (await findAttrs(ctx.replica.state, [ino]))[0];
}

/** The sessions that have or await locks in the file that a commit locks, if it has slices. */
async function lockersOf({ lead, replica }: SessionContext, [op]: readonly Op[]): Promise<number[]> {
  const ino = op && lockRequestedBy(op)?.ino;
  if (ino === undefined || lead.coherence.policy.members(ino).length < 2) return [];
  const { held, waiting } = await readLocks(replica.state, ino);
  return [...new Set([...held, ...waiting].map(({ session }) => session))];
}

/** The command for the log. It may also delegate its new files, except in a reintegration. */
function withFileGrants(
  { lead, session }: SessionContext,
  request: CommitRequest,
  { $case, value }: Changes,
): Uint8Array {
  if ($case !== 'commit' || request.answered === true) return request.command;
  const makesFile = value.ops.map(nodeMadeBy).some((made) => made && isRegular(made) && !made.unnamed);
  const { admission, policy } = lead.coherence;
  const delegatesFiles =
    makesFile && admission.acceptsFiles(session.id) && policy.delegatesNewFiles(session.id);
  if (!delegatesFiles) return request.command;
  return encode(Command, { body: { $case, value: { ...value, delegatesFiles } } });
}

/** No quota refuses a batch, a reintegration, or a commit that a quota grant has paid for. */
function propose(
  ctx: SessionContext,
  { answered, credited }: CommitRequest,
  changes: Changes,
  command: Uint8Array,
): Promise<Applied> {
  const isFree = !ctx.lead.quotas.isEnforcing || answered === true || credited === true;
  if (isFree || changes.$case === 'batch' || !needsQuota(changes.value.ops)) {
    return ctx.replica.proposeAndRead(command);
  }
  return proposeWithinQuotas(ctx, changes.value, command);
}

/** Proposes a command until no delegation of another session is in its way. */
async function decideUndelegated(
  { lead, session }: SessionContext,
  first: PermittedCommand,
  steps: { checkAgain(): Promise<PermittedCommand>; propose(command: Uint8Array): Promise<Applied> },
): Promise<{ readonly applied: Applied; readonly refused: readonly ChangeFailure[] }> {
  const { delegations, slices } = lead.coherence;
  for (let next = first; ; ) {
    const { command, refused } = next;
    await delegations.ready();
    lead.check();
    const applied = await steps.propose(command);
    lead.check();
    const { body } = applied.outcome.result;
    if (body?.$case !== 'delegated') return { applied, refused };
    const { inos } = body.value;
    await (slices.take(session.id, inos) ?? delegations.recall(inos));
    lead.check();
    // A recall can take seconds, in which an inode may have left the subtree of the client.
    next = await steps.checkAgain();
  }
}

/** A mount looks a name up before it changes it. So these errors mean that a rival was faster. */
function hasLostRace({ outcome: { result } }: Applied): boolean {
  return (
    result.body?.$case === 'rejected' && ['ENOENT', 'EEXIST'].includes(errnoName(result.body.value.errno))
  );
}

/** Whether a commit has taken a lock, or waits for one. */
function hasLocked([op]: readonly Op[], { outcome: { result } }: Applied): boolean {
  const lock = op && lockRequestedBy(op);
  if (lock === undefined || lock.type === F_UNLCK) return false;
  const outcome = result.body?.$case === 'ok' ? result.body.value.results[0]?.lock : undefined;
  return outcome === LockOutcome.GRANTED || outcome === LockOutcome.WAITING;
}

/** Resolves when the answer to a commit reveals nothing that another client may not see yet. */
async function untilAcknowledgeable(
  { lead, session }: SessionContext,
  { ops, preconditions }: Commit,
  applied: Applied,
): Promise<void> {
  const { result, changes, duplicate } = applied.outcome;
  if (result.body?.$case !== 'ok') {
    // A refusal reveals the state, like the answer to a read. Example: it says EEXIST because of a
    // new name, while a third client still has a cache without that name. So it waits for recalls.
    await lead.leases.allSettled(session.id);
    return;
  }
  // Success also reveals the state of inodes that it does not change. Renaming a hard link onto its
  // sibling reveals that both names exist.
  const revealing = ops.filter(({ body }) => !hasSubject(body, 'locks'));
  const inos = inodesOf(revealing, preconditions);
  for (const { attr } of changes?.inodes ?? []) inos.add(attr.ino);
  // The answer to a duplicate is that of the first copy, whose recalls may not be confirmed yet.
  const settled = duplicate ? lead.leases.allSettled(session.id) : lead.leases.settled(inos, session.id);
  await Promise.all([settled, lead.gracePeriod.wait()]);
}

/**
 * Decodes and checks a command before it enters the log. `core/rules` has the rules. Throws FsError
 * EINVAL.
 */
function checkCommand(bytes: Uint8Array, session: number): Changes {
  const decoded = decodeChanges(bytes);
  if (decoded === undefined) throw new FsError('EINVAL', 'not an encoded commit');
  const { value } = decoded;
  if (value.session !== session) {
    throw new FsError('EINVAL', `a commit of session ${value.session} on the stream of ${session}`);
  }
  if (decoded.$case === 'commit') check(commitRule, decoded.value);
  else check(batchRule, decoded.value);
  return decoded;
}

function decodeChanges(bytes: Uint8Array): Changes | undefined {
  try {
    const { body } = Command.decode(bytes);
    return body?.$case === 'commit' || body?.$case === 'batch' ? body : undefined;
  } catch {
    return undefined; // the bytes are no command; the decoder throws errors of several classes
  }
}
