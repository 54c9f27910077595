import type { Logger } from '../../../../ports/logger.ts';

/** Restores of one session that are placing their copies at once. The oldest one gives way. */
const DEFERRED_MAX = 16;

/**
 * The hand-overs that the restores of one session have announced, by their top directories. The
 * leader runs them if the client goes away. Running one early or twice does no harm.
 */
export class DeferredHandOvers {
  readonly #byTop = new Map<number, () => Promise<unknown>>();

  add(top: number, handOver: () => Promise<unknown>): void {
    this.#byTop.set(top, handOver);
    if (this.#byTop.size > DEFERRED_MAX) this.delete(this.#byTop.keys().next().value!);
  }

  delete(top: number): void {
    this.#byTop.delete(top);
  }

  async run(top: number): Promise<void> {
    await this.#byTop.get(top)?.();
  }

  /** Never rejects. The hand-overs stay, because the client may go on with a new stream. */
  async runAll(logger: Logger): Promise<void> {
    for (const top of [...this.#byTop.keys()]) {
      await this.run(top).catch((err: unknown) =>
        logger.warn({ err, ino: top }, 'a restored directory may lack the settings of its path'),
      );
    }
  }
}
