import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { isBefore } from '../../../base/instant.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import { snapshotOfMoment } from '../../../core/namespace/history/moments.ts';
import { View } from '../../../core/namespace/history/view.ts';
import { shownAuthor } from '../../../core/namespace/journal/read.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { changedDirectories } from '../../../core/namespace/versions/changed.ts';
import { listDeleted } from '../../../core/namespace/versions/deleted.ts';
import { END, type PathSpan, spansOf } from '../../../core/namespace/versions/path-spans.ts';
import type { Reader } from '../../../core/namespace/versions/reader.ts';
import { momentBeforeRemoval } from '../../../core/namespace/versions/removal.ts';
import { listVersions } from '../../../core/namespace/versions/versions.ts';
import { denied } from '../../../core/rules/permissions/key-rights.ts';
import type {
  CountLinks,
  PathEvent,
  ReadVersions,
  ReadVersionsReply,
  Visitor,
} from '../../../gen/ringfs/v1/versions.ts';
import { checkInside, onlyInside } from '../access/key-rights.ts';
import { closedPeriods, mayKnow } from '../access/past-rights.ts';
import { flushHolders } from '../leader/coherence/flush-holders.ts';
import type { SessionContext } from '../requests/context.ts';
import { findUnchanged } from './find-unchanged.ts';
import { scopeOf } from './scope-of.ts';

/** A search lets other work run after this time. */
const TURN_MS = 5;
/** A mount that sleeps must not hold up a question for long. */
const FLUSH_MS_MAX = 2_000;

/** Answers a question about the past of a path. Throws FsError ESTALE if a moment is not kept. */
export async function readVersions(ctx: SessionContext, request: ReadVersions): Promise<ReadVersionsReply> {
  const { replica, lead } = ctx;
  const question = request.question!;
  await replica.readBarrier();
  let hasAllChanges = true;
  if (asksAboutNow(question)) {
    // A mount may have answered the `rm` that the user asks about, and not sent it yet.
    hasAllChanges = (await flushHolders(ctx, FLUSH_MS_MAX)).length === 0;
    if (question.$case !== 'changed') await lead.past.history.cut();
  }
  const visited = await asVisitor(ctx, request.visitor);
  const answer = await answerTo(visited, request.names, question, hasAllChanges);
  const shown = await screenedAnswer(ctx, request, answer);
  await lead.leases.allSettled(0);
  lead.check();
  return { answer: shown };
}

/** Leaves out the times in which the permissions of the client did not let it pass the path. */
async function screenedAnswer(
  ctx: SessionContext,
  { names, visitor }: ReadVersions,
  answer: ReadVersionsReply['answer'],
): Promise<ReadVersionsReply['answer']> {
  const key = await ctx.lead.permissions.of(ctx.rights);
  if (key === undefined || answer === undefined) return answer;
  const { $case, value } = answer;
  // These have only numbers of inodes and of their links.
  if ($case === 'links' || $case === 'changed' || $case === 'unchanged') return answer;
  const root = visitor === undefined || visitor.root === ROOT_INO ? key.tree.root : visitor.root;
  if (!(await mayKnow(ctx, root))) throw denied();
  const closed = await closedPeriods(ctx, key, { root, names }, $case === 'versions' ? 0 : R_OK | X_OK);
  const isOpen = (index: number): boolean => !closed.some(({ born, died }) => born <= index && index <= died);
  // The previous path of a directory may be closed.
  if ($case === 'removal') {
    return { $case, value: isOpen(value.moment) ? { ...value, origin: undefined } : { moment: 0 } };
  }
  // A read of its moment tells the target of a former link, if the client may see it.
  const shown = (event: PathEvent): PathEvent =>
    event.attr === undefined || event.isCurrent || key.users.has(event.attr.uid)
      ? event
      : { ...event, attr: { ...event.attr, symlinkTarget: EMPTY_BYTES } };
  if ($case === 'versions') {
    return {
      $case,
      value: { ...value, events: value.events.filter(({ index }) => isOpen(index)).map(shown) },
    };
  }
  // The page is about the last directory with the path.
  const last = (await spansOf(ctx.replica.state, root, names).next()).value as PathSpan | undefined;
  const isClosed = closed.some(({ born, died }) => last && born <= last.born && last.died <= died);
  const page = isClosed ? { events: [], next: undefined } : value;
  return { $case, value: { ...page, events: page.events.map(shown) } };
}

