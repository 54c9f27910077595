import { isDirectory } from '../../../base/posix.ts';
import { W_OK, X_OK } from '../../../core/access/permission.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { only } from '../../../core/rules/permissions/reads.ts';
import type { WantDelegation, WantDelegationReply } from '../../../gen/ringfs/v1/meta.ts';
import { rightsOfSession } from '../access/session-rights.ts';
import { isSquashed } from '../leader/permissions.ts';
import type { SessionContext } from '../requests/context.ts';

/** Delegates directories if the policy allows it. */
export async function wantDelegation(
  ctx: SessionContext,
  { ino, changesEntries, inos }: WantDelegation,
): Promise<WantDelegationReply> {
  if (!ctx.lead.coherence.admission.accepts(ctx.session.id)) return {};
  const all = inos.length > 0 ? inos : [ino];
  const wanted = isSquashed(ctx.rights) ? await writable(ctx, all) : all;
  if (wanted.length === 0) return {};
  if (inos.length > 0) await wantTree(ctx, wanted);
  else await wantOne(ctx, ino, changesEntries);
  return {};
}

/** A holder can stall other clients, so a key asks only for directories that it may change. */
async function writable(ctx: SessionContext, inos: number[]): Promise<number[]> {
  const key = await rightsOfSession(ctx);
  if (key === undefined) return inos;
  const attrs = await only(await findAttrs(ctx.replica.state, inos), (attr) => key.may(attr, W_OK | X_OK));
  return attrs.map((attr) => attr.ino);
}

/** Recalls nothing. A client that changes the entries next gets the reply after the grant. */
async function wantOne(ctx: SessionContext, ino: number, changesEntries: boolean): Promise<void> {
  const { lead, session } = ctx;
  const { coherence, leases } = lead;
  const { unheld } = await survey(ctx, [ino]);
  if (unheld.length === 0 || (!changesEntries && leases.isReadByOthers(ino, session.id))) return;
  coherence.considerGrant(session.id, { kind: 'request', directories: [ino] });
  if (changesEntries) await coherence.delegations.announced(session.id, [ino]);
}

/**
 * The next directories of a tree that the client changes. Its changes would end the leases of other
 * sessions anyway, and the delegations that these do not use. So neither speaks against the grant.
 */
async function wantTree(ctx: SessionContext, wanted: readonly number[]): Promise<void> {
  const { lead, session } = ctx;
  const { coherence } = lead;
  const { delegations, downgrades, policy } = coherence;
  const inos = await inside(ctx, [...new Set(wanted)]);
  const { unheld, held } = await survey(ctx, inos);
  // The recall may take long, so these do not wait for it.
  coherence.considerGrant(session.id, { kind: 'traversal', directories: unheld });
  const isIdle = (ino: number): boolean => !downgrades.isBusy(session.id, ino) && !policy.isContended(ino);
  const idle = held.filter(({ ino, roots }) => [ino, ...roots].every(isIdle));
  if (idle.length === 0) return;
  // A hand-over is no contention, so it starts no pause.
  await delegations.recall([...new Set(idle.flatMap(({ roots }) => roots))], 0);
  const { unheld: freed } = await survey(ctx, inos);
  for (const { ino } of idle) policy.observe({ kind: 'handedOver', directory: ino });
  coherence.considerGrant(session.id, { kind: 'traversal', directories: freed });
}

/** A client must cause no recall outside its subtree. The primary parent of a file may be there. */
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
  readonly unheld: number[];
  /** With the delegations under which another session may change them. */
  readonly held: { readonly ino: number; readonly roots: readonly number[] }[];
}

/** Sorts the directories among `inos`. Another session may hold one implicitly. */
async function survey({ lead, replica, session }: SessionContext, inos: readonly number[]): Promise<Survey> {
  const attrs = (await findAttrs(replica.state, inos)).filter(isDirectory);
  const reach = lead.coherence.reach(session.id);
  await reach.learn(attrs);
  lead.check();
  const found: Survey = { unheld: [], held: [] };
  for (const attr of attrs) {
    const roots = reach.foreignRootsOf(attr);
    if (roots.length === 0) found.unheld.push(attr.ino);
    else found.held.push({ ino: attr.ino, roots });
  }
  return found;
}
