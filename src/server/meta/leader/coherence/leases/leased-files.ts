import { SetMap } from '../../../../../base/set-map.ts';
import { coveringDirectory } from '../../../../../core/namespace/delegations.ts';
import type { Attr } from '../../../../../gen/ringfs/v1/namespace.ts';

/** What the last search in a directory has left to do. */
interface Search {
  readonly session: number;
  /** All other files were not shared then, and no session has read or changed them since. */
  readonly suspects: Set<number>;
}

/** Leased files by the directory that has their only name. Directories are not listed. */
export class LeasedFiles {
  readonly #byDirectory = new SetMap<number, number>();
  readonly #directoryOf = new Map<number, number>();
  readonly #searches = new Map<number, Search>();

  /**
   * Up to `most` files of the directory that `session` does not have for itself. A file may become
   * `isShared` only together with a call of `note`. So a session that keeps asking pays for each
   * of its own files once.
   */
  shared(directory: number, session: number, isShared: (file: number) => boolean, most: number): number[] {
    const files = this.#byDirectory.get(directory);
    if (files === undefined) return [];
    const last = this.#searches.get(directory);
    const suspects = last?.session === session ? last.suspects : new Set(files);
    this.#searches.set(directory, { session, suspects });
    const found: number[] = [];
    for (const file of suspects) {
      if (!isShared(file)) suspects.delete(file);
      else if (found.push(file) >= most) break;
    }
    return found;
  }

  directoryOf(file: number): number | undefined {
    return this.#directoryOf.get(file);
  }

  /** A leased inode was read or changed. */
  note(attr: Attr): void {
    const { ino } = attr;
    const directory = coveringDirectory(attr);
    if (directory === ino) return;
    this.#searches.get(directory)?.suspects.add(ino);
    if (this.#directoryOf.get(ino) === directory) return;
    this.forget(ino);
    this.#directoryOf.set(ino, directory);
    this.#byDirectory.add(directory, ino);
  }

  forget(ino: number): void {
    const directory = this.#directoryOf.get(ino);
    if (directory === undefined) return;
    this.#directoryOf.delete(ino);
    this.#byDirectory.remove(directory, ino);
    if (this.#byDirectory.has(directory)) this.#searches.get(directory)?.suspects.delete(ino);
    else this.#searches.delete(directory);
  }
}
