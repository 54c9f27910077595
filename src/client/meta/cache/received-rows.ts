import { defined } from '../../../base/assert.ts';
import { KNOWN_ROWS_WEIGHT_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { withExtentChanges } from '../../../core/namespace/extent-changes.ts';
import { weightOfExtents } from '../../../core/namespace/extents.ts';
import type { GetChunksReply } from '../../../gen/ringfs/v1/meta.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';

/** A shorter row costs less than its request. */
const ROW_WEIGHT_MIN = 128;

/** A row collects extents of many replies. Views would keep the memory of them all. */
const withOwnBytes = (extent: Extent): Extent =>
  extent.blockId.length === 0
    ? { ...extent, inline: new Uint8Array(extent.inline) }
    : { ...extent, blockId: new Uint8Array(extent.blockId) };

export interface ReceivedRow {
  /** 0: the row has come only once, and the leader has not kept it. */
  readonly id: number;
  readonly extents: readonly Extent[];
}

/**
 * Long chunk rows as the leader has last sent them. They answer no read. They only complete the
 * next reply, so no recall has to drop them.
 */
export class ReceivedRows {
  readonly #rows = new LruMap<string, ReceivedRow>(KNOWN_ROWS_WEIGHT_MAX, ({ extents }) =>
    weightOfExtents(extents),
  );

  get(ino: number, index: number): ReceivedRow | undefined {
    return this.#rows.get(`${ino}:${index}`);
  }

  /** Gives the first chunk of `reply` all its extents. The request has named `known`. */
  complete(ino: number, reply: GetChunksReply, known: ReceivedRow | undefined): void {
    const { chunks, rowId: id = 0, rowChanges } = reply;
    const [chunk] = chunks;
    if (chunk === undefined) return;
    if (rowChanges !== undefined) {
      const { extents } = defined(known, 'the row to which changes refer');
      const added = chunk.extents.map(withOwnBytes);
      chunk.extents = withExtentChanges(extents, { dropped: rowChanges.dropped, added });
    }
    if (known === undefined && weightOfExtents(chunk.extents) < ROW_WEIGHT_MIN) return;
    this.#rows.set(`${ino}:${chunk.index}`, { id, extents: id === 0 ? [] : chunk.extents });
  }
}
