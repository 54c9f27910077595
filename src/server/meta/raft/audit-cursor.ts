import { compareBytes } from '../../../base/bytes.ts';
import { encode } from '../../../core/encode.ts';
import { addHash, NO_ROWS_HASH, type RowHashChange, rowHash } from '../../../core/namespace/row-hash.ts';
import { RaftAuditProgress } from '../../../gen/ringfs/v1/raft.ts';
import { isInRange, type KvRange, type KvStore, type KvWrite } from '../../../ports/kv-store.ts';
import { AUDIT_KEY, NAMESPACE_RANGE } from './private-rows.ts';

/** Rows that were read at one moment, and the changes of rows since then. */
export interface AuditPage {
  readonly range: Pick<KvRange, 'gte' | 'lt'>;
  readonly hash: number;
  readonly later: readonly RowHashChange[];
}

function sumIn(range: Pick<KvRange, 'gte' | 'lt'>, hash: number, changes: readonly RowHashChange[]): number {
  return changes.reduce((sum, [key, change]) => (isInRange(key, range) ? addHash(sum, change) : sum), hash);
}

/**
 * The position of the audit in the rows of one state. It needs no snapshot of the store, so it
 * outlives a restart.
 *
 * Invariant: `hash` is what the rows below `cursor` sum to at the applied index, if each was right
 * when it was read. A page adds the rows that it reads. A write adds its changes below the cursor.
 * So at the end of the rows, `hash` equals the hash of the state unless a row was lost or changed.
 */
export class AuditCursor {
  #progress: RaftAuditProgress;
  /** Collects the changes while a page is read. */
  #later: RowHashChange[] | undefined;

  /** `stored` is the row AUDIT_KEY of a state that has applied the entry `index`. */
  constructor(stored: Uint8Array | undefined, index: number) {
    const progress = stored && RaftAuditProgress.decode(stored);
    const { cursor, hash = NO_ROWS_HASH, endedMs = 0 } = progress ?? {};
    // An earlier release applies entries without moving the progress on.
    const isCurrent = progress?.index === index;
    this.#progress = { index, cursor: isCurrent ? cursor : undefined, hash, endedMs };
  }

  get isUnderWay(): boolean {
    return this.#progress.cursor !== undefined;
  }

  /** Unix time at which all rows were last found right. 0: never. */
  get endedMs(): number {
    return this.#progress.endedMs;
  }

  get row(): KvWrite {
    return putProgress(this.#progress);
  }

  /** The rows that must go with a batch. `written` must be called if the write succeeds. */
  rowsFor(changes: readonly RowHashChange[], index: number): { readonly rows: KvWrite[]; written(): void } {
    const { cursor, endedMs } = this.#progress;
    const below = cursor && { gte: NAMESPACE_RANGE.gte, lt: cursor };
    const hash = below === undefined ? NO_ROWS_HASH : sumIn(below, this.#progress.hash, changes);
    const progress = { index, cursor, hash, endedMs };
    const written = (): void => {
      this.#progress = progress;
      for (const change of this.#later === undefined ? [] : changes) this.#later?.push(change);
    };
    return { rows: cursor === undefined ? [] : [putProgress(progress)], written };
  }

  /** Reads the next `rowsMax` rows. No write may be under way at the call. */
  async read(kv: Pick<KvStore, 'scan'>, rowsMax: number): Promise<AuditPage> {
    const gte = this.#progress.cursor ?? NAMESPACE_RANGE.gte;
    const later: RowHashChange[] = [];
    this.#later = later;
    let [hash, rows, last] = [NO_ROWS_HASH, 0, gte];
    try {
      for await (const [key, value] of kv.scan({ gte, lt: NAMESPACE_RANGE.lt, limit: rowsMax })) {
        [hash, rows, last] = [addHash(hash, rowHash(key, value)), rows + 1, key];
      }
    } catch (error) {
      this.#later = undefined;
      throw error;
    }
    return {
      range: { gte, lt: rows < rowsMax ? NAMESPACE_RANGE.lt : Uint8Array.of(...last, 0) },
      hash,
      later,
    };
  }

  /**
   * Moves past `page`. No write may be under way. After the last page, returns the hash of all
   * rows.
   */
  pass({ range, hash, later }: AuditPage): number | undefined {
    this.#later = undefined;
    const before = this.isUnderWay ? this.#progress.hash : NO_ROWS_HASH;
    const sum = sumIn(range, addHash(before, hash), later);
    const isLast = compareBytes(range.lt, NAMESPACE_RANGE.lt) === 0;
    this.#progress = { ...this.#progress, cursor: isLast ? undefined : range.lt, hash: sum };
    return isLast ? sum : undefined;
  }

  /** All rows were found right. No write may be under way. */
  end(nowMs: number): void {
    this.#progress = { ...this.#progress, cursor: undefined, endedMs: Math.max(0, Math.floor(nowMs)) };
  }
}

function putProgress(progress: RaftAuditProgress): KvWrite {
  return { type: 'put', key: AUDIT_KEY, value: encode(RaftAuditProgress, progress) };
}
