import { equalBytes, toBinary } from '../../base/bytes.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { isBefore, msOfInstant } from '../../base/instant.ts';
import { isRegular } from '../../base/posix.ts';
import type {
  Attr,
  EntryEdit,
  FollowedFile,
  LinkedName,
  SharedLink,
  SharedLinkList,
  Time,
} from '../../gen/ringfs/v1/namespace.ts';
import { LINKS_KEY } from './keys.ts';
import { LINKS } from './rows.ts';
import type { ChangeSet, Rows } from './types.ts';

/**
 * A link to a file follows it through renames and saves. Most saves give the name to a new inode,
 * the successor. Only the order of the changes tells a save from an unrelated file of the same
 * name, so the state machine decides. In doubt, a link loses its file. docs/reference/links.md has
 * the rules for people.
 */

/** The steps of a save take at most this long. Office needs several requests for them. */
export const SAVE_SEC_MAX = 15;
/** A successor that has had another name was made or written within this time. */
export const WRITTEN_SEC_MAX = 300;

/** The names under which editors, sed, patch, cp and a restore keep the former version. */
const BACKUP = /(~|\.bak|\.orig|\.replaced-\d{4}-[\dT.Z-]+)$/i;

/** What the rules read of a commit or of one change of a batch. */
interface Step {
  readonly time: Time;
  /** The user who made it, if its client tells. */
  readonly uid: number | undefined;
  readonly changes: ChangeSet;
}

/** Call it for each change that has taken effect. Throws RowNotLoaded. */
export function followLinks(rows: Rows, step: Step): void {
  const { entries } = step.changes.edits;
  const list = entries.length === 0 ? undefined : rows.read(LINKS_KEY, LINKS);
  if (list === undefined) return;
  const byDirectory = indexOf(list);
  const concerned = new Set<SharedLink>();
  for (const { parent, name } of entries) {
    for (const link of byDirectory.get(parent)?.get(toBinary(name)) ?? []) concerned.add(link);
  }
  if (concerned.size === 0) return;
  const links = list.links.map((link) => (concerned.has(link) ? followed(link, step) : link));
  // Through bytes, because a name is a view that would keep the memory of the whole command.
  rows.put(LINKS_KEY, LINKS.encode({ links }));
}

/** The links that watch a name, by its directory and its bytes. */
type Index = ReadonlyMap<number, ReadonlyMap<string, readonly SharedLink[]>>;

/** A decoded row never changes, so each commit costs only a lookup for each name. */
const INDEXES = new WeakMap<SharedLinkList, Index>();

function indexOf(list: SharedLinkList): Index {
  const known = INDEXES.get(list);
  if (known !== undefined) return known;
  const index = new Map<number, Map<string, SharedLink[]>>();
  for (const link of list.links) {
    for (const place of [link.follows?.at, link.follows?.left?.name]) {
      if (place === undefined) continue;
      const names = getOrInsert(index, place.parent, () => new Map<string, SharedLink[]>());
      getOrInsert(names, toBinary(place.name), () => []).push(link);
    }
  }
  INDEXES.set(list, index);
  return index;
}

/** A link with the record that only links to files have. */
type Following = SharedLink & { readonly follows: FollowedFile };

function followed({ follows, ...link }: SharedLink, step: Step): SharedLink {
  if (follows === undefined) return link;
  return afterOwnName(afterLeftName({ ...link, follows }, step), step);
}

/** The name that the file has left may have got a successor, or have lost it again. */
function afterLeftName(link: Following, step: Step): Following {
  const { follows } = link;
  const { at, left } = follows;
  const edit = left?.name && editOf(step, left.name);
  if (left?.time === undefined || edit === undefined) return link;
  const taker = edit.after && inodeOf(step, edit.after.ino);
  const isInTime = isWithin(SAVE_SEC_MAX, left.time, step.time);
  if (taker === undefined || taker.ino === link.ino || !isInTime || !mayFollow(follows, taker, step)) {
    return { ...link, follows: { ...follows, left: undefined } };
  }
  if (at === undefined) {
    // After a removal, only a file that was ready before is a save. Any other is a new file.
    const wasReady = !isBefore(left.time, birthOf(taker)) && wasNamed(step, taker.ino);
    return wasReady
      ? passed(link, taker.ino, left.name)
      : { ...link, follows: { ...follows, left: undefined } };
  }
  if (BACKUP.test(toBinary(at.name))) return passed(link, taker.ino, left.name);
  // This may be a plain rename and an unrelated file. Only the removal of the old one shows a save.
  return { ...link, follows: { ...follows, left: { ...left, taker: taker.ino } } };
}

