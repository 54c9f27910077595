import { reasonOf } from '../../../admin/file-session.ts';
import { Hole, type Part } from '../../../base/parts.ts';
import { type CopyEnds, type CopySums, copyTree, type SourceEntry } from '../../../client/files/copy-tree.ts';
import { type FileInfo, textOf } from '../../../client/files/file-info.ts';
import { CliError } from '../../../text/cli-error.ts';
import { formatBytes, numbered, report } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import type { TransferFlags } from '../../definitions/files.ts';
import { atPath, type Errand, nameTaken } from './paths.ts';

export const NO_SUMS: Readonly<CopySums> = {
  files: 0,
  bytes: 0,
  directories: 0,
  unchanged: 0,
  special: 0,
  failed: 0,
};

const add = (a: Readonly<CopySums>, b: Readonly<CopySums>): CopySums => ({
  files: a.files + b.files,
  bytes: a.bytes + b.bytes,
  directories: a.directories + b.directories,
  unchanged: a.unchanged + b.unchanged,
  special: a.special + b.special,
  failed: a.failed + b.failed,
});

/** Copies trees one after the other, with one progress display and one report. */
export class Transfer {
  readonly #flags: TransferFlags;
  readonly #bar: ProgressBar;
  readonly #startMs = performance.now();
  /** The sources that were single files, by their targets. Directories of one name are merged. */
  readonly #copiedTo = new Map<string, string>();
  #sums: Readonly<CopySums> = NO_SUMS;

  constructor(flags: TransferFlags) {
    this.#flags = flags;
    this.#bar = new ProgressBar({ quiet: flags.json, delayMs: PROGRESS_DELAY_MS });
  }

  /** `from` is the root of the tree, as the user wrote it. */
  async copy<E extends SourceEntry>({ from, to }: Errand, ends: CopyEnds<E>): Promise<void> {
    const before = this.#sums;
    const earlier = this.#copiedTo.get(to);
    if (earlier !== undefined && earlier !== from) {
      this.#tellFailure(from, nameTaken(earlier));
      this.#sums = { ...before, failed: before.failed + 1 };
      return;
    }
    const copying = copyTree(ends, {
      filesAtOnce: this.#flags.jobs,
      onProgress: (now) => this.#bar.show(0, 0, () => this.#text(add(before, now))),
      onFailure: (entry, error) => this.#tellFailure(`${from}${textOf(entry.path)}`, reasonOf(error)),
    });
    const sums = await atPath(from, copying);
    if (sums.directories === 0 && sums.files === 1) this.#copiedTo.set(to, from);
    this.#sums = add(before, sums);
  }

  /** Counts a file that `write` stores from a stream. */
  async stream(
    content: AsyncIterable<Uint8Array>,
    write: (content: AsyncIterable<Uint8Array>) => Promise<unknown>,
  ): Promise<void> {
    let bytes = 0;
    await write(counted(content, (count) => (bytes += count)));
    this.#sums = add(this.#sums, { ...NO_SUMS, files: 1, bytes });
  }

  #tellFailure(path: string, reason: string): void {
    this.#bar.end();
    warn(printable(`${path}: ${reason}`));
  }

  /** Prints the sums. Throws CliError if files failed, or if all sources were left out. */
  report(): void {
    this.#bar.end();
    const { files, directories, failed, special } = this.#sums;
    if (special > 0 && this.#flags.json !== true) {
      warn(`left out ${numbered(special, 'device, socket or pipe', 'devices, sockets and pipes')}`);
    }
    report(
      this.#flags,
      { ...this.#sums, seconds: Number(this.#seconds().toFixed(3)) },
      this.#text(this.#sums),
    );
    if (failed > 0) {
      throw new CliError(`${numbered(failed, 'file')} not copied`, 'the same command goes on with them');
    }
    if (special > 0 && files + directories === 0) {
      throw new CliError('nothing was copied', 'to store the content of a pipe, use: ringfs put - PATH');
    }
  }

  [Symbol.dispose](): void {
    this.#bar.end();
  }

  #seconds(): number {
    return (performance.now() - this.#startMs) / 1000;
  }

  #text({ files, bytes, directories, unchanged }: Readonly<CopySums>): string {
    const rate = `${formatBytes(bytes / Math.max(this.#seconds(), 0.001))}/s`;
    const same = unchanged === 0 ? '' : `, ${unchanged} of them unchanged`;
    const folders = directories === 0 ? '' : `, ${numbered(directories, 'directory', 'directories')}`;
    return `${numbered(files, 'file')}${same}${folders}, ${formatBytes(bytes)}, ${rate}`;
  }
}

/** Times are the same if they agree to the millisecond, which is what both ends can store. */
export const sameTime = (aMs: number, bMs: number): boolean => Math.abs(aMs - bMs) < 1;

/** The same content. `onBytes` gets the size of each part of data after it was consumed. */
export async function* counted<P extends Part>(
  content: AsyncIterable<P>,
  onBytes: (count: number) => void,
): AsyncGenerator<P, void> {
  for await (const piece of content) {
    yield piece;
    if (!(piece instanceof Hole)) onBytes(piece.length);
  }
}

interface Rights {
  readonly mode: number;
  readonly hasList: boolean;
  readonly changedMs: number;
}

export function rightsOf({ mode, hasAccessList, changed }: FileInfo): Rights {
  return { mode, hasList: hasAccessList === true, changedMs: changed.getTime() };
}

/**
 * Whether an equal file shall get the mode of its source. A target keeps its own rights, unless the
 * source has changed later. A mode cannot stand for an access list.
 */
export const followsChmod = (source: Rights, target: Rights): boolean =>
  source.mode !== target.mode && source.changedMs > target.changedMs && !source.hasList && !target.hasList;
