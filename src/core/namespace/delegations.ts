import { DELEGATIONS_PER_SESSION_MAX, RESERVED_INO_RANGES_MAX } from '../../base/limits.ts';
import { isDirectory, isRegular } from '../../base/posix.ts';
import type { Attr, Delegate, Delegation, RevokeDelegations } from '../../gen/ringfs/v1/namespace.ts';
import type { SessionGrantsRow } from '../../gen/ringfs/v1/rows.ts';
import { addToCounters, reserveInos } from './counters.ts';
import { CLUSTER_KEY, delegationKey, inodeKey, sessionGrantsKey, sessionKey } from './keys.ts';
import { LEVEL, levelOf } from './level.ts';
import { RESERVED_INOS, RESERVED_INOS_MIN } from './limits.ts';
import { mirrorOf, takesWrites } from './mirror/row.ts';
import { done } from './outcome.ts';
import { ATTR, CLUSTER, DELEGATION, SESSION, SESSION_GRANTS } from './rows.ts';
import type { ApplyOutcome, ChangeSet, Granted, Rows } from './types.ts';

/**
 * A delegation gives one session the right to change a directory before the cluster knows of the
 * changes. The client answers them at once and sends them later, in batches. A delegation covers
 * the attributes of the directory, its entries, and its files. A file with names in several
 * directories belongs to one of them, its home.
 *
 * From level 2 on, a regular file can have a delegation of its own. It covers the attributes, the
 * content and the locks, wherever the file has names. It goes before that of the directory.
 *
 * A commit of another session that reads or changes any of this is refused (DelegatedElsewhere).
 * The leader then recalls the delegation and proposes the commit again.
 */

/**
 * A commit needs an inode that a delegation of another session covers. The commit has no effect,
 * and its sequence number stays unused.
 */
export class DelegatedElsewhere extends Error {
  override readonly name = 'DelegatedElsewhere';
  /** The delegated directory or file. */
  readonly ino: number;
  constructor(ino: number) {
    super(`inode ${ino} is delegated to another session`);
    this.ino = ino;
  }
}

/**
 * The directory whose delegation would cover the inode. 0: none can, because the file has no
 * name or no home.
 */
export function coveringDirectory(attr: Pick<Attr, 'ino' | 'mode' | 'parent' | 'names'>): number {
  return isDirectory(attr) ? attr.ino : attr.parent || (attr.names?.home ?? 0);
}

/** The session that holds the delegation of this very inode. */
export function holderOf(rows: Rows, ino: number): number | undefined {
  return rows.read(delegationKey(ino), DELEGATION)?.session;
}

/** Whether the session still has all of these delegations, with the same epochs. */
export function holdsAll(rows: Rows, session: number, delegations: readonly Delegation[]): boolean {
  rows.require(delegations.map(({ ino }) => delegationKey(ino)));
  return delegations.every(({ ino, epoch }) => {
    const row = rows.read(delegationKey(ino), DELEGATION);
    return row?.session === session && row.epoch === epoch;
  });
}

/** Delegates inodes to a session. Reserves inode numbers for it if it has few left. */
export function delegate(rows: Rows, index: number, { session, inos }: Delegate): ApplyOutcome {
  rows.require([sessionKey(session), sessionGrantsKey(session), ...inos.flatMap(grantKeys)]);
  if (rows.read(sessionKey(session), SESSION) === undefined || !takesWrites(mirrorOf(rows))) {
    return done(index);
  }
  const grants = grantsOf(rows, session);
  const room = DELEGATIONS_PER_SESSION_MAX - grants.delegated.length;
  const free = inos.filter((ino) => canDelegate(rows, session, ino)).slice(0, room);
  for (const ino of free) rows.write(delegationKey(ino), DELEGATION, { session, epoch: index });
  const reserved = inosLeft(grants) < RESERVED_INOS_MIN ? reserveInos(rows, index, RESERVED_INOS) : undefined;
  rows.write(sessionGrantsKey(session), SESSION_GRANTS, {
    delegated: [...grants.delegated, ...free],
    inos: reserved === undefined ? grants.inos : [...grants.inos, reserved].slice(-RESERVED_INO_RANGES_MAX),
  });
  const all = free.map((ino) => ({ ino, epoch: index }));
  const isFile = ({ ino }: Delegation): boolean => isRegular(rows.read(inodeKey(ino), ATTR)!);
  const delegations = all.filter((each) => !isFile(each));
  return { ...done(index), granted: { session, delegations, files: all.filter(isFile), inos: reserved } };
}

