const ignore = (): void => undefined;

/**
 * Runs the checks of a session's commands one after the other. A check may read rows, and a batch
 * that overtook an earlier one would have to be sent again.
 */
export class CheckOrder {
  #checked: Promise<void> = Promise.resolve();
  #answered: Promise<void> = Promise.resolve();

  /** `earlierBatches` resolves when the batches before this command have their answers. */
  run<T>(check: (earlierBatches: Promise<void>) => Promise<T>): Promise<T> {
    const earlierBatches = this.#answered;
    const outcome = this.#checked.then(() => check(earlierBatches));
    this.#checked = outcome.then(ignore, ignore);
    return outcome;
  }

  /** Must follow `run` for that batch. Otherwise the two could wait for each other. */
  noteBatch(answer: Promise<unknown>): void {
    this.#answered = Promise.allSettled([this.#answered, answer]).then(ignore);
  }
}
