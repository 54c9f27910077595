import { createHash } from 'node:crypto';
import { getOrInsert } from '../base/get-or-insert.ts';
import type { Listing } from '../ports/local-folder.ts';
import { parentOf, type RemoteEntry, type SyncedTree } from './entries.ts';

/** A walk of the cluster's directory. The journal continues it. */
export interface Walk {
  /** Of the directory. */
  readonly ino: number;
  /** See `Files.reader`. Another user may see other entries, and other changes. */
  readonly reader: string;
  /** The time at which the walk began. */
  readonly sec: number;
}

/** What one process leaves to the next, so that it need not list the cluster's directory. */
export interface Bookmark extends Walk {
  /** The listings have all changes before this position of the journal. */
  readonly cursor: string;
  /** The digest of each listing. The index has the entries. */
  readonly listings: readonly (readonly [directory: string, digest: string])[];
}

export interface BookmarkStore {
  /** Undefined also if the bookmark is damaged. */
  read(): Bookmark | undefined;
  /** Durable when it returns. */
  write(bookmark: Bookmark | undefined): void;
}

const digests = new WeakMap<Listing<RemoteEntry>, string>();

/** Covers all that a comparison takes from a listing. */
export function digestOf(listing: Listing<RemoteEntry>): string {
  let digest = digests.get(listing);
  if (digest === undefined) {
    const lines = [...listing.keys()].sort().map((name) => `${name}\0${lineOf(listing, name)}\0`);
    digest = createHash('sha256').update(lines.join('')).digest().toString('base64', 0, 18);
    digests.set(listing, digest);
  }
  return digest;
}

function lineOf(listing: Listing<RemoteEntry>, name: string): string {
  const entry = listing.get(name)!;
  if (entry.type === 'unsyncable') return entry.type;
  if (entry.type === 'symlink') return `${entry.type} ${entry.version} ${entry.target}`;
  const modes = `${entry.type} ${entry.mode} ${entry.listedMode}`;
  return entry.type === 'directory' ? modes : `${modes} ${entry.size} ${entry.mtimeMs} ${entry.version}`;
}

/**
 * The listings of a bookmark, rebuilt from the index. A directory is left out unless its rows have
 * the digest of its listing. So index and bookmark need not be of the same time.
 */
export function listingsOf(bookmark: Bookmark, synced: SyncedTree): Map<string, Listing<RemoteEntry>> {
  const rows = new Map<string, Map<string, RemoteEntry>>();
  for (const [path, { type, size, target, remote }] of synced) {
    const listing = getOrInsert(rows, parentOf(path), () => new Map());
    const entry = { type, size, ...remote };
    listing.set(path.slice(path.lastIndexOf('/') + 1), target === undefined ? entry : { ...entry, target });
  }
  const listings = new Map<string, Listing<RemoteEntry>>();
  for (const [directory, digest] of bookmark.listings) {
    const listing = rows.get(directory) ?? new Map();
    if (digestOf(listing) === digest) listings.set(directory, listing);
  }
  return listings;
}
