import { OpQueue } from '../client/tree/op-queue.ts';
import type { Op } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';

/** Joins the operations of many tasks to few commits, in the order of the calls. */
export class Committer {
  readonly #queue: OpQueue;
  #waiting: Op[] = [];
  #last: Promise<void> = Promise.resolve();

  constructor(commit: MetaService['commit']) {
    this.#queue = new OpQueue(commit);
  }

  add(op: Op): void {
    if (this.#waiting.push(op) > 1) return;
    this.#last = this.#last.then(() => this.#send());
    // `settled` throws it.
    this.#last.catch(() => undefined);
  }

  /** Resolves when all added operations are applied. After a failure, no further one is. */
  settled(): Promise<void> {
    return this.#last;
  }

  async #send(): Promise<void> {
    const ops = this.#waiting;
    this.#waiting = [];
    for (const op of ops) await this.#queue.add(() => op);
    await this.#queue.flush();
  }
}
