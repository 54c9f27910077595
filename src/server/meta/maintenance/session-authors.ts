import { authorRow } from '../../../core/namespace/journal/upkeep.ts';
import { HISTORY_KEY, numberOfKey, TABLE } from '../../../core/namespace/keys.ts';
import { HISTORY, SESSION } from '../../../core/namespace/rows.ts';
import type { HistoryRow } from '../../../gen/ringfs/v1/rows.ts';
import type { Row } from '../raft/snapshot-stream.ts';

/**
 * The load of a dump ends all sessions, and the journal needs their names. The history row comes
 * before them in a dump, and counts their bytes. So it is written last.
 */
export class SessionAuthors {
  #history: HistoryRow | undefined;

  holdsBack([key, value]: Row): boolean {
    if (key[0] === TABLE.history) this.#history = HISTORY.decode(value);
    return key[0] === TABLE.history;
  }

  /** The author rows for the sessions among `rows`. */
  of(rows: readonly Row[]): Row[] {
    return rows.flatMap(([key, value]) => {
      const history = key[0] === TABLE.session ? this.#history : undefined;
      const author = history && authorRow(history, numberOfKey(key), SESSION.decode(value));
      if (history === undefined || author === undefined) return [];
      history.journalBytes = (history.journalBytes ?? 0) + author[0].length + author[1].length;
      return [author];
    });
  }

  heldBack(): Row[] {
    return this.#history === undefined ? [] : [[HISTORY_KEY, HISTORY.encode(this.#history)]];
  }
}
