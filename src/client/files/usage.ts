import type { Ino } from '../../base/ids.ts';
import { pathBelow } from '../../base/path-bytes.ts';
import { S_IFDIR } from '../../base/posix.ts';
import { apparentBytes } from '../../core/namespace/usage/charge.ts';
import type { Usage } from '../../gen/ringfs/v1/usage.ts';
import { listParts } from '../vfs/listing.ts';
import type { CallOptions } from './call-options.ts';
import { type FileInfo, textOf } from './file-info.ts';
import { LIST_ENTRIES } from './limits.ts';
import type { TreeMeta } from './tree.ts';
import type { DeniedOptions, PastListOptions, WalkedFile } from './walk-tree.ts';

/** A directory with everything below it, or a file. */
export interface UsageInfo {
  /** From the root of the tree, as bytes. Every method of Files takes it as it is. */
  readonly path: Uint8Array;
  /** The same as text. Invalid UTF-8 becomes U+FFFD. */
  readonly pathText: string;
  /** Content without holes, before compression and copies. Hard links count once. */
  readonly bytes: number;
  /** The sizes of the files, with holes. */
  readonly apparentBytes: number;
  /** Names that are no directories. */
  readonly files: number;
  /** The directory itself is one of them. */
  readonly directories: number;
}

export interface UsageOptions extends CallOptions, PastListOptions, DeniedOptions {
  /** Only what is at most so many levels below the path. Default: no limit. */
  readonly maxDepth?: number | undefined;
  /** Also each file. That walks the tree. */
  readonly all?: boolean | undefined;
  /** Called with the number of entries seen so far, if the tree is walked. */
  readonly onProgress?: ((entries: number) => void) | undefined;
  /** Called if so many mounts did not send their last changes within 3 s. */
  readonly onSilentClients?: ((count: number) => void) | undefined;
}

export interface UsageSource {
  readonly meta: Pick<TreeMeta, 'usage' | 'readdir' | 'isPast'>;
  walk(): AsyncIterable<WalkedFile>;
}

interface Top {
  readonly path: Uint8Array;
  readonly info: FileInfo;
}

const SLASH = 0x2f;

/** Yields each directory after what is below it. It walks only if the sums cannot serve. */
export async function* usagesBelow(
  source: UsageSource,
  top: Top,
  options: UsageOptions,
): AsyncGenerator<UsageInfo, void> {
  const { all = false, signal } = options;
  const isDirectory = top.info.type === 'directory';
  const reply =
    isDirectory && !all ? await source.meta.usage?.([top.info.ino as Ino], true, signal) : undefined;
  const sum = reply?.usages[0];
  // Otherwise hard links lead out of the tree, and their files may count elsewhere.
  if (reply === undefined || sum === undefined || namesIn(sum) !== sum.links) {
    yield* walked(top, isDirectory ? source.walk() : [], options);
    return;
  }
  if (reply.silentClients > 0) options.onSilentClients?.(reply.silentClients);
  yield* counted(source, { path: top.path, ino: top.info.ino, sum }, options);
}

/** Each directory but the top one is an entry. */
const namesIn = ({ entries, directories }: Usage): number => entries - (directories - 1);

interface Counted {
  readonly path: Uint8Array;
  readonly ino: number;
  readonly sum: Usage;
}

/** Lists only the directories that have subdirectories. */
async function* counted(
  source: UsageSource,
  top: Counted,
  options: UsageOptions,
): AsyncGenerator<UsageInfo, void> {
  const { maxDepth = Number.POSITIVE_INFINITY, signal } = options;
  const open = [{ ...top, below: subdirectories(source, top, signal) }];
  for (let last = open.at(-1); last !== undefined; last = open.at(-1)) {
    const next =
      open.length <= maxDepth && last.sum.directories > 1 ? (await last.below.next()).value : undefined;
    if (next !== undefined) {
      open.push({ ...next, below: subdirectories(source, next, signal) });
      continue;
    }
    open.pop();
    const { path, sum } = last;
    const { bytes, directories } = sum;
    yield withPath(path, { bytes, apparentBytes: apparentBytes(sum), files: namesIn(sum), directories });
  }
}

/** Lists only names. The attributes of an entry would wait for a silent mount that holds it. */
async function* subdirectories(
  source: UsageSource,
  parent: Counted,
  signal: AbortSignal | undefined,
): AsyncGenerator<Counted, undefined> {
  for await (const part of listParts(source.meta, parent.ino as Ino, false, {
    limit: LIST_ENTRIES,
    signal,
  })) {
    const found = part.filter(({ type }) => type === S_IFDIR);
    if (found.length === 0) continue;
    const inos = found.map(({ ino }) => ino as Ino);
    const sums = (await source.meta.usage?.(inos, false, signal))?.usages ?? [];
    for (const [i, { ino, name }] of found.entries()) {
      const sum = sums[i];
      // A directory that was removed meanwhile does not count itself.
      if (sum === undefined || sum.directories === 0) continue;
      yield { path: pathBelow(parent.path, name), ino, sum };
    }
  }
  return undefined;
}

type Sums = { -readonly [Field in keyof Omit<UsageInfo, 'path' | 'pathText'>]: number };

const withPath = (path: Uint8Array, sums: Sums): UsageInfo => ({
  path,
  pathText: path.length === 0 ? '/' : textOf(path),
  ...sums,
});

/** Adds up a walk. A file with several names counts at the first one. */
async function* walked(
  top: Top,
  walk: AsyncIterable<WalkedFile> | readonly WalkedFile[],
  { maxDepth = Number.POSITIVE_INFINITY, all = false, onProgress }: UsageOptions,
): AsyncGenerator<UsageInfo, void> {
  const linked = new Set<number>();
  const sumsOf = ({ type, links, ino, allocatedBytes, size }: FileInfo): Sums => {
    if (type === 'directory') return { bytes: 0, apparentBytes: 0, files: 0, directories: 1 };
    const isNew = links <= 1 || !linked.has(ino);
    if (links > 1) linked.add(ino);
    return { bytes: isNew ? allocatedBytes : 0, apparentBytes: isNew ? size : 0, files: 1, directories: 0 };
  };
  const open = [{ path: top.path, sums: sumsOf(top.info) }];
  function* closeTo(depth: number): Generator<UsageInfo> {
    while (open.length > depth) {
      const { path, sums } = open.pop()!;
      if (open.length > 0) addTo(open.at(-1)!.sums, sums);
      if (open.length <= maxDepth) yield withPath(path, sums);
    }
  }
  const topDepth = depthOf(top.path);
  let seen = 0;
  for await (const file of walk) {
    onProgress?.(++seen);
    const depth = depthOf(file.path) - topDepth;
    if (open.length > depth) yield* closeTo(depth);
    if (file.type === 'directory' || all) open.push({ path: file.path, sums: sumsOf(file) });
    else addTo(open.at(-1)!.sums, sumsOf(file));
  }
  yield* closeTo(0);
}

function addTo(parent: Sums, sums: Sums): void {
  parent.bytes += sums.bytes;
  parent.apparentBytes += sums.apparentBytes;
  parent.files += sums.files;
  parent.directories += sums.directories;
}

const depthOf = (path: Uint8Array): number => path.reduce((sum, byte) => sum + Number(byte === SLASH), 0);
