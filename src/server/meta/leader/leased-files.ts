import { SetMap } from '../../../base/set-map.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';

/** Leased files by the directory that has their only name. Directories are not listed. */
export class LeasedFiles {
  readonly #byDirectory = new SetMap<number, number>();
  readonly #directoryOf = new Map<number, number>();

  in(directory: number): Iterable<number> {
    return this.#byDirectory.get(directory) ?? [];
  }

  directoryOf(file: number): number | undefined {
    return this.#directoryOf.get(file);
  }

  note(attr: Attr): void {
    const { ino } = attr;
    const directory = coveringDirectory(attr);
    if (directory === ino || this.#directoryOf.get(ino) === directory) return;
    this.forget(ino);
    this.#directoryOf.set(ino, directory);
    this.#byDirectory.add(directory, ino);
  }

  forget(ino: number): void {
    const directory = this.#directoryOf.get(ino);
    if (directory === undefined) return;
    this.#directoryOf.delete(ino);
    this.#byDirectory.remove(directory, ino);
  }
}
