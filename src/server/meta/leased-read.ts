import { coveringDirectory, delegableOver } from '../../core/namespace/delegations.ts';
import { findAttrs } from '../../core/namespace/read.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from './context.ts';
import type { LeasedReply } from './leader/reads-in-progress.ts';
import { LEASED_READ_TRIES_MAX } from './limits.ts';
import { outcomeOf, unwrap } from './outcome.ts';

/** The reply to a read, and the attributes of all inodes that it depends on. */
export interface ReadResult<T> {
  readonly reply: T;
  readonly attrs: readonly Attr[];
}

/**
 * A linearizable read of several rows as of one moment, with a lease on the inodes that it depends
 * on.
 *
 * The inodes are registered before they are read, so a later change invalidates the read. The rows
 * are then read again. The same happens if the rows name a new inode, and any inode has changed
 * meanwhile. After LEASED_READ_TRIES_MAX tries, the read is answered without a lease.
 *
 * The rows may show a commit that is not acknowledged yet, because another client has not confirmed
 * its recall. That client could still show the old state after this reader has seen the new one. So
 * the answer waits for the recall, like the answer to the commit.
 *
 * `inos` are the inodes that the request names.
 */
export async function leasedRead<T extends LeasedReply>(
  ctx: SessionContext,
  inos: readonly number[],
  read: () => Promise<ReadResult<T>>,
): Promise<T> {
  const { lead, session } = ctx;
  const { leases } = lead;
  const ticket = leases.begin(session.holder, inos);
  let reply: T | undefined;
  try {
    for (let tries = 1; reply === undefined; tries++) {
      let changes = leases.changes;
      const result = await readUndelegated(ctx, inos, read, () => {
        ticket.invalidated = false;
        leases.lease(ticket);
        changes = leases.changes;
      });
      const found = result.attrs.map(({ ino }) => ino);
      const unseen = leases.extend(ticket, found) && leases.changes !== changes;
      leases.noteDirectories(result.attrs);
      const settled = leases.settled(ticket.inos, session.id);
      if (settled !== undefined) {
        await settled;
        lead.check();
      }
      if (unseen) ticket.invalidate();
      if (!ticket.invalidated || tries === LEASED_READ_TRIES_MAX) reply = result.reply;
    }
    return reply;
  } finally {
    leases.finish(ticket, reply);
  }
}

/**
 * A linearizable read without a lease. Like `leasedRead`, it waits for the recalls of the commits
 * that it may reveal. An error can reveal a commit too.
 */
export async function plainRead<T>(
  ctx: SessionContext,
  inos: readonly number[],
  read: () => Promise<T>,
): Promise<T> {
  const { reply } = await readUndelegated(ctx, inos, async () => ({
    reply: await outcomeOf(read()),
    attrs: [],
  }));
  await ctx.lead.leases.settled(inos, ctx.session.id);
  ctx.lead.check();
  return unwrap(reply);
}

/**
 * Reads rows that have all changes of all sessions. The holder of a delegation can make changes
 * that the cluster does not have yet. So if another session has a delegation for the inodes, it is
 * recalled first. If a delegation ended while the rows were read, they may lack its last changes,
 * and are read again.
 *
 * A leader announces a change before its rows have it. The barrier waits only for the changes that
 * were committed when it began. So later changes count from that moment, at which `onBegin` runs.
 */
async function readUndelegated<T>(
  { lead, session, replica }: SessionContext,
  inos: readonly number[],
  read: () => Promise<ReadResult<T>>,
  onBegin?: () => void,
): Promise<ReadResult<T>> {
  const { delegations } = lead;
  // `recallCreators` also waits until the delegations of former leaders are loaded.
  await recallCreators({ lead, session, replica }, inos);
  if (delegations.mayAffect(session.id, delegations.ends)) {
    await recallCovers({ lead, session, replica }, inos);
  }
  for (;;) {
    onBegin?.();
    const mark = delegations.ends;
    await replica.readBarrier();
    lead.check();
    const named = delegations.mayAffect(session.id, mark)
      ? (await findAttrs(replica.state, inos)).flatMap(delegableOver)
      : [];
    let busy = delegations.heldByOthers(session.id, named);
    if (busy.length === 0) {
      const outcome = await outcomeOf(read());
      lead.check();
      if (!delegations.mayAffect(session.id, mark)) return unwrap(outcome);
      const found = 'value' in outcome ? outcome.value.attrs.flatMap(delegableOver) : [];
      const directories = [...named, ...found];
      busy = delegations.heldByOthers(session.id, directories);
      const known = named.length > 0 || delegations.ends === mark;
      if (busy.length === 0 && known && !delegations.endedSince(mark, directories)) return unwrap(outcome);
    }
    await delegations.recall(busy);
    lead.check();
  }
}

/**
 * The holder of a delegation can create inodes that the cluster does not have yet. If an inode of
 * `inos` may be one of them, this recalls the delegation and waits for its end.
 */
export async function recallCreators(
  { lead, session, replica }: Pick<SessionContext, 'lead' | 'session' | 'replica'>,
  inos: readonly number[],
): Promise<void> {
  const { delegations } = lead;
  await delegations.ready();
  const suspects = inos.filter((ino) => delegations.possibleParents(session.id, ino).length > 0);
  if (suspects.length === 0) return;
  const known = new Set((await findAttrs(replica.state, suspects)).map(({ ino }) => ino));
  const missing = suspects.filter((ino) => !known.has(ino));
  await delegations.recall(missing.flatMap((ino) => delegations.possibleParents(session.id, ino)));
  lead.check();
}

/**
 * A delegation also covers the directories that its holder has made below it. A path to them passes
 * the delegated directory, but a file handle does not. So this recalls the delegations that may
 * cover `inos` in this way. A cover begins only with its directory, so none can come back.
 */
async function recallCovers(
  { lead, session, replica }: Pick<SessionContext, 'lead' | 'session' | 'replica'>,
  inos: readonly number[],
): Promise<void> {
  const { delegations } = lead;
  const covers: number[] = [];
  for (const directory of new Set((await findAttrs(replica.state, inos)).map(coveringDirectory))) {
    const passed = new Set([0]);
    // Each directory on the way up to the delegated one has the same cover.
    let roots = delegations.possibleCovers(session.id, directory);
    for (let at = directory; roots.length > 0 && !passed.has(at); ) {
      passed.add(at);
      const [attr] = await findAttrs(replica.state, [at]);
      // If the holder has removed a directory meanwhile, the way is not known.
      if (attr === undefined || attr.nlink === 0) {
        covers.push(...roots);
        break;
      }
      at = attr.parent;
      if (roots.includes(at)) covers.push(at);
      const above = new Set(delegations.possibleCovers(session.id, at));
      roots = roots.filter((root) => above.has(root));
    }
  }
  await delegations.recall(covers);
  lead.check();
}
