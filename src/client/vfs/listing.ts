import { EMPTY_BYTES } from '../../base/bytes.ts';
import { asFsError, FsError, unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { fileType } from '../../base/posix.ts';
import type { DirEntry } from '../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';

/** Position at which a listing continues. */
export interface ListingPosition {
  /** Names up to this one have been listed. Empty at the start. */
  readonly after: Uint8Array;
  /** Data version of the directory when the listing started. Undefined if it starts now. */
  readonly startVersion: number | undefined;
}

export interface ListingPart {
  readonly entries: readonly DirEntry[];
  readonly next: ListingPosition & { readonly startVersion: number };
  readonly end: boolean;
}

/**
 * The next entries after a position, in the byte order of their names. There is at least one,
 * except at the end of the directory. Throws ENOTDIR, ESTALE, and ENODATA in a past that is gone.
 *
 * Names that are created after the start of the listing are left out. Otherwise a program that
 * renames each entry as it reads would get its own new names, and never reach the end. A name that
 * is replaced is listed, since it exists at every moment.
 */
export async function listEntries(
  meta: Pick<MetaService, 'readdir' | 'isPast'>,
  ino: Ino,
  from: ListingPosition,
  limit: number,
  withAttrs: boolean,
  signal?: AbortSignal,
): Promise<ListingPart> {
  let { after } = from;
  for (let entriesMax = limit; ; entriesMax = READDIR_ENTRIES_MAX) {
    const page = await meta.readdir(ino, after, entriesMax, withAttrs, signal).catch((thrown: unknown) => {
      // Callers take a stale directory for one that was removed, and so for an empty one.
      const { code, reason } = asFsError(thrown);
      throw code === 'ESTALE' && meta.isPast === true ? new FsError('ENODATA', reason) : thrown;
    });
    const startVersion = from.startVersion ?? page.attr.dataVersion;
    const entries = page.entries.filter(({ since = 0 }) => since <= startVersion).slice(0, limit);
    const last = entries.length === limit ? entries.at(-1) : page.entries.at(-1);
    if (last !== undefined) after = last.name;
    const end = page.end && last === page.entries.at(-1);
    if (end || entries.length > 0) return { entries, next: { after, startVersion }, end };
  }
}

export interface ListedEntry {
  readonly name: Uint8Array;
  readonly attr: Attr;
}

/**
 * The entries with their attributes. A page has none for an inode in which another client works
 * ahead. They are asked for here. If that inode is gone by now, its name may lead to another one,
 * and is left out only otherwise. In the past, an entry without attributes stays. It is a gap: a
 * version that was not kept.
 */
export async function completeEntries(
  meta: Pick<MetaService, 'getattr' | 'lookup' | 'isPast'>,
  directory: Ino,
  entries: readonly DirEntry[],
  signal?: AbortSignal,
): Promise<readonly DirEntry[]> {
  if (entries.every(({ attr }) => attr !== undefined) || meta.isPast === true) return entries;
  const complete = async (entry: DirEntry): Promise<DirEntry[]> => {
    const attr =
      entry.attr ??
      (await meta.getattr(entry.ino as Ino, signal).catch(ignoreStale)) ??
      (await meta.lookup(directory, entry.name, signal).catch(ignoreStale));
    return attr === undefined ? [] : [{ ...entry, ino: attr.ino, type: fileType(attr), attr }];
  };
  return (await Promise.all(entries.map(complete))).flat();
}

const ignoreStale = unless('ESTALE');

/** `completeEntries` for a caller that cannot show a gap. Without `onGap`, one gives ENODATA. */
export async function withAttributes(
  meta: Pick<MetaService, 'getattr' | 'lookup' | 'isPast'>,
  directory: Ino,
  entries: readonly DirEntry[],
  signal?: AbortSignal,
  onGap?: (name: Uint8Array) => void,
): Promise<readonly ListedEntry[]> {
  return (await completeEntries(meta, directory, entries, signal)).flatMap(({ name, attr }) => {
    if (attr !== undefined) return { name, attr };
    if (onGap === undefined) {
      throw new FsError('ENODATA', `this version of ${new TextDecoder().decode(name)} was not kept`);
    }
    onGap(name);
    return [];
  });
}

export interface ListingOptions {
  /** Entries of one part. */
  readonly limit: number;
  /** Default: all entries. */
  readonly after?: Uint8Array;
  /** Also lists the names that are created after the start. */
  readonly withNewNames?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** `listEntries` up to the end of the directory. */
export async function* listParts(
  meta: Pick<MetaService, 'readdir' | 'isPast'>,
  ino: Ino,
  withAttrs: boolean,
  { limit, after = EMPTY_BYTES, withNewNames = false, signal }: ListingOptions,
): AsyncGenerator<readonly DirEntry[], void> {
  let from: ListingPosition = { after, startVersion: withNewNames ? Number.POSITIVE_INFINITY : undefined };
  for (let end = false; !end; ) {
    const part = await listEntries(meta, ino, from, limit, withAttrs, signal);
    yield part.entries;
    from = part.next;
    end = part.end;
  }
}

/** `listParts` and `withAttributes`. */
export async function* listAll(
  meta: Pick<MetaService, 'getattr' | 'lookup' | 'readdir' | 'isPast'>,
  ino: Ino,
  options: ListingOptions & { readonly onGap?: ((name: Uint8Array) => void) | undefined },
): AsyncGenerator<readonly ListedEntry[], void> {
  for await (const entries of listParts(meta, ino, true, options)) {
    yield await withAttributes(meta, ino, entries, options.signal, options.onGap);
  }
}
