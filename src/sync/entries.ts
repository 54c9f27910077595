import type { InnerDisk, LocalEntry } from '../ports/local-folder.ts';
import type { BlockPart } from './blocks.ts';

/** An entry of the cluster's directory, as a scan has found it. */
export interface RemoteEntry {
  readonly type: 'file' | 'directory' | 'symlink';
  readonly size: number;
  /** With an access list, these are the bits that give no user more than the list does. */
  readonly mode: number;
  /** The bits of the inode, if it has an access list. */
  readonly listedMode?: number;
  readonly mtimeMs: number;
  /** See `versionOf`. */
  readonly version: string;
  readonly target?: string;
}

/**
 * The state of a path when both sides were last equal. Attributes are kept as each side has them,
 * because a local disk may not be able to store all modes and times.
 */
export interface SyncedEntry {
  readonly type: 'file' | 'directory' | 'symlink';
  readonly size: number;
  /** Of the content of a file, see `ContentHash`. */
  readonly hash?: string;
  readonly target?: string;
  /** Of a large file, see `encodePieces`. */
  readonly pieces?: string;
  /** Of a large file: where `remote.version` has its content. */
  readonly blocks?: readonly BlockPart[];
  readonly local: {
    readonly mode: number;
    readonly mtimeMs: number;
    /** Empty if the content must be hashed to know whether it has changed. */
    readonly stamp: string;
    /** RingFS 0.1.0 neither writes nor reads it. */
    readonly disk?: InnerDisk;
  };
  readonly remote: Pick<RemoteEntry, 'mode' | 'listedMode' | 'mtimeMs' | 'version'>;
}

/** A local entry, with the hash of its content if the comparison needs it. */
export interface ExaminedEntry extends LocalEntry {
  readonly hash?: string;
}

export type LocalTree = ReadonlyMap<string, ExaminedEntry>;
export type RemoteTree = ReadonlyMap<string, RemoteEntry>;
export type SyncedTree = ReadonlyMap<string, SyncedEntry>;

/** Whether the local content is what both sides had. Ignores mode and time. */
export function localUnchanged(local: ExaminedEntry, synced: SyncedEntry | undefined): boolean {
  if (synced === undefined || local.type !== synced.type) return false;
  if (local.type === 'directory') return true;
  if (local.type === 'symlink') return local.target === synced.target;
  if (local.stamp === synced.local.stamp) return true;
  return local.size === synced.size && local.hash !== undefined && local.hash === synced.hash;
}

/** Whether the content in the cluster is what both sides had. Ignores mode and time. */
export function remoteUnchanged(remote: RemoteEntry, synced: SyncedEntry | undefined): boolean {
  if (synced === undefined || remote.type !== synced.type) return false;
  return remote.type === 'directory' || remote.version === synced.remote.version;
}

export const sameDisk = (a: InnerDisk | undefined, b: InnerDisk | undefined): boolean =>
  a?.path === b?.path && a?.id === b?.id;

/** '' at the top of the folder. */
export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

export const childOf = (directory: string, name: string): string =>
  directory === '' ? name : `${directory}/${name}`;

/** The path and the directories above it, from the bottom up. Without the folder itself. */
export function* upFrom(path: string): Generator<string, void> {
  for (let at = path; at !== ''; at = parentOf(at)) yield at;
}

/** Whether the path is one of `roots`, or below one. */
export function isWithin(path: string, roots: ReadonlySet<string>): boolean {
  if (roots.size === 0) return false;
  for (const at of upFrom(path)) if (roots.has(at)) return true;
  return false;
}
