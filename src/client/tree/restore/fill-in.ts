import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { CHUNK_SIZE_BYTES } from '../../../base/limits.ts';
import { pathBelow } from '../../../base/path-bytes.ts';
import { isDirectory, isRegular, S_IFDIR, S_ISGID } from '../../../base/posix.ts';
import { isStagingName } from '../../../core/namespace/versions/staging-name.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { withTimes } from '../builder.ts';
import { PAGE_ENTRIES, pairedEntries, type TreeEntry } from '../entries.ts';
import { SMALL_FILE_EXTENTS_MAX } from '../op-queue.ts';
import { type SourceEntry, withContent } from '../source-tree.ts';
import { Staging, type StagingName } from '../staging.ts';
import { databaseOf } from './omissions.ts';
import { mayFill, mayRead } from './own-rights.ts';
import { QueuedCopy, type RestoreSums } from './past-copy.ts';
import { NOTHING_COPIED, type OwnCopier, type RestoreComponents, type RestoreOutcome } from './restore.ts';
import { Survey } from './survey.ts';

/** A directory as it was, and the one that has its path now. */
interface Pair {
  readonly old: Attr;
  readonly now: Attr;
  readonly path: Uint8Array;
}

interface Visitor {
  /** Entries that the present directory lacks. `mayPlace`: the caller may write in it. */
  lacks(pair: Pair, entries: readonly TreeEntry[], mayPlace: boolean): Promise<void>;
  /** The present directory will have the same names as the old one. */
  hasNoOthers?(pair: Pair, hasLacked: boolean): Promise<void>;
}

/**
 * Brings back what a directory had and lacks now, at any depth, except for `omissions`. All that
 * exists stays as it is. Each missing file or tree appears at once. After a failure, another call
 * does the rest. Throws GapsError before it changes anything, and FsError.
 */
export async function fillIn(
  components: RestoreComponents,
  old: Attr,
  now: Attr,
  stagingName: StagingName,
): Promise<RestoreOutcome> {
  const { present, path = EMPTY_BYTES } = components;
  const top = { old, now, path };
  if (!(await mayList(components, top))) {
    throw new FsError('EACCES', 'you may not list it, now or at that time');
  }
  const survey = new Survey(components);
  /** The directory for the staging one. A person may be unable to write in the top one. */
  let home = (await mayFill(components, now.ino)) ? now : undefined;
  await compare(components, top, {
    async lacks(pair, entries, mayPlace) {
      await findOmissions(components, pair, entries);
      if (mayPlace) home ??= pair.now;
      for (const entry of entries) await survey.add(entry, pathBelow(pair.path, entry.name), mayPlace);
    },
  });
  survey.refuseGaps();
  const outcome = (sums: RestoreSums): RestoreOutcome => ({ ...sums, skipped: survey.gaps });
  if (components.dryRun === true || home === undefined) return outcome(NOTHING_COPIED);
  const own = components.ownCopier?.(components, survey, stagingName);
  if (own !== undefined) {
    if (survey.entries > 0) await compare(components, top, ownVisitor(own));
    return outcome(own.sums);
  }
  await components.beforePlacing?.({ top: now.ino });
  const staging = new Staging(components, home, stagingName);
  const copier = new QueuedCopy(components, survey, staging.queue);
  await staging.during(() => commitCopies(components, survey, top, staging, copier));
  await present.durable();
  return outcome(copier.sums);
}

async function commitCopies(
  components: RestoreComponents,
  survey: Survey,
  top: Pair,
  staging: Staging,
  copier: QueuedCopy,
): Promise<void> {
  const { past, person, signal } = components;
  const { queue } = staging;
  let topAsBefore = false;
  const visitor: Visitor = {
    async lacks({ now }, entries, mayPlace) {
      for (const entry of mayPlace ? await withContent(past, entries, signal) : []) {
        if (survey.takes(entry)) await place(copier, staging, entry, now);
      }
    },
    async hasNoOthers(pair, hasLacked) {
      if (person !== undefined && person.user.uid !== pair.now.uid) return;
      if (pair === top) topAsBefore = true;
      else if (hasLacked) await queue.add(() => withTimes(pair.now.ino, pair.old));
    },
  };
  if (survey.entries > 0) await compare(components, top, visitor);
  // The staging directory changes the times of the top one.
  const last = [...staging.removal(), ...(topAsBefore ? [withTimes(top.now.ino, top.old)] : [])];
  for (const op of last) await queue.add(() => op);
  await queue.flush();
}

