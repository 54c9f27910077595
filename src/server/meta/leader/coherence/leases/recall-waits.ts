import type { Deferred } from '../../../../../base/async.ts';
import { SetMap } from '../../../../../base/set-map.ts';
import type { LeaseHolder } from './lease-holder.ts';

/** A recall that its client has not confirmed, while its lease time lasts. */
export interface AwaitedRecall {
  readonly holder: LeaseHolder;
  readonly done: Deferred<void>;
}

/**
 * For each inode, the recalls that must end before an answer may show it.
 *
 * Those are its own recalls, and those of all inodes that were changed together with it. Otherwise
 * one client could see a moved file under its new name, and another under its old name after that.
 * An entry lasts no longer than one lease time.
 */
export class RecallWaits {
  readonly #byIno = new SetMap<number, AwaitedRecall>();
  readonly #inos = new SetMap<AwaitedRecall, number>();

  get isEmpty(): boolean {
    return this.#byIno.size === 0;
  }

  has(ino: number): boolean {
    return this.#byIno.has(ino);
  }

  add(recall: AwaitedRecall, inos: readonly number[]): void {
    for (const ino of inos) {
      this.#byIno.add(ino, recall);
      this.#inos.add(recall, ino);
    }
  }

  /** One command has changed these inodes. Each now waits for the recalls of all of them. */
  join(inos: readonly number[]): void {
    for (const recall of this.#of(inos)) this.add(recall, inos);
  }

  end(recall: AwaitedRecall): void {
    for (const ino of this.#inos.get(recall) ?? []) this.#byIno.remove(ino, recall);
    this.#inos.delete(recall);
    recall.done.resolve();
  }

  /** Waits for the recalls of `inos`, or of all inodes. Undefined: there are none. */
  wait(inos: Iterable<number> | 'all', exceptSession: number): Promise<unknown> | undefined {
    if (this.isEmpty) return undefined;
    const recalls = inos === 'all' ? this.#inos.keys() : this.#of(inos);
    const awaited = [...recalls].filter(({ holder }) => holder.session !== exceptSession);
    return awaited.length === 0 ? undefined : Promise.all(awaited.map(({ done }) => done.promise));
  }

  #of(inos: Iterable<number>): Set<AwaitedRecall> {
    const recalls = new Set<AwaitedRecall>();
    for (const ino of inos) for (const recall of this.#byIno.get(ino) ?? []) recalls.add(recall);
    return recalls;
  }
}
