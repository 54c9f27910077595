import { FsError } from '../../../base/errno.ts';
import { msOfInstant } from '../../../base/instant.ts';
import { momentBefore } from '../../../core/namespace/history/moments.ts';
import { firstInoAt, identityOf } from '../../../core/namespace/identity.ts';
import { listGrants, readCounters } from '../../../core/namespace/read.ts';
import type { Deed } from '../../../core/rules/audit.ts';
import type { ChangeMirror, Freeze, MirrorReply, MirrorRequest } from '../../../gen/ringfs/v1/mirror.ts';
import { flushHolders } from '../leader/coherence/flush-holders.ts';
import { proposeOrFail } from '../replica/propose.ts';
import type { SessionContext } from '../requests/context.ts';
import { checkImports } from './check-imports.ts';

type Change = NonNullable<ChangeMirror['change']>;

/** A client sends a request again if its answer takes much longer. */
const WAIT_MS = 2_000;
const POLL_MS = 50;

/** Only for administrators. Throws FsError, and what Replica.propose throws. */
export async function mirror(ctx: SessionContext, request: MirrorRequest): Promise<MirrorReply> {
  const { replica, lead, timers } = ctx;
  await replica.readBarrier();
  const change = request.change?.change;
  if (change !== undefined) await make(ctx, change);
  const holders = change?.$case === 'freeze' ? await endDelegations(ctx, change.value) : [];
  const silentClients = silentMounts(ctx);
  const [row, cluster] = [await lead.mirror.load(), (await ctx.cluster())!];
  const moment =
    request.momentBefore === 0 ? undefined : await momentBefore(replica.state, request.momentBefore);
  lead.check();
  return {
    row,
    moment: moment?.index ?? 0,
    identity: identityOf(cluster),
    epoch: cluster.epoch?.id ?? '',
    contentKey: cluster.contentKey ?? '',
    nowMs: msOfInstant(timers.wallTime()),
    silentClients,
    holders,
  };
}

async function make(ctx: SessionContext, change: Change): Promise<void> {
  const { replica, lead, timers, session } = ctx;
  if (change.$case === 'follow' || (change.$case === 'begin' && !change.value.promoting)) {
    checkImports(replica);
  }
  // A mount may have made files ahead of the cluster.
  if (change.$case === 'freeze' && change.value.ifEmpty) await flushHolders(ctx, WAIT_MS);
  if (change.$case === 'follow' && !change.value.related) await freeNumbers(ctx);
  if (change.$case === 'begin' && !change.value.takesOver) checkWriter(ctx);
  const now = timers.wallTime();
  const value = {
    change: stamped(change, replica.appliedIndex()),
    session: session.id,
    timeMs: msOfInstant(now),
    nextIno: firstInoAt(now),
  };
  await proposeOrFail(replica, { $case: 'changeMirror', value });
  lead.check();
  const deed = deedOf(change);
  if (deed !== undefined) ctx.noteDone?.(deed);
  if (change.$case === 'follow') dropCaches(ctx);
  if (change.$case === 'finish') {
    lead.past.sweeper.released();
    // History needs a moment between two deltas.
    lead.past.ticker.changed();
    await lead.past.ticker.cut();
  }
}

/** A late note of one mirror must not take back the note of another. */
function stamped(change: Change, index: number): Change {
  if (change.$case !== 'noteStandby' || change.value.moment === 0) return change;
  return { ...change, value: { ...change.value, moment: Math.max(change.value.moment, index) } };
}

/** Clients may have cached deleted inodes without a lease, and a delta can bring these back. */
function dropCaches({ lead, session }: SessionContext): void {
  for (const other of [...lead.sessions.values()]) if (other !== session) other.link?.close();
}

function checkWriter({ lead, session }: SessionContext): void {
  const writer = lead.sessions.get(lead.mirror.row?.writer ?? 0);
  if (writer?.link === undefined || writer === session) return;
  throw new FsError('EBUSY', `another process writes to the standby: ${writer.name}`);
}

/** Only a holder of delegations can have answered changes that the cluster lacks. */
function silentMounts({ lead, timers }: SessionContext): string[] {
  const silent = lead.sessions.silent.list(timers.nowMs());
  return silent.filter(({ hasDelegations }) => hasDelegations).map(({ name }) => name);
}

/**
 * Mounts answer changes until they have given their delegations back. Returns those that have not.
 */
async function endDelegations(ctx: SessionContext, { force }: Freeze): Promise<string[]> {
  const { sessions } = ctx.lead;
  const { delegations } = ctx.lead.coherence;
  await delegations.ready();
  if (force || silentMounts(ctx).length === 0) {
    delegations.recallAll();
    await briefly(ctx, async () => delegations.isEmpty);
  }
  return [...delegations.bySession()].map(([id]) => sessions.get(id)?.name ?? `session ${id}`);
}

async function briefly({ timers, lead }: SessionContext, isDone: () => Promise<boolean>): Promise<void> {
  for (let ms = 0; ms < WAIT_MS && !(await isDone()); ms += POLL_MS) await timers.sleep(POLL_MS, lead.signal);
}

/**
 * The source of a new standby has inodes under any number. So no session may keep numbers that it
 * has reserved, and no orphan may be left.
 */
async function freeNumbers(ctx: SessionContext): Promise<void> {
  const { lead, replica } = ctx;
  if (!lead.mirror.isReadOnly) return;
  await lead.sessions.expel((await listGrants(replica.state)).map(({ session }) => session));
  await briefly(ctx, async () => (await readCounters(replica.state)).inodes === 1);
}

function deedOf({ $case, value }: Change): Deed | undefined {
  if ($case === 'freeze') return { action: 'mirror.freeze' };
  if ($case === 'follow') return { action: 'mirror.follow', target: value.source!.name };
  if ($case === 'forgetStandby') return { action: 'mirror.forget', target: value };
  return $case === 'thaw' || ($case === 'finish' && value.promotes)
    ? { action: 'mirror.promote' }
    : undefined;
}
