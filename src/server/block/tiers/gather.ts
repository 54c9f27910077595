import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import { FRAGMENT_HEDGE_MS } from './limits.ts';

export interface Gathered {
  /** As many as were needed, or fewer if there are no more. */
  readonly pieces: ReadonlyMap<number, Uint8Array>;
  /** Fetches that have rejected. */
  readonly failures: number;
}

/**
 * Fetches `needed` pieces, from the first positions. A further one is fetched for each that is
 * missing or fails, and whenever none has come for a while. Never rejects.
 */
export function gather(
  timers: Timers,
  positions: readonly number[],
  needed: number,
  fetch: (position: number) => Promise<Uint8Array | undefined>,
): Promise<Gathered> {
  const queue = [...positions];
  const pieces = new Map<number, Uint8Array>();
  let [running, failures] = [0, 0];
  let hedge: TimerHandle | undefined;
  return new Promise((resolve) => {
    const begin = (): void => {
      const position = queue.shift();
      if (position === undefined) return;
      running++;
      void fetch(position)
        .catch(() => void failures++)
        .then((piece) => {
          running--;
          if (pieces.size === needed) return;
          if (piece !== undefined) pieces.set(position, piece);
          proceed(needed);
        });
    };
    const proceed = (wanted: number): void => {
      hedge?.cancel();
      while (pieces.size + running < wanted && queue.length > 0) begin();
      if (pieces.size === needed || running === 0) resolve({ pieces, failures });
      else if (queue.length > 0) {
        hedge = timers.after(FRAGMENT_HEDGE_MS, () => proceed(pieces.size + running + 1));
      }
    };
    proceed(needed);
  });
}
