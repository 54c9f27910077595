import { KIB } from '../../../base/limits.ts';
import type { FileInfo } from '../../../client/files/file-info.ts';
import type { Files } from '../../../client/files/files.ts';
import { DIRECTORIES_AHEAD } from '../../../client/files/limits.ts';
import { rootedPath } from '../../../client/files/tree-path.ts';
import type { WalkedFile } from '../../../client/files/walk-tree.ts';
import { JsonList, numbered, write } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { nameBytes, shortBytes } from './file-format.ts';
import { treePathText } from './paths.ts';
import { type FileFlags, forEachPath, withFiles } from './session.ts';

export interface DuFlags extends FileFlags {
  readonly all?: boolean;
  readonly human?: boolean;
  readonly summarize?: boolean;
  readonly maxDepth?: number;
  readonly apparentSize?: boolean;
  readonly bytes?: boolean;
}

/** Use of a directory with everything below it, or of a file. */
export interface Usage {
  readonly path: Uint8Array;
  readonly depth: number;
  bytes: number;
  files: number;
  directories: number;
}

const SLASH = 0x2f;

/**
 * Adds up a walk. Yields each directory after its entries, and each file if `all` is set. A file
 * with several names counts once.
 */
export async function* usages(
  root: { readonly path: Uint8Array; readonly info: FileInfo },
  walked: AsyncIterable<WalkedFile>,
  sizeOf: (file: FileInfo) => number,
  all: boolean,
): AsyncGenerator<Usage, void> {
  const counted = new Set<number>();
  const start = (path: Uint8Array, file: FileInfo, depth: number): Usage => {
    const again = file.type !== 'directory' && file.links > 1 && counted.has(file.ino);
    if (file.links > 1 && file.type !== 'directory') counted.add(file.ino);
    const isDirectory = file.type === 'directory';
    const bytes = isDirectory || again ? 0 : sizeOf(file);
    return { path, depth, bytes, files: isDirectory ? 0 : 1, directories: isDirectory ? 1 : 0 };
  };
  const open = [start(root.path, root.info, 0)];
  const close = (): Usage => {
    const done = open.pop()!;
    const parent = open.at(-1);
    if (parent !== undefined) addTo(parent, done);
    return done;
  };
  const rootDepth = depthOf(root.path);
  for await (const file of walked) {
    const depth = depthOf(file.path) - rootDepth;
    while (open.length > depth) yield close();
    const usage = start(file.path, file, depth);
    if (file.type === 'directory') {
      open.push(usage);
    } else {
      addTo(open.at(-1)!, usage);
      if (all) yield usage;
    }
  }
  while (open.length > 0) yield close();
}

function addTo(parent: Usage, { bytes, files, directories }: Usage): void {
  parent.bytes += bytes;
  parent.files += files;
  parent.directories += directories;
}

const depthOf = (path: Uint8Array): number => path.reduce((sum, byte) => sum + Number(byte === SLASH), 0);

export async function runDu(paths: readonly string[], flags: DuFlags): Promise<void> {
  const bar = new ProgressBar({ quiet: flags.json === true, lines: false, delayMs: PROGRESS_DELAY_MS });
  await withFiles(flags, async ({ files }) => {
    const list = flags.json === true ? new JsonList() : undefined;
    try {
      await forEachPath(paths.length === 0 ? ['/'] : paths, (path) => measure(files, path, flags, bar, list));
    } finally {
      bar.end();
    }
    await list?.end();
  });
}

async function measure(
  files: Files,
  path: string,
  flags: DuFlags,
  bar: ProgressBar,
  list: JsonList | undefined,
): Promise<void> {
  const { summarize = false, maxDepth = Number.POSITIVE_INFINITY } = flags;
  const depthMax = summarize ? 0 : maxDepth;
  const apparent = flags.apparentSize === true || flags.bytes === true;
  const sizeOf = (file: FileInfo): number => (apparent ? file.size : file.allocatedBytes);
  const root = { path: rootedPath(path), info: await files.stat(path) };
  const walk =
    root.info.type === 'directory' ? files.walk(path, { directoriesAhead: DIRECTORIES_AHEAD }) : [];
  let seen = 0;
  const watched = async function* (): AsyncGenerator<WalkedFile, void> {
    for await (const file of walk) {
      bar.show(0, 0, `${numbered(++seen, 'entry', 'entries')}`);
      yield file;
    }
  };
  for await (const usage of usages(root, watched(), sizeOf, flags.all === true)) {
    if (usage.depth > depthMax) continue;
    if (list !== undefined) await list.add({ ...usage, depth: undefined, path: treePathText(usage.path) });
    else await write(lineOf(usage, flags));
  }
}

function lineOf({ bytes, path }: Usage, flags: DuFlags): Uint8Array {
  const size =
    flags.human === true ? shortBytes(bytes) : String(flags.bytes === true ? bytes : Math.ceil(bytes / KIB));
  const name = path.length === 0 ? Buffer.from('/') : nameBytes(path);
  return Buffer.concat([Buffer.from(`${size}\t`), name, Buffer.from('\n')]);
}
