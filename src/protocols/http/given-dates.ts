import { MIB } from '../../base/limits.ts';
import { LruMap } from '../../base/lru-map.ts';
import type { FileState } from './conditions.ts';

/** Memory for about 10,000 files. A date that is forgotten costs its client one download. */
const BYTES_MAX = 4 * MIB;
/** The memory of an entry, apart from its texts. */
const ENTRY_BYTES = 200;

/** What one client was told about one path. */
export interface DatesOfPath {
  /** The client gets the `Last-Modified` of this version. */
  note(file: FileState): void;
  /**
   * True if the client got the date `sec` for this version and for no other. Undefined if it is not
   * known to have got that date.
   */
  standsFor(sec: number, file: FileState): boolean | undefined;
}

/**
 * The versions that each `Last-Modified` has stood for.
 *
 * A Mac asks only by date whether its copy is current. But a date names no content: a restore, a
 * rename or an upload can give other content any date, and so can two changes within a second.
 */
export class GivenDates {
  /** `etag` is undefined once a date was given for two versions. */
  readonly #given = new LruMap<string, { readonly etag: string | undefined; readonly bytes: number }>(
    BYTES_MAX,
    ({ bytes }) => bytes,
  );

  /** `key` names the client and the path. */
  of(key: string): DatesOfPath {
    return {
      note: ({ etag, mtimeSec }) => {
        const known = this.#given.get(`${mtimeSec} ${key}`);
        if (known?.etag === etag) return;
        const bytes = ENTRY_BYTES + key.length + etag.length;
        this.#given.set(`${mtimeSec} ${key}`, { etag: known === undefined ? etag : undefined, bytes });
      },
      standsFor: (sec, { etag }) => {
        const known = this.#given.peek(`${sec} ${key}`);
        return known && known.etag === etag;
      },
    };
  }
}
