import type { SnapshotPart } from '../../../gen/ringfs/v1/raft.ts';
import { DUMPS_MAX } from '../limits.ts';
import { NotLeaderError } from '../replica/replica.ts';

interface Dumpable {
  /** Begins a dump of the whole state. Throws NotLeaderError. */
  dump(): Promise<AsyncIterableIterator<SnapshotPart>>;
}

/**
 * Makes dumps at the leader or at a follower. A dump has all entries that were committed when it
 * was requested. A follower asks the leader for their index.
 */
export function dumpOf(
  replica: { capture(): Promise<AsyncIterableIterator<SnapshotPart>> },
  reads: { read<T>(read: () => Promise<T>): Promise<T> },
): Dumpable {
  return {
    async dump() {
      let parts: AsyncIterableIterator<SnapshotPart> | undefined;
      try {
        return await reads.read(async () => {
          await parts?.return?.();
          parts = await replica.capture();
          return parts;
        });
      } catch (error) {
        await parts?.return?.();
        throw error;
      }
    },
  };
}

/** The dumps of one server. At most DUMPS_MAX are made at the same time. */
export class Dumps {
  readonly #replica: Dumpable;
  #open = 0;

  constructor(replica: Dumpable) {
    this.#replica = replica;
  }

  /**
   * Begins a dump. The caller must read it to its end, or call `return`. Rejects with an Error
   * whose message is for the operator.
   */
  async open(): Promise<AsyncIterableIterator<SnapshotPart>> {
    if (this.#open >= DUMPS_MAX) throw new Error(`${DUMPS_MAX} dumps are being made already`);
    this.#open++;
    try {
      return this.#counted(await this.#replica.dump());
    } catch (error) {
      this.#open--;
      if (!(error instanceof NotLeaderError)) throw error;
      const { leader } = error;
      throw new Error(
        leader === undefined ? 'there is no leader' : `this server does not lead; the leader is ${leader.id}`,
      );
    }
  }

  #counted(parts: AsyncIterableIterator<SnapshotPart>): AsyncIterableIterator<SnapshotPart> {
    let open = true;
    const close = (): void => {
      if (open) this.#open--;
      open = false;
    };
    const counted: AsyncIterableIterator<SnapshotPart> = {
      next: async () => {
        try {
          const next = await parts.next();
          if (next.done === true) close();
          return next;
        } catch (error) {
          close();
          throw error;
        }
      },
      return: async () => {
        close();
        await parts.return?.();
        return { done: true, value: undefined };
      },
      [Symbol.asyncIterator]: () => counted,
    };
    return counted;
  }
}
