import { toBinary } from '../../../base/bytes.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { OmissionReason } from './omissions.ts';

/** Paths that each list has. All entries are counted. */
const PATHS_LISTED_MAX = 1_000;

export interface Omitted {
  readonly count: number;
  /** The first 1,000. */
  readonly entries: readonly { readonly path: string; readonly reason: OmissionReason }[];
}

/** The entries that one command copies and omits, as its surveys find them. */
export class Plan {
  readonly sums = { files: 0, directories: 0, bytes: 0 };
  /** The path of a directory ends with a slash. */
  readonly paths: string[] = [];
  readonly #omitted = new Map<string, OmissionReason>();
  readonly #linked = new Set<number>();
  #seen: Set<string> | undefined;

  get omitted(): Omitted {
    const listed = [...this.#omitted].slice(0, PATHS_LISTED_MAX);
    return { count: this.#omitted.size, entries: listed.map(([path, reason]) => ({ path, reason })) };
  }

  /** For a dry run of several steps. A later step still misses the entries of an earlier one. */
  expectRepeats(): void {
    this.#seen ??= new Set();
  }

  has(path: Uint8Array): boolean {
    return this.#seen?.has(toBinary(path)) === true;
  }

  add(attr: Attr, path: Uint8Array): void {
    this.#seen?.add(toBinary(path));
    this.sums[isDirectory(attr) ? 'directories' : 'files']++;
    if (isRegular(attr) && !this.#linked.has(attr.ino)) {
      this.sums.bytes += attr.size;
      if (attr.nlink > 1) this.#linked.add(attr.ino);
    }
    if (this.paths.length === PATHS_LISTED_MAX) return;
    this.paths.push(`${Buffer.from(path).toString()}${isDirectory(attr) ? '/' : ''}`);
  }

  omit(path: Uint8Array, reason: OmissionReason): void {
    this.#omitted.set(Buffer.from(path).toString(), reason);
  }
}
