import { firstIndexWhere } from '../base/bisect.ts';
import { FsError } from '../base/errno.ts';
import { Hole, type Part, type Parts } from '../base/parts.ts';
import { versionOf } from '../client/files/file-info.ts';
import type { Files } from '../client/files/files.ts';
import type { OpenFile } from '../client/files/open-file.ts';
import type { LocalFolder, StagedFile } from '../ports/local-folder.ts';
import { type BlockPart, blockPartsOf, type SharedRange, sharedRanges } from './blocks.ts';
import type { RemoteEntry, SyncedEntry } from './entries.ts';
import { PIECED_FILE_BYTES_MIN } from './limits.ts';
import { type ContentDigest, Digester, decodePieces, HOLE_ID, type Piece, pieceId } from './pieces.ts';

interface Components {
  readonly files: Files;
  readonly local: Pick<LocalFolder, 'stage' | 'discard' | 'readPart'>;
}

export interface Received {
  readonly staged: StagedFile;
  readonly content: ContentDigest;
  /** The new content begins with the whole old one. */
  readonly containsOld: boolean;
}

/**
 * Stores a file of the cluster beside the folder's files. Throws EAGAIN if it changes meanwhile.
 * `old` is the row of the local file at `path`. Content that this file has is not fetched.
 */
export async function receive(
  c: Components,
  path: string,
  remote: RemoteEntry,
  old?: SyncedEntry,
): Promise<Received> {
  const digester = new Digester(remote.size, old?.size);
  const stage: Stage = (content) => c.local.stage(path, digester.through(content), remote);
  const { staged, blocks } =
    remote.size < PIECED_FILE_BYTES_MIN
      ? { staged: await stage([await c.files.readListed(remote.version)]), blocks: undefined }
      : await stageLarge(c, { path, remote, old }, stage);
  const containsOld = old?.hash !== undefined && digester.startHash === old.hash;
  return { staged, content: { ...digester.result(), ...(blocks && { blocks }) }, containsOld };
}

type Stage = (content: Parts) => Promise<StagedFile>;

async function stageLarge(
  { files, local }: Components,
  {
    path,
    remote,
    old,
  }: { readonly path: string; readonly remote: RemoteEntry; readonly old: SyncedEntry | undefined },
  stage: Stage,
): Promise<{ readonly staged: StagedFile; readonly blocks: BlockPart[] | undefined }> {
  await using file = await files.open(path);
  const check = async (): Promise<void> => {
    if (versionOf(await file.attributes()) !== remote.version) {
      throw new FsError('EAGAIN', `${path} has changed`);
    }
  };
  await check();
  const blocks = await blockPartsOf(file, remote.version);
  const ranges = blocks && old?.blocks && sharedRanges(old.blocks, blocks);
  const staged = await stage(
    ranges === undefined || old?.pieces === undefined
      ? file.parts(0, remote.size)
      : assembled(file, remote.size, ranges, new OldFile(local, path, decodePieces(old.pieces))),
  );
  try {
    // Programs may write to the file in place. Then the bytes that were read belong to no version.
    await check();
  } catch (thrown) {
    await local.discard(staged);
    throw thrown;
  }
  return { staged, blocks };
}

async function* assembled(
  file: OpenFile,
  size: number,
  ranges: readonly SharedRange[],
  old: OldFile,
): AsyncGenerator<Part, void> {
  let at = 0;
  for (const { offset, length, from } of ranges) {
    yield* file.parts(at, offset);
    at = offset;
    for await (const data of old.read(from, from + length)) {
      at += data.length;
      yield data;
    }
  }
  yield* file.parts(at, size);
}

/** The local file that a download replaces. */
class OldFile {
  readonly #local: Components['local'];
  readonly #path: string;
  readonly #pieces: readonly Piece[];

  constructor(local: Components['local'], path: string, pieces: readonly Piece[]) {
    this.#local = local;
    this.#path = path;
    this.#pieces = pieces;
  }

  /** Ends early at a piece that differs from the index, so no damage reaches the new file. */
  async *read(start: number, end: number): AsyncGenerator<Part, void> {
    const first = firstIndexWhere(this.#pieces, ({ offset }) => offset > start) - 1;
    for (let i = first; (this.#pieces[i]?.offset ?? end) < end; i++) {
      const { offset, length, id } = this.#pieces[i]!;
      if (id === HOLE_ID) {
        yield new Hole(Math.min(end, offset + length) - Math.max(start, offset));
        continue;
      }
      const data = await this.#local.readPart(this.#path, offset, length);
      if (pieceId(data) !== id) return;
      yield data.subarray(Math.max(0, start - offset), end - offset);
    }
  }
}