const ownVisitor = (copier: OwnCopier): Visitor => ({
  lacks: ({ now }, entries, mayPlace) => copier.place(mayPlace ? entries : [], { parent: now.ino as Ino }),
  async hasNoOthers({ old, now }, hasLacked) {
    if (hasLacked) copier.setTimes(now.ino, old);
  },
});

const mayList = async (c: RestoreComponents, { old, now }: Pair): Promise<boolean> =>
  (await mayRead(c, { tree: c.present, attr: now })) && (await mayRead(c, { tree: c.past, attr: old }));

async function findOmissions(c: RestoreComponents, pair: Pair, lacking: readonly TreeEntry[]): Promise<void> {
  const { omissions } = c;
  if (omissions === undefined) return;
  await omissions.findMoved(lacking);
  for (const entry of lacking) {
    const database = databaseOf(entry);
    if (database !== undefined && (await hasChanged(c, pair, database))) omissions.addStaleLog(entry.ino);
  }
}

/** Whether a file exists with other content than it had. A restored copy has the old time. */
async function hasChanged(c: RestoreComponents, pair: Pair, name: Uint8Array): Promise<boolean> {
  const now = await c.present.lookup(pair.now.ino as Ino, name, c.signal);
  if (now === undefined || !isRegular(now)) return false;
  const old = await c.past.lookup(pair.old.ino as Ino, name, c.signal).catch(unless('ENODATA'));
  return old?.size !== now.size || old.mtimeSec !== now.mtimeSec || old.mtimeNsec !== now.mtimeNsec;
}

/** Visits the directories that both trees have, each after those below it. */
async function compare(c: RestoreComponents, pair: Pair, visitor: Visitor): Promise<void> {
  const lacking: TreeEntry[] = [];
  const tell = async (): Promise<void> =>
    await visitor.lacks(pair, lacking.splice(0), await mayFill(c, pair.now.ino));
  let hasOthers = false;
  let hasLacked = false;
  const sides = [
    { tree: c.past, ino: pair.old.ino },
    { tree: c.present, ino: pair.now.ino },
  ] as const;
  for await (const [old, now] of pairedEntries(...sides, c.signal)) {
    if (isStagingName((old ?? now)!.name)) continue;
    if (old === undefined) hasOthers = true;
    else if (now === undefined) lacking.push(old);
    else if (old.type === S_IFDIR && now.type === S_IFDIR) {
      const below = { old: old.attr!, now: now.attr!, path: pathBelow(pair.path, old.name) };
      if (await mayList(c, below)) await compare(c, below, visitor);
    }
    hasLacked ||= now === undefined;
    hasOthers ||= now === undefined && c.omissions?.reasonFor(old!.ino) !== undefined;
    if (lacking.length === PAGE_ENTRIES) await tell();
  }
  if (lacking.length > 0) await tell();
  if (!hasOthers) await visitor.hasNoOthers?.(pair, hasLacked);
}

/** A commit has room for few moves between directories. So a small file is made in its place. */
async function place(
  copier: QueuedCopy,
  staging: Staging,
  entry: SourceEntry,
  directory: Attr,
): Promise<void> {
  const handsDown = directory.hasDefaultAcl || (directory.mode & S_ISGID) !== 0;
  if (!handsDown && isSmall(entry.attr!, entry)) {
    await staging.queue.makeRoomForSmallFile();
    await copier.copy(entry, directory);
  } else {
    await copier.copy(entry, await staging.directory());
    await staging.queue.add(() => staging.moveOut(entry.name, directory.ino));
  }
}

function isSmall(attr: Attr, { firstChunk }: SourceEntry): boolean {
  if (isDirectory(attr) || attr.hasXattrs || attr.size > CHUNK_SIZE_BYTES) return false;
  return (
    attr.allocatedBytes === 0 ||
    (firstChunk !== undefined && firstChunk.extents.length <= SMALL_FILE_EXTENTS_MAX)
  );
}
