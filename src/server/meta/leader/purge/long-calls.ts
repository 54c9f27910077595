import { settlesWithin } from '../../../../base/async.ts';
import { toHex } from '../../../../base/bytes.ts';
import { FsError } from '../../../../base/errno.ts';
import type { Timers } from '../../../../ports/clock.ts';
import { isTransient } from '../../replica/replica.ts';

/** Well below the silence after which a client gives a call up. */
const ANSWER_MS = 2_000;
/** An outcome is kept for this long, for a client that is between two questions. */
const KEPT_MS = 60_000;
const RUNNING_MAX = 16;

/** Work that may take longer than a request may. The client asks again until it has ended. */
export class LongCalls<T> {
  readonly #timers: Timers;
  readonly #calls = new Map<string, Promise<T>>();
  #running = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /**
   * Starts `work` at the first call for a request. Undefined: it still runs. Throws its error, and
   * FsError EAGAIN if too many run.
   */
  async ask(request: Uint8Array, work: () => Promise<T>): Promise<T | undefined> {
    const call = this.#calls.get(toHex(request)) ?? this.#start(toHex(request), work);
    return (await settlesWithin(call, ANSWER_MS, this.#timers)) ? await call : undefined;
  }

  #start(id: string, work: () => Promise<T>): Promise<T> {
    if (this.#running === RUNNING_MAX) throw new FsError('EAGAIN', 'too many purges are under way');
    const call = work();
    this.#running++;
    this.#calls.set(id, call);
    const ended = (): void => {
      this.#running--;
      this.#timers.after(KEPT_MS, () => this.#calls.get(id) === call && this.#calls.delete(id));
    };
    call.then(ended, (error: unknown) => {
      ended();
      // The client sends its request again, and that must not meet the same error.
      if (isTransient(error)) this.#calls.delete(id);
    });
    return call;
  }
}
