import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { NEVER } from '../history/horizons.ts';
import { copyKey, diedOfCopyKey, pastBound } from '../history/keys.ts';
import { readRow } from '../history/read.ts';
import { dentryKey, dentryRange } from '../keys.ts';
import { DENTRY } from '../rows.ts';
import type { RowSource } from '../types.ts';

/** The leader keeps the numbers of the inodes of one purge in memory. */
const INODES_MAX = 500_000;

/** An inode, and the log indexes between which it had a path. */
interface Stay {
  readonly ino: number;
  readonly isDirectory: boolean;
  readonly born: number;
  readonly died: number;
  /** The log index since which all names of the path led to it. */
  readonly arrived: number;
}

export interface FormerFiles {
  /** All that had the path or were below it, except directories. In rising order. */
  readonly files: readonly number[];
  /** The log index at which each of them first got there. */
  readonly arrivals: ReadonlyMap<number, number>;
  /** The file that has the path now. */
  readonly present: number | undefined;
}

const always = (ino: number): Stay => ({ ino, isDirectory: true, born: 0, died: NEVER, arrived: 0 });

const namesOf = (path: string): string[] => path.split('/').filter((name) => name !== '');
const startsWith = (names: readonly string[], start: readonly string[]): boolean =>
  start.every((name, at) => names[at] === name);

/**
 * Follows a path through all times. A directory that is on the path now counts with its whole past,
 * and any other one for the time that it was there. Follows no symbolic links. Throws FsError
 * EISDIR if a directory has the path now, ENOENT if nothing is known to have had it, and E2BIG.
 *
 * `withEarlier`: each directory also counts for the time before it got there.
 */
export async function formerFiles(
  source: RowSource,
  path: string,
  snapshots: readonly Snapshot[],
  withEarlier = false,
): Promise<FormerFiles> {
  const names = namesOf(path);
  let present: Stay | undefined = always(ROOT_INO);
  let stays = [present];
  for (const [depth, text] of names.entries()) {
    stays = stays.concat(rootsOf(snapshots, (own) => own.length === depth && startsWith(names, own)));
    ({ present, stays } = await stepTo(
      source,
      { present, stays },
      new TextEncoder().encode(text),
      withEarlier,
    ));
  }
  if (present?.isDirectory === true) {
    throw new FsError('EISDIR', 'it is a directory that exists, and a purge leaves the present alone');
  }
  stays = stays.concat(rootsOf(snapshots, (own) => startsWith(own, names)));
  if (stays.length === 0) throw new FsError('ENOENT', 'neither history nor a snapshot knows this path');
  const { arrivals } = await filesBelow(source, stays, withEarlier);
  return { files: [...arrivals.keys()].sort((a, b) => a - b), arrivals, present: present?.ino };
}

/** The files at or below a path, which may be that of a present directory. */
export interface FilesAt extends Pick<FormerFiles, 'arrivals'> {
  /** Those that are there now. */
  readonly staying: ReadonlySet<number>;
}

/** `formerFiles` from the directory `root` on. Its only FsError is E2BIG. */
export async function filesAt(
  source: RowSource,
  root: number,
  names: readonly Uint8Array[],
): Promise<FilesAt> {
  let step: Step = { present: always(root), stays: [always(root)] };
  for (const name of names) step = await stepTo(source, step, name, false);
  return await filesBelow(source, step.stays, false);
}

/** All that have had a path, and the one that has it now. */
interface Step {
  readonly present: Stay | undefined;
  readonly stays: Stay[];
}

async function stepTo(source: RowSource, from: Step, name: Uint8Array, withEarlier: boolean): Promise<Step> {
  const next: Stay[] = [];
  for (const stay of from.stays) {
    for await (const entry of entriesOf(source, stay, withEarlier, name)) next.push(entry);
  }
  const present =
    from.present?.isDirectory === true ? await presentEntry(source, from.present, name) : undefined;
  return { present, stays: distinct(present === undefined ? next : [present, ...next]) };
}

/** A snapshot keeps no directory above its own. So its path is the only way to it. */
const rootsOf = (snapshots: readonly Snapshot[], fits: (names: string[]) => boolean): Stay[] =>
  snapshots
    .filter(({ path }) => fits(namesOf(path)))
    .map(({ root, moment }) => ({
      ino: root,
      isDirectory: true,
      born: moment,
      died: moment,
      arrived: moment,
    }));

async function presentEntry(source: RowSource, parent: Stay, name: Uint8Array): Promise<Stay | undefined> {
  const entry = await readRow(source, dentryKey(parent.ino, name), DENTRY);
  const arrived = Math.max(parent.arrived, entry?.born ?? 0);
  return entry && { ...always(entry.ino), isDirectory: entry.type === S_IFDIR, arrived };
}

/** Without the stays that lie within an earlier one of the same inode. */
function distinct(stays: readonly Stay[], seen = new Map<number, Stay[]>()): Stay[] {
  return stays.filter((stay) => {
    const known = seen.get(stay.ino) ?? [];
    if (
      known.some(
        ({ born, died, arrived }) => born <= stay.born && stay.died <= died && arrived <= stay.arrived,
      )
    ) {
      return false;
    }
    seen.set(stay.ino, [...known, stay]);
    return true;
  });
}

async function filesBelow(source: RowSource, tops: readonly Stay[], withEarlier: boolean): Promise<FilesAt> {
  const staying = new Set<number>();
  const files = new Map<number, number>();
  const seen = new Map<number, Stay[]>();
  const directories: Stay[] = [];
  const add = (stay: Stay): void => {
    if (stay.isDirectory) directories.push(...distinct([stay], seen));
    else files.set(stay.ino, Math.min(stay.arrived, files.get(stay.ino) ?? NEVER));
    if (!stay.isDirectory && stay.died === NEVER) staying.add(stay.ino);
    if (files.size + seen.size <= INODES_MAX) return;
    throw new FsError('E2BIG', `more than ${INODES_MAX} inodes were below it`);
  };
  for (const top of tops) add(top);
  for (let next = directories.pop(); next !== undefined; next = directories.pop()) {
    for await (const entry of entriesOf(source, next, withEarlier)) add(entry);
  }
  return { arrivals: files, staying };
}

/** The entries that a directory had during its stay. Live rows come first, as in a View. */
async function* entriesOf(
  source: RowSource,
  stay: Stay,
  withEarlier: boolean,
  name?: Uint8Array,
): AsyncIterable<Stay> {
  if (!stay.isDirectory) return;
  const key = name && dentryKey(stay.ino, name);
  const live = key ? { gte: key, lt: Uint8Array.of(...key, 0) } : dentryRange(stay.ino, EMPTY_BYTES);
  const past = key
    ? { gte: copyKey(key, 0), lt: copyKey(key, Number.MAX_SAFE_INTEGER) }
    : { gte: pastBound(live.gte), lt: pastBound(live.lt) };
  for (const range of [live, past]) {
    for await (const [found, value] of source.scan(range)) {
      const { ino, type, born = 0 } = DENTRY.decode(value);
      const died = range === live ? NEVER : diedOfCopyKey(found);
      if (born >= stay.died || died <= stay.born) continue;
      const span = { born: withEarlier ? 0 : Math.max(born, stay.born), died: Math.min(died, stay.died) };
      yield { ino, isDirectory: type === S_IFDIR, ...span, arrived: Math.max(born, stay.arrived) };
    }
  }
}
