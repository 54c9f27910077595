import { isDirectory } from '../../../base/posix.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import type { WantDelegation, WantDelegationReply } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from '../context.ts';
import { Reach } from '../reach.ts';

/** Delegates directories if the policy allows it. */
export async function wantDelegation(
  ctx: SessionContext,
  { ino, changesEntries, inos }: WantDelegation,
): Promise<WantDelegationReply> {
  if (ctx.rights?.readOnly === true || !ctx.lead.delegations.accepts(ctx.session.id)) return {};
  if (inos.length > 0) await wantTree(ctx, inos);
  else await wantOne(ctx, ino, changesEntries);
  return {};
}

/** Recalls nothing. A client that changes the entries next gets the reply after the grant. */
async function wantOne(ctx: SessionContext, ino: number, changesEntries: boolean): Promise<void> {
  const { lead, session } = ctx;
  const { delegations, grants, leases } = lead;
  const [attr] = (await survey(ctx, [ino])).unheld;
  if (attr === undefined || (!changesEntries && leases.isReadByOthers(ino, session.id))) return;
  grants.proposeGrant(session.id, ino);
  if (!changesEntries) return;
  // This command follows the grant in the log, also if that was proposed earlier.
  await delegations.propose(session.id, []);
  await leases.allSettled(session.id);
}

/**
 * The next directories of a tree that the client changes. Its changes would end the leases of other
 * sessions anyway, and the delegations that these do not use. So neither speaks against the grant.
 */
async function wantTree(ctx: SessionContext, wanted: readonly number[]): Promise<void> {
  const { lead, session } = ctx;
  const { delegations, grants, loans } = lead;
  const inos = await inside(ctx, [...new Set(wanted)]);
  const { unheld, held } = await survey(ctx, inos);
  // The recall may take long, so these do not wait for it.
  grants.take(session.id, unheld);
  const isIdle = (ino: number): boolean => !loans.isBusy(session.id, ino) && !grants.isContended(ino);
  const idle = held.filter(({ ino, roots }) => [ino, ...roots].every(isIdle));
  if (idle.length === 0) return;
  // A hand-over is no contention, so it starts no pause.
  await delegations.recall([...new Set(idle.flatMap(({ roots }) => roots))], 0);
  const { unheld: freed } = await survey(ctx, inos);
  // The commit of this client may have joined the recall, and so have started a pause.
  for (const { ino } of idle) grants.endPause(ino);
  grants.take(session.id, freed);
}

/** Leaves out what is outside the path of the client, as the home of a file may be. */
async function inside({ lead, replica, rights }: SessionContext, inos: number[]): Promise<number[]> {
  const root = rights?.subtree?.ino;
  if (root === undefined) return inos;
  const found: number[] = [];
  for (const attr of (await findAttrs(replica.state, inos)).filter(isDirectory)) {
    if (await lead.parents.isInside(attr, root)) found.push(attr.ino);
  }
  return found;
}

interface Survey {
  readonly unheld: Attr[];
  /** With the delegations under which another session may change them. */
  readonly held: { readonly ino: number; readonly roots: readonly number[] }[];
}

/** Sorts the directories among `inos`. Another session may cover one without a row. */
async function survey(ctx: SessionContext, inos: readonly number[]): Promise<Survey> {
  const { lead, replica } = ctx;
  const attrs = (await findAttrs(replica.state, inos)).filter(isDirectory);
  const reach = new Reach(ctx);
  await reach.learn(attrs);
  lead.check();
  const found: Survey = { unheld: [], held: [] };
  for (const attr of attrs) {
    const roots = reach.foreignRootsOf(attr);
    if (roots.length === 0) found.unheld.push(attr);
    else found.held.push({ ino: attr.ino, roots });
  }
  return found;
}