/** The file may have been replaced, renamed or removed. */
function afterOwnName(link: Following, step: Step): Following {
  const { at: name, left } = link.follows;
  const edit = name && editOf(step, name);
  if (edit?.before?.ino !== link.ino || edit.after?.ino === link.ino) return link;
  const { uid } = inodeOf(step, link.ino) ?? { uid: 0 };
  const follows = { ...link.follows, ...(uid !== 0 && { owner: uid }) };
  const taker = edit.after && inodeOf(step, edit.after.ino);
  if (taker !== undefined && mayFollow(follows, taker, step)) {
    return passed({ ...link, follows }, taker.ino, name);
  }
  const at = newNameOf(step, link.ino);
  const isSaving = left?.time !== undefined && isWithin(SAVE_SEC_MAX, left.time, step.time);
  if (at === undefined && taker === undefined && isSaving && left.taker !== undefined) {
    return passed({ ...link, follows }, left.taker, left.name);
  }
  return {
    ...link,
    follows: { ...follows, at, left: taker === undefined ? { name, time: step.time } : undefined },
  };
}

const passed = (link: Following, ino: number, at: LinkedName | undefined): Following => ({
  ...link,
  ino,
  follows: { ...link.follows, at, left: undefined },
});

/**
 * A successor is a file that was just written, for the owner of the link's file or for its maker.
 * An editor of root gives the owner back only later. The change time is no evidence, because
 * another user can renew it by a rename.
 */
function mayFollow({ owner, makerUid }: FollowedFile, taker: Attr, step: Step): boolean {
  if (!isRegular(taker) || taker.nlink !== 1 || ![owner, makerUid, 0].includes(taker.uid)) return false;
  if (!wasNamed(step, taker.ino)) return true;
  // Another user could publish a file that he may move but not read.
  if ((taker.mode & 0o044) === 0 && ![undefined, 0, taker.uid].includes(step.uid)) return false;
  const written = [birthOf(taker), { sec: taker.mtimeSec, nsec: taker.mtimeNsec }];
  return written.some((time) => isWithin(WRITTEN_SEC_MAX, time, step.time));
}

const birthOf = ({ btimeSec: sec, btimeNsec: nsec }: Attr): Time => ({ sec, nsec });

/** The clocks of two clients differ a little, so the order of the times does not count. */
const isWithin = (seconds: number, a: Time, b: Time): boolean =>
  Math.abs(msOfInstant(a) - msOfInstant(b)) <= seconds * 1000;

const inodeOf = ({ changes }: Step, ino: number): Attr | undefined =>
  changes.inodes.find(({ attr }) => attr.ino === ino)?.attr;

const wasNamed = ({ changes }: Step, ino: number): boolean =>
  changes.before.some((attr) => attr?.ino === ino && attr.nlink > 0);

/** What a step has done to a name in all. Undefined if it has not changed it. */
function editOf(
  { changes }: Step,
  { parent, name }: LinkedName,
): Pick<EntryEdit, 'before' | 'after'> | undefined {
  const edits = changes.edits.entries.filter((edit) => edit.parent === parent && equalBytes(edit.name, name));
  return edits.length === 0 ? undefined : { before: edits[0]?.before, after: edits.at(-1)?.after };
}

function newNameOf(step: Step, ino: number): LinkedName | undefined {
  const edit = step.changes.edits.entries.find(
    (each) => each.after?.ino === ino && editOf(step, each)?.after?.ino === ino,
  );
  return edit && { parent: edit.parent, name: edit.name };
}
