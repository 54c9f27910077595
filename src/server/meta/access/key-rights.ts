import { FsError } from '../../../base/errno.ts';
import { outcomeOf, unwrap } from '../../../base/outcome.ts';
import { encode } from '../../../core/encode.ts';
import { answerKey, sessionGrantsKey } from '../../../core/namespace/keys.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { SESSION_GRANTS } from '../../../core/namespace/rows.ts';
import { changesRefusal } from '../../../core/rules/client-rights.ts';
import { only } from '../../../core/rules/permissions/reads.ts';
import { inodesOf } from '../../../core/rules/subtree.ts';
import {
  type Attr,
  type Batch,
  type ChangeFailure,
  type ClientRights,
  Command,
  type Commit,
  type CommitResult,
  type InoRange,
  type Op,
  type Subtree,
} from '../../../gen/ringfs/v1/namespace.ts';
import { isSquashed } from '../leader/permissions.ts';
import { CheckOrder } from '../leader/sessions/check-order.ts';
import type { LeaderContext, SessionContext } from '../requests/context.ts';
import { AccessError } from './access-error.ts';
import { type Judged, judgeChanges, type Verdict } from './judge-changes.ts';
import { rightsOfSession, writtenBy } from './session-rights.ts';

/** Checks requests of clients with keys of their own against their rights. */

export type Changes =
  | { readonly $case: 'commit'; readonly value: Commit }
  | { readonly $case: 'batch'; readonly value: Batch };

/** An observer has no session. */
type AskerContext = LeaderContext & Partial<Pick<SessionContext, 'session'>>;

/** An inode that a client with a path may not use. */
interface Outside {
  readonly ino: number;
  readonly exists: boolean;
}

/**
 * Undefined: the client may use all of `inos`. An inode that does not exist yet is allowed if its
 * number is reserved for this session. Only this session can make it, and only inside.
 *
 * The caller must have waited for a read barrier.
 */
async function firstOutside(
  { replica, session, lead }: AskerContext,
  { ino: root }: Subtree,
  inos: ReadonlySet<number>,
): Promise<Outside | undefined> {
  const { parents } = lead;
  const wanted = [...inos];
  let attrs = await findAttrs(replica.state, wanted);
  let reserved: readonly InoRange[] = [];
  if (attrs.length < wanted.length && session !== undefined) {
    // In this order: a number stays reserved until its inode exists.
    const grants = await replica.state.get(sessionGrantsKey(session.id));
    reserved = grants === undefined ? [] : SESSION_GRANTS.decode(grants).inos;
    attrs = await findAttrs(replica.state, wanted);
  }
  for (const attr of attrs) {
    if (!(await parents.isInside(attr, root))) return { ino: attr.ino, exists: true };
  }
  const found = new Set(attrs.map(({ ino }) => ino));
  const missing = wanted.find(
    (ino) => !found.has(ino) && !reserved.some(({ next, end }) => next <= ino && ino < end),
  );
  return missing === undefined ? undefined : { ino: missing, exists: false };
}

/** The client cannot tell an inode outside its subtree from one that does not exist. */
function staleInode({ rights }: AskerContext, { ino, exists }: Outside): FsError {
  const cause = new Error(`inode ${ino}`);
  if (!exists) return new FsError('ESTALE', 'no such inode', { cause });
  const reason = `client ${rights?.name} has named an inode outside ${rights?.subtree?.path}`;
  return new AccessError('ESTALE', reason, { cause });
}

/** Throws ESTALE if the client has a path, and one of the inodes is outside. */
export async function checkInside(ctx: AskerContext, inos: readonly number[]): Promise<void> {
  const subtree = ctx.rights?.subtree;
  if (subtree === undefined) return;
  await ctx.replica.readBarrier();
  const outside = await firstOutside(ctx, subtree, new Set(inos));
  ctx.lead.check();
  if (outside !== undefined) throw staleInode(ctx, outside);
}

/** The elements of `inos` that exist, and that the client may use. */
export async function insideAmong(ctx: SessionContext, inos: readonly number[]): Promise<number[]> {
  if (ctx.rights?.subtree === undefined || inos.length === 0) return [...inos];
  return (await onlyInside(ctx, await findAttrs(ctx.replica.state, inos))).map(({ ino }) => ino);
}

/** The elements of `attrs` that the client may use: they are in its path, and within its reach. */
export async function onlyInside(ctx: SessionContext, attrs: readonly Attr[]): Promise<readonly Attr[]> {
  const { lead, rights } = ctx;
  const key = isSquashed(rights) ? await lead.permissions.of(rights) : undefined;
  const root = rights?.subtree?.ino;
  const inside = root === undefined ? attrs : await only(attrs, (attr) => lead.parents.isInside(attr, root));
  return key === undefined ? inside : await only(inside, (attr) => key.reaches(attr));
}

/** Why the flags of the key do not allow this change. Undefined: they do. */
async function refusal(
  ctx: SessionContext,
  rights: ClientRights,
  { ops, preconditions }: Judged,
  checksPermissions: boolean,
): Promise<FsError | undefined> {
  const refused = changesRefusal(rights, ops, checksPermissions);
  if (refused !== undefined) return new AccessError(refused.code, refused.reason);
  const { subtree } = rights;
  const outside = subtree && (await firstOutside(ctx, subtree, inodesOf(ops, preconditions)));
  return outside && staleInode(ctx, outside);
}

