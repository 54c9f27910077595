import { readMoment, snapshotOfMoment } from '../../../../core/namespace/history/moments.ts';
import {
  listRetentions,
  listSchedules,
  listSnapshots,
  readHistory,
} from '../../../../core/namespace/history/read.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import type { Retention, Schedule, Snapshot } from '../../../../gen/ringfs/v1/namespace.ts';
import type { HistoryRow } from '../../../../gen/ringfs/v1/rows.ts';

interface Lists {
  /** Both by name. */
  readonly snapshots: readonly Snapshot[];
  readonly schedules: readonly Schedule[];
  readonly retentions: readonly Retention[];
}

export interface Contents extends Lists {
  readonly totals: HistoryRow;
}

/** The snapshots, schedules and retentions. They are read again only after one has changed. */
export class Catalog {
  readonly #state: RowSource;
  readonly #onChange: (totals: HistoryRow) => void;
  #known: Lists = { snapshots: [], schedules: [], retentions: [] };
  #version = 0;

  /** `onChange` is called when a read finds a change. */
  constructor(state: RowSource, onChange: (totals: HistoryRow) => void) {
    this.#state = state;
    this.#onChange = onChange;
  }

  /** At least as new as the rows at the call. */
  async read(): Promise<Contents> {
    const totals = await readHistory(this.#state);
    if (totals.version > this.#version) {
      const [snapshots, schedules, retentions] = await Promise.all([
        listSnapshots(this.#state),
        listSchedules(this.#state),
        listRetentions(this.#state),
      ]);
      if (totals.version > this.#version) {
        this.#known = { snapshots, schedules, retentions };
        this.#version = totals.version;
        this.#onChange(totals);
      }
    }
    return { ...this.#known, totals };
  }

  /** The snapshot of a moment, or the moment of history. Undefined: it is not kept. */
  async at(index: number): Promise<Snapshot | undefined> {
    const moment = await readMoment(this.#state, index);
    if (moment !== undefined) return snapshotOfMoment(moment);
    return (await this.read()).snapshots.find((snapshot) => snapshot.moment === index);
  }
}
