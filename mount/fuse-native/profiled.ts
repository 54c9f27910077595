import { errnoName } from '../../src/base/errno.ts';
import type { Profiler } from '../profile/profiler.ts';

type Callbacks = Record<string, (...args: never[]) => void>;
/** `result` is a negated errno, or for `read` and `write` a number of bytes. */
type Done = (result: number, ...values: unknown[]) => void;

/** The same callbacks, timed while `profiler` is watched. fuse-native does not tell the sender. */
export function profiled(callbacks: Callbacks, profiler: Profiler | undefined): Callbacks {
  if (profiler === undefined) return callbacks;
  const timed =
    (operation: string, callback: (...args: unknown[]) => void) =>
    (...args: unknown[]): void => {
      if (profiler.watched) {
        const done = args.pop() as Done;
        const end = profiler.begin({ operation });
        args.push(((result, ...values) => {
          end(result < 0 ? { errno: errnoName(-result) } : { bytes: result });
          done(result, ...values);
        }) satisfies Done);
      }
      callback(...args);
    };
  return Object.fromEntries(
    Object.entries(callbacks).map(([name, callback]) => [name, timed(name, callback as () => void)]),
  );
}
