import { KNOWN_ROWS_WEIGHT_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Random } from '../../../base/random.ts';
import { extentChanges } from '../../../core/namespace/extent-changes.ts';
import { weightOfExtents } from '../../../core/namespace/extents.ts';
import type { GetChunksReply } from '../../../gen/ringfs/v1/meta.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';

/** An identifier is made of two random numbers below this. */
const ID_HALF = 2 ** 26;

/**
 * Chunk rows that clients have got, so that the next reply needs only their changes.
 *
 * A row is named by a random identifier, which means nothing to another leader. Its version would
 * not do: a file moves to another pack without a new one, and a recovery uses versions again.
 */
export class SentRows {
  readonly #random: Random;
  readonly #rows = new LruMap<string, readonly Extent[]>(KNOWN_ROWS_WEIGHT_MAX, weightOfExtents);
  /** All readers of one row share its entry. */
  readonly #ids = new WeakMap<readonly Extent[], number>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Changes `reply` in place, because a recall may still clear its flag `leased`. */
  abridge(reply: GetChunksReply, knownRow: number): void {
    const [chunk, ...others] = reply.chunks;
    if (chunk === undefined) return;
    const { ino, index, extents } = chunk;
    const known = this.#rows.peek(`${ino}:${index}:${knownRow}`);
    const id =
      this.#ids.get(extents) ?? 1 + this.#random.below(ID_HALF) * ID_HALF + this.#random.below(ID_HALF);
    this.#ids.set(extents, id);
    this.#rows.set(`${ino}:${index}:${id}`, extents);
    reply.rowId = id;
    if (known === undefined) return;
    const { dropped, added } = extentChanges(known, extents);
    reply.rowChanges = { dropped };
    reply.chunks = [{ ...chunk, extents: added }, ...others];
  }
}
