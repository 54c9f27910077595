import { listSchedules, listSnapshots, readHistory } from '../../../core/namespace/history/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import type { Schedule, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { HistoryRow } from '../../../gen/ringfs/v1/rows.ts';

interface Lists {
  /** Both by name. */
  readonly snapshots: readonly Snapshot[];
  readonly schedules: readonly Schedule[];
}

export interface Contents extends Lists {
  readonly totals: HistoryRow;
}

/** The snapshots and schedules. Their rows are read again only after one of them has changed. */
export class Catalog {
  readonly #state: RowSource;
  #known: Lists & { readonly version: number } = { version: 0, snapshots: [], schedules: [] };

  constructor(state: RowSource) {
    this.#state = state;
  }

  /** At least as new as the rows at the call. */
  async read(): Promise<Contents> {
    const totals = await readHistory(this.#state);
    if (totals.version > this.#known.version) {
      const [snapshots, schedules] = await Promise.all([
        listSnapshots(this.#state),
        listSchedules(this.#state),
      ]);
      if (totals.version > this.#known.version) {
        this.#known = { version: totals.version, snapshots, schedules };
      }
    }
    return { snapshots: this.#known.snapshots, schedules: this.#known.schedules, totals };
  }
}