/** The verdict on each change of a command. */
function verdictsOn(
  ctx: SessionContext,
  rights: ClientRights,
  changes: readonly Judged[],
  after: number,
  onLate: (() => void) | undefined,
): Promise<Verdict[]> {
  const barrier = rights.subtree && outcomeOf(ctx.replica.readBarrier());
  const judge = async (earlierBatches: Promise<void>): Promise<Verdict[]> => {
    if (barrier !== undefined) unwrap(await barrier);
    const key = await rightsOfSession(ctx, onLate);
    const verdicts: Verdict[] = [];
    for (const change of changes) {
      verdicts.push((await refusal(ctx, rights, change, key !== undefined)) ?? change.ops);
    }
    if (key === undefined) return verdicts;
    const left = changes.map((change, i) => (verdicts[i] === change.ops ? change : { ops: [] }));
    const former = writtenBy(ctx.session).formerRights(rights, ctx.timers.nowMs());
    let judged = await judgeChanges(ctx, rights, key, left, { after, earlierBatches });
    // The mount has acknowledged these changes before it could learn that a group was taken away.
    if (onLate !== undefined && former !== undefined && judged.some((each) => each instanceof AccessError)) {
      onLate();
      const formerKey = (await ctx.lead.permissions.of(former, key.tree))!;
      judged = await judgeChanges(ctx, former, formerKey, left, { after, earlierBatches });
    }
    return verdicts.map((verdict, i) => (verdict instanceof FsError ? verdict : judged[i]!));
  };
  if (!isSquashed(rights)) return judge(Promise.resolve());
  ctx.session.checkOrder ??= new CheckOrder();
  return ctx.session.checkOrder.run(judge);
}

/** Whether the answer to a command is stored. Then it has no effect when it arrives again. */
const isAnswered = async (
  { replica }: SessionContext,
  { session, sequence }: Commit | Batch,
): Promise<boolean> => (await replica.state.get(answerKey(session, sequence))) !== undefined;

/** A command for the log, and the changes of a batch that were taken out of it. */
export interface PermittedCommand {
  readonly command: Uint8Array;
  readonly refused: readonly ChangeFailure[];
}

/** In place of a refused change. The state machine refuses it, and stores that in the answer. */
const NO_CHANGE: Op = { body: undefined };

/**
 * Checks changes against the rights of their client. Throws AccessError if a commit is refused. A
 * batch must reach the log, because later commits wait for its number. So only its refused changes
 * are taken out.
 */
export async function permitted(
  ctx: SessionContext,
  changes: Changes,
  command: Uint8Array,
): Promise<PermittedCommand> {
  const asSent: PermittedCommand = { command, refused: [] };
  const { rights } = ctx;
  if (rights === undefined) return asSent;
  const { $case, value } = changes;
  if ($case === 'commit' && value.login !== undefined) {
    throw new AccessError('EACCES', `client ${rights.name} may not name a login`);
  }
  const sent = $case === 'commit' ? [value] : value.changes;
  let isLate = false;
  const onLate = (): void => {
    isLate = true;
  };
  const verdicts = await verdictsOn(
    ctx,
    rights,
    sent,
    value.after ?? 0,
    $case === 'batch' ? onLate : undefined,
  );
  // Without its delegations the mount asks first, and acknowledges no further change there.
  if (isLate && $case === 'batch') {
    ctx.lead.coherence.delegations.recall(value.reliesOn.map(({ ino }) => ino)).catch(() => undefined);
  }
  const isAsSent = verdicts.every((verdict, i) => verdict === sent[i]!.ops);
  if (isAsSent || (await isAnswered(ctx, value))) return asSent;
  if ($case === 'batch') return batchWith(ctx, value, verdicts);
  const ops = verdicts[0]!;
  if (ops instanceof FsError) throw ops;
  // `command` has the fields that the leader sets.
  const commit = { ...(Command.decode(command).body!.value as Commit), ops };
  return { command: encode(Command, { body: { $case, value: commit } }), refused: [] };
}

function batchWith(ctx: SessionContext, batch: Batch, verdicts: readonly Verdict[]): PermittedCommand {
  const refused: ChangeFailure[] = [];
  const changes = batch.changes.map((change, i) => {
    const verdict = verdicts[i]!;
    if (!(verdict instanceof FsError)) return { ...change, ops: verdict };
    if (verdict instanceof AccessError) ctx.noteRefused?.(verdict.reason);
    refused.push({ change: i, errno: verdict.errno, detail: verdict.reason });
    return { ...change, ops: [NO_CHANGE] };
  });
  return { command: encode(Command, { body: { $case: 'batch', value: { ...batch, changes } } }), refused };
}

/** The result of a batch with the reasons why changes were taken out. */
export function withRefusals(result: CommitResult, refused: readonly ChangeFailure[]): CommitResult {
  if (refused.length === 0 || result.body?.$case !== 'batch') return result;
  const { lost, failures } = result.body.value;
  const others = failures.filter(({ change }) => !refused.some((failure) => failure.change === change));
  return { ...result, body: { $case: 'batch', value: { lost, failures: [...others, ...refused] } } };
}
