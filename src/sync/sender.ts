import { FsError } from '../base/errno.ts';
import { Hole, type Part, type Parts } from '../base/parts.ts';
import { versionOf } from '../client/files/file-info.ts';
import type { Files } from '../client/files/files.ts';
import type { OpenFile } from '../client/files/open-file.ts';
import type { SyncedTree } from './entries.ts';
import { COPY_SOURCES_MAX, PIECE_BYTES_MIN } from './limits.ts';
import { type Digester, decodePieces } from './pieces.ts';

interface Source {
  readonly path: string;
  readonly version: string;
}

interface KnownPiece {
  readonly source: Source;
  readonly offset: number;
}

interface CopyRun {
  readonly source: Source;
  readonly start: number;
  end: number;
  /** Offset in the new file. */
  readonly at: number;
}

/**
 * Writes large files to the cluster. Pieces that a synced file already has there are copied by
 * reference, so their bytes are not sent.
 */
export class PieceSender {
  readonly #files: Files;
  readonly #known = new Map<string, KnownPiece>();

  constructor(files: Files, synced: SyncedTree) {
    this.#files = files;
    for (const [path, { pieces, remote }] of synced) {
      if (pieces === undefined) continue;
      const source = { path, version: remote.version };
      for (const { id, offset } of decodePieces(pieces)) this.#known.set(id, { source, offset });
    }
  }

  /**
   * Returns the number of bytes that were sent. Throws EAGAIN if a file that it copies from changes
   * meanwhile.
   */
  async send(target: OpenFile, content: Parts, digester: Digester): Promise<number> {
    const transfer = new Transfer(target, (source) => this.#open(source));
    try {
      for await (const { piece, data } of digester.pieces(content)) {
        await transfer.add(piece.offset, data, this.#known.get(piece.id));
      }
      await transfer.end();
    } finally {
      await transfer.close();
    }
    return transfer.sentBytes;
  }

  /** Undefined if the file is not in the state that the index knows. */
  async #open({ path, version }: Source): Promise<OpenFile | undefined> {
    let file: OpenFile | undefined;
    try {
      file = await this.#files.open(path);
      if (versionOf(await file.attributes()) === version) return file;
    } catch (thrown) {
      // The file has gone. Its pieces are sent instead.
      if (!(thrown instanceof FsError) || thrown.code === 'ETIMEDOUT') throw thrown;
    }
    await file?.close();
    return undefined;
  }
}

class Transfer {
  sentBytes = 0;
  readonly #target: OpenFile;
  readonly #open: (source: Source) => Promise<OpenFile | undefined>;
  readonly #sources = new Map<Source, OpenFile | undefined>();
  /** Adjacent pieces are copied together. */
  #run: CopyRun | undefined;
  /** The size of the file, if its last part so far is a hole. */
  #holeEnd: number | undefined;

  constructor(target: OpenFile, open: (source: Source) => Promise<OpenFile | undefined>) {
    this.#target = target;
    this.#open = open;
  }

  async add(offset: number, data: Part, known: KnownPiece | undefined): Promise<void> {
    // A copy takes a commit. That costs more than the bytes of a short piece between holes.
    const isShort = this.#holeEnd !== undefined && data.length < PIECE_BYTES_MIN;
    this.#holeEnd = data instanceof Hole ? offset + data.length : undefined;
    if (data instanceof Hole) return await this.#copy();
    if (known !== undefined && !isShort && (await this.#usable(known.source))) {
      const run = this.#run;
      if (run?.source === known.source && run.end === known.offset) run.end += data.length;
      else {
        await this.#copy();
        const start = known.offset;
        this.#run = { source: known.source, start, end: start + data.length, at: offset };
      }
      return;
    }
    await this.#copy();
    await this.#target.write(offset, data);
    this.sentBytes += data.length;
  }

  /** Checks that no source has changed since it was opened. */
  async end(): Promise<void> {
    await this.#copy();
    if (this.#holeEnd !== undefined) await this.#target.truncate(this.#holeEnd);
    for (const [{ path, version }, file] of this.#sources) {
      if (file === undefined || versionOf(await file.attributes()) === version) continue;
      throw new FsError('EAGAIN', `${path} has changed while it was copied`);
    }
  }

  async close(): Promise<void> {
    for (const file of this.#sources.values()) await file?.close();
  }

  async #usable(source: Source): Promise<boolean> {
    if (!this.#sources.has(source)) {
      if (this.#sources.size >= COPY_SOURCES_MAX) return false;
      this.#sources.set(source, await this.#open(source));
    }
    return this.#sources.get(source) !== undefined;
  }

  async #copy(): Promise<void> {
    const run = this.#run;
    this.#run = undefined;
    if (run === undefined) return;
    const source = this.#sources.get(run.source);
    const copied = source === undefined ? 0 : await this.#target.copyFrom(source, run.start, run.end, run.at);
    if (copied < run.end - run.start) throw new FsError('EAGAIN', `${run.source.path} became shorter`);
  }
}