/** Delegates the named regular files that a commit has made. Undefined: none is delegated. */
export function delegateNewFiles(
  rows: Rows,
  index: number,
  session: number,
  { inodes }: ChangeSet,
): Granted | undefined {
  if (!delegatesFiles(rows) || !takesWrites(mirrorOf(rows))) return undefined;
  const grants = grantsOf(rows, session);
  const inos = inodes
    .filter(({ attr, previousVersion }) => previousVersion === 0 && isRegular(attr) && attr.nlink > 0)
    .slice(0, DELEGATIONS_PER_SESSION_MAX - grants.delegated.length)
    .map(({ attr }) => attr.ino);
  if (inos.length === 0) return undefined;
  for (const ino of inos) rows.write(delegationKey(ino), DELEGATION, { session, epoch: index });
  rows.write(sessionGrantsKey(session), SESSION_GRANTS, {
    ...grants,
    delegated: [...grants.delegated, ...inos],
  });
  return { session, delegations: [], files: inos.map((ino) => ({ ino, epoch: index })), inos: undefined };
}

const delegatesFiles = (rows: Rows): boolean => levelOf(rows.read(CLUSTER_KEY, CLUSTER)) >= LEVEL.epochs;

export const grantKeys = (ino: number): Uint8Array[] => [inodeKey(ino), delegationKey(ino)];

function canDelegate(rows: Rows, session: number, ino: number): boolean {
  const attr = rows.read(inodeKey(ino), ATTR);
  if (attr === undefined || attr.nlink === 0 || holderOf(rows, ino) !== undefined) return false;
  if (isDirectory(attr)) return true;
  // The holder of the directory may have changed the file already.
  return (
    isRegular(attr) &&
    delegatesFiles(rows) &&
    (holderOf(rows, coveringDirectory(attr)) ?? session) === session
  );
}

/** Ends all delegations of a session. Batches that rely on them are refused from now on. */
export function revokeDelegations(rows: Rows, index: number, { session }: RevokeDelegations): ApplyOutcome {
  return { ...done(index), givenBack: giveBack(rows, session, 'all') };
}

/**
 * Ends the delegations of the session for `inos`, or all of them. Returns the inodes whose
 * delegation ended.
 */
export function giveBack(rows: Rows, session: number, inos: readonly number[] | 'all'): readonly number[] {
  if (inos.length === 0) return inos as [];
  const grants = grantsOf(rows, session);
  const wanted = new Set(inos === 'all' ? grants.delegated : inos);
  const ended = grants.delegated.filter((ino) => wanted.has(ino));
  if (ended.length === 0) return ended;
  for (const ino of ended) rows.del(delegationKey(ino));
  const delegated = grants.delegated.filter((ino) => !wanted.has(ino));
  rows.write(sessionGrantsKey(session), SESSION_GRANTS, { ...grants, delegated });
  return ended;
}

/**
 * Deletes the delegations and reserved numbers of an expired session. Returns its delegated
 * inodes.
 */
export function dropGrants(rows: Rows, session: number): readonly number[] {
  const row = rows.read(sessionGrantsKey(session), SESSION_GRANTS);
  if (row === undefined) return [];
  for (const ino of row.delegated) rows.del(delegationKey(ino));
  rows.del(sessionGrantsKey(session));
  return row.delegated;
}

/**
 * Uses the reserved inode number `ino`. All lower reserved numbers are given up, so no number is
 * used twice. Returns false if the session has not reserved `ino`.
 */
export function useReservedIno(rows: Rows, index: number, session: number, ino: number): boolean {
  const grants = grantsOf(rows, session);
  const at = grants.inos.findIndex(({ next, end }) => next <= ino && ino < end);
  const range = grants.inos[at];
  if (range === undefined) return false;
  const inos = [{ next: ino + 1, end: range.end }, ...grants.inos.slice(at + 1)];
  rows.write(sessionGrantsKey(session), SESSION_GRANTS, { ...grants, inos });
  addToCounters(rows, index, { inodes: 1 });
  return true;
}

function grantsOf(rows: Rows, session: number): SessionGrantsRow {
  return rows.read(sessionGrantsKey(session), SESSION_GRANTS) ?? { delegated: [], inos: [] };
}

function inosLeft({ inos }: SessionGrantsRow): number {
  return inos.reduce((sum, { next, end }) => sum + end - next, 0);
}
