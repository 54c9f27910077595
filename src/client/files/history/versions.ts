import { unless } from '../../../base/errno.ts';
import { dateOf } from '../../../base/instant.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { momentName } from '../../../core/namespace/history/moments.ts';
import { isStagingName } from '../../../core/namespace/versions/staging-name.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { Fate, type PathEvent } from '../../../gen/ringfs/v1/versions.ts';
import { type FileInfo, type FileType, fileTypeOf, infoOf, textOf } from '../file-info.ts';
import type { HistoryComponents } from './components.ts';
import { attrInPast, type Names, snapshotsOn } from './past.ts';

/** A version of a path, or the end of one. */
export interface FileVersion {
  /** `moved`: the file, or a directory above it, has got another name. */
  readonly event: 'version' | 'deleted' | 'moved';
  readonly type: FileType;
  /**
   * Of a version: the first time that has it, for the option `at`. Otherwise that of the change.
   * Undefined if only snapshots tell of it.
   */
  readonly time: Date | undefined;
  /** Of a deleted or moved file: its last version. Undefined if that was not kept. */
  readonly info: FileInfo | undefined;
  /** A moment or a snapshot that has `info`, for the option `at`. Undefined if none has it yet. */
  readonly at: string | undefined;
  /** The snapshots that have this version, newest first. */
  readonly snapshots: readonly string[];
  /** The path leads to this version now. */
  readonly current: boolean;
  /** Who has made the change, as in FileChange. */
  readonly client: string | undefined;
  readonly key: string | undefined;
  readonly uid: number | undefined;
}

/** A name that a directory has lost. */
export interface DeletedFile extends FileVersion {
  readonly name: string;
  /** As bytes. Every method takes it as it is. */
  readonly path: Uint8Array;
  readonly pathText: string;
}

/** A version with what orders it, and what tells it from others. */
interface Found {
  readonly index: number;
  readonly attr: Attr | undefined;
  readonly version: FileVersion;
}

const EVENTS = { [Fate.UNSPECIFIED]: 'version', [Fate.DELETED]: 'deleted', [Fate.MOVED]: 'moved' } as const;
const NOBODY = { client: undefined, key: undefined, uid: undefined };

const versionOf = ({ fate, type, time, attr, moment, isCurrent, author }: PathEvent): FileVersion => ({
  event: EVENTS[fate as keyof typeof EVENTS],
  type: fileTypeOf(type),
  time: time && dateOf(time),
  info: attr && infoOf(attr),
  at: moment === 0 || attr === undefined ? undefined : momentName(moment),
  snapshots: [],
  current: isCurrent,
  client: author?.client || undefined,
  key: author?.keyName || undefined,
  uid: author?.uid,
});

export async function* deletedIn(
  { versions }: HistoryComponents,
  names: Names,
  signal: AbortSignal | undefined,
): AsyncGenerator<DeletedFile, void> {
  for await (const event of versions.deleted(names, signal)) {
    if (isStagingName(event.name)) continue;
    const path = bytesOfNames([...names, event.name]);
    yield { ...versionOf(event), name: textOf(event.name), path, pathText: textOf(path) };
  }
}

/** Of history and of the snapshots together, newest first. */
export async function* versionsOf(
  c: HistoryComponents,
  names: Names,
  signal: AbortSignal | undefined,
): AsyncGenerator<FileVersion, void> {
  let newer: Found | undefined;
  for await (const found of newestFirst(inHistory(c, names, signal), inSnapshots(c, names, signal))) {
    const { event, current } = found.version;
    if (newer === undefined && event === 'version' && !current) {
      yield { ...found.version, ...NOBODY, event: 'deleted', time: undefined, snapshots: [] };
    }
    if (newer !== undefined && isSameVersion(newer, found)) newer = joined(newer, found);
    else {
      if (newer !== undefined) yield newer.version;
      newer = found;
    }
  }
  if (newer !== undefined) yield newer.version;
}

/** A repack copies an inode without changing its version. */
const isSameVersion = (a: Found, b: Found): boolean =>
  a.version.event === 'version' &&
  b.version.event === 'version' &&
  a.attr?.ino === b.attr?.ino &&
  a.attr?.version === b.attr?.version;

function joined({ version: newer }: Found, older: Found): Found {
  const isOfSnapshot = older.version.snapshots.length > 0;
  const version = {
    ...(isOfSnapshot ? newer : older.version),
    at: newer.at ?? older.version.at,
    snapshots: [...newer.snapshots, ...older.version.snapshots],
    current: newer.current || older.version.current,
  };
  return { ...older, version };
}

async function* inHistory(
  { versions }: HistoryComponents,
  names: Names,
  signal: AbortSignal | undefined,
): AsyncGenerator<Found, void> {
  for await (const event of versions.versions(names, signal)) {
    // A row that was written without history or snapshots has no index.
    const index = event.isCurrent ? Number.POSITIVE_INFINITY : event.index;
    yield { index, attr: event.attr, version: versionOf(event) };
  }
}

async function* inSnapshots(
  c: HistoryComponents,
  names: Names,
  signal: AbortSignal | undefined,
): AsyncGenerator<Found, void> {
  // A symbolic link of that time may lead into a directory that is closed to the user.
  const closed = c.ownRights === undefined ? [] : (['EACCES'] as const);
  for await (const past of snapshotsOn(c, names, signal)) {
    // A schedule has deleted the snapshot meanwhile, the file was purged, or a link has a loop.
    const attr = await attrInPast(past, names, signal).catch(unless('ESTALE', 'ENODATA', 'ELOOP', ...closed));
    if (attr === undefined) continue;
    const info = infoOf(attr);
    const { name: at, moment: index } = past.snapshot;
    const version = {
      ...NOBODY,
      type: info.type,
      time: info.changed,
      info,
      at,
      snapshots: [at],
      current: false,
    };
    yield { index, attr, version: { ...version, event: 'version' } };
  }
}

async function* newestFirst(
  first: AsyncGenerator<Found, void>,
  second: AsyncGenerator<Found, void>,
): AsyncGenerator<Found, void> {
  let [a, b] = [(await first.next()).value, (await second.next()).value];
  while (a || b) {
    if (a && (!b || a.index > b.index)) {
      yield a;
      a = (await first.next()).value;
    } else if (b) {
      yield b;
      b = (await second.next()).value;
    }
  }
}
