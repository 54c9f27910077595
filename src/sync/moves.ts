import { getOrInsert } from '../base/get-or-insert.ts';
import { KnownHashes } from './content-hash.ts';
import {
  type ExaminedEntry,
  type LocalTree,
  localUnchanged,
  type RemoteTree,
  remoteUnchanged,
  type SyncedEntry,
  type SyncedTree,
  sameDisk,
  upFrom,
} from './entries.ts';

/** A file that has another name on one side. The other side renames it too. */
export interface Move {
  readonly side: 'local' | 'remote';
  readonly from: string;
  readonly to: string;
}

/**
 * Local files whose content must be hashed before the trees are compared: they may be unchanged in
 * spite of a new stamp, or a file that was renamed. Each comes with the hashes that it may have.
 */
export function filesToHash(local: LocalTree, synced: SyncedTree): [path: string, known: KnownHashes][] {
  const goneBySize = new Map<number, KnownHashes>();
  for (const [path, { type, size, hash }] of synced) {
    if (type === 'file' && size > 0 && !local.has(path)) {
      getOrInsert(goneBySize, size, () => new KnownHashes()).add(hash);
    }
  }
  const files: [string, KnownHashes][] = [];
  for (const [path, entry] of local) {
    if (entry.type !== 'file') continue;
    const row = synced.get(path);
    if (row !== undefined && !mayBeUnchanged(entry, row)) continue;
    const known = row === undefined ? goneBySize.get(entry.size) : new KnownHashes().add(row.hash);
    if (known !== undefined) files.push([path, known]);
  }
  return files;
}

const mayBeUnchanged = (entry: { size: number; stamp: string }, known: SyncedEntry): boolean =>
  known.type === 'file' && known.size === entry.size && known.local.stamp !== entry.stamp;

/**
 * Files that were renamed on one side. In the cluster, a version belongs to one inode. So the same
 * version under a new name is the same file. Local files are recognized by their hash.
 */
export function findMoves(local: LocalTree, remote: RemoteTree, synced: SyncedTree): Move[] {
  const goneRemotely = new Map<string, string>();
  const goneLocally = new Map<string, string>();
  for (const [path, entry] of synced) {
    if (entry.type !== 'file') continue;
    const here = local.get(path);
    const there = remote.get(path);
    if (here?.type === 'file' && there === undefined) goneRemotely.set(entry.remote.version, path);
    // Another version may be a new file under the old name. It must not replace the renamed one.
    const isSame = there !== undefined && remoteUnchanged(there, entry);
    if (here === undefined && isSame && entry.size > 0 && entry.hash !== undefined) {
      goneLocally.set(entry.hash, path);
    }
  }
  const moves: Move[] = [];
  for (const [to, { type, version }] of remote) {
    const from = goneRemotely.get(version);
    if (from === undefined || type !== 'file' || local.has(to) || synced.has(to)) continue;
    goneRemotely.delete(version);
    moves.push({ side: 'local', from, to });
  }
  for (const [to, entry] of local) {
    const from = entry.hash === undefined ? undefined : goneLocally.get(entry.hash);
    if (from === undefined || remote.has(to) || synced.has(to)) continue;
    if (!localUnchanged(entry, synced.get(from))) continue;
    goneLocally.delete(entry.hash ?? '');
    moves.push({ side: 'remote', from, to });
  }
  return moves.filter((move) => isPossible(move, local, remote));
}

/**
 * Rows that a crash may have left behind after a rename. The index then has a row for both names.
 * If a user gives the file its old name back, each side seems to have deleted one of the two, and
 * the file would go on both. Without the row of its local name, the file counts as new.
 */
export function rowsOfTornMoves(local: LocalTree, remote: RemoteTree, synced: SyncedTree): string[] {
  const onlyHere: [string, ExaminedEntry, SyncedEntry][] = [];
  const onlyThere = new Map<string, SyncedEntry[]>();
  for (const [path, row] of synced) {
    if (row.type === 'directory' || (row.type === 'file' && row.size === 0)) continue;
    const [here, there] = [local.get(path), remote.get(path)];
    const isHere = here !== undefined && localUnchanged(here, row);
    if (isHere === (there !== undefined && remoteUnchanged(there, row))) continue;
    if (isHere) onlyHere.push([path, here, row]);
    else getOrInsert(onlyThere, markOf(row, row.local), () => []).push(row);
  }
  // A copy that has stayed in its place has the stamp of its own row, and an inode of its own.
  return onlyHere.flatMap(([path, here, row]) => {
    const mayBeSame = (other: SyncedEntry): boolean =>
      here.stamp !== row.local.stamp ||
      here.stamp === other.local.stamp ||
      row.remote.version === other.remote.version;
    return onlyThere.get(markOf(row, here))?.some(mayBeSame) ? [path] : [];
  });
}

/** What a rename keeps of a local file or link. */
const markOf = ({ type, hash, target }: SyncedEntry, { mtimeMs }: { readonly mtimeMs: number }): string =>
  `${type} ${mtimeMs} ${hash ?? target}`;

/** A move that is not possible becomes a removal and a transfer. */
function isPossible({ side, from, to }: Move, local: LocalTree, remote: RemoteTree): boolean {
  const tree = side === 'local' ? local : remote;
  // A file or a link may still have the name of a directory above the target.
  const nearest = [...upFrom(to)].find((path) => tree.has(path));
  if (nearest !== undefined && tree.get(nearest)?.type !== 'directory') return false;
  return side === 'remote' || sameDisk(local.get(from)?.disk, local.get(nearest ?? '')?.disk);
}