/** Narrows the rights of the client. Throws FsError ESTALE for a directory outside its own. */
async function asVisitor(ctx: SessionContext, visitor: Visitor | undefined): Promise<SessionContext> {
  if (visitor === undefined) return ctx;
  const { root: ino, added } = visitor;
  await checkInside(ctx, [ino]);
  const own = ctx.rights?.subtree === undefined ? undefined : ctx.rights.added;
  const isOlder = own !== undefined && (added === undefined || isBefore(added, own));
  // No key is named `/`. A client must not learn the machines of another by giving its name.
  const rights = {
    name: (ctx.rights === undefined && visitor.name) || '/',
    keyId: '',
    readOnly: true,
    subtree: { ino, path: '' },
    added: isOlder ? own : added,
  };
  return { ...ctx, rights: ino === ROOT_INO ? ctx.rights : rights };
}

type Question = NonNullable<ReadVersions['question']>;

function asksAboutNow({ $case, value }: Question): boolean {
  if ($case === 'versions') return value.before === undefined;
  if ($case === 'deleted') return value.after.length === 0;
  return $case === 'changed' ? value.to === undefined : $case === 'removal';
}

async function answerTo(
  ctx: SessionContext,
  names: readonly Uint8Array[],
  { $case, value }: Question,
  hasAllChanges: boolean,
): Promise<ReadVersionsReply['answer']> {
  const reader = readerOf(ctx);
  switch ($case) {
    case 'versions':
      return { $case, value: await listVersions(reader, names, value.before) };
    case 'deleted':
      return { $case, value: await listDeleted(reader, names, value.after) };
    case 'removal':
      return { $case, value: (await momentBeforeRemoval(reader, names)) ?? { moment: 0 } };
    case 'links':
      return { $case, value: { counts: await linkCounts(ctx, reader, value) } };
    case 'unchanged':
      return { $case, value: await findUnchanged(ctx, value) };
    case 'changed': {
      await requireReadable(ctx, value.from);
      // The journal does not know the directories in which a silent mount has changes.
      const directories = hasAllChanges
        ? await changedDirectories(reader, value.from, value.to ?? END)
        : undefined;
      await requireReadable(ctx, value.from);
      return { $case, value: { known: directories !== undefined, directories: directories ?? [] } };
    }
  }
}

async function linkCounts(
  ctx: SessionContext,
  { source, scopes, root }: Reader,
  { inos, moment }: CountLinks,
): Promise<number[]> {
  const present = await onlyInside(ctx, await findAttrs(source, inos));
  const counts = new Map(present.map(({ ino, nlink }) => [ino, nlink]));
  if (moment !== undefined) {
    await requireReadable(ctx, moment);
    for (const attr of await findAttrs(new View(source, moment), inos)) {
      const isHigher = attr.nlink > (counts.get(attr.ino) ?? 0);
      if (isHigher && (await scopes.hasInode({ moment, root }, attr, false))) {
        counts.set(attr.ino, attr.nlink);
      }
    }
  }
  return inos.map((ino) => counts.get(ino) ?? 0);
}

async function requireReadable(ctx: SessionContext, moment: number): Promise<void> {
  const snapshot = await ctx.lead.past.catalog.at(moment);
  if (snapshot === undefined || (await scopeOf(ctx, snapshot)) === undefined) {
    throw new FsError('ESTALE', `the moment @${moment} is no longer kept`);
  }
}

function readerOf(ctx: SessionContext): Reader {
  const { replica, lead, rights, timers } = ctx;
  let turnEndMs = timers.nowMs() + TURN_MS;
  const nextTurn = async (): Promise<void> => {
    await timers.sleep(0, lead.signal);
    turnEndMs = timers.nowMs() + TURN_MS;
  };
  return {
    source: replica.state,
    scopes: lead.past.scopes,
    root: rights?.subtree?.ino ?? ROOT_INO,
    mayRead: async (moment) => (await scopeOf(ctx, snapshotOfMoment(moment))) !== undefined,
    shown: (author) => shownAuthor(author, rights),
    pause: () => (timers.nowMs() < turnEndMs ? undefined : nextTurn()),
  };
}
