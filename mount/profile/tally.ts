/** Sums of the operations of a mount in one span of time. All types here travel as JSON. */

/** The sender of a request. Null: the kernel or the driver does not tell. */
export interface Whose {
  readonly pid: number | null;
  readonly program: string | null;
  readonly uid: number | null;
}

/** One operation: a finished one, or one that still waits. */
export interface TimedOperation extends Whose {
  readonly operation: string;
  readonly ino: number | null;
  readonly ms: number;
}

export interface Sums {
  count: number;
  totalMs: number;
  maxMs: number;
  /** Read or written. */
  bytes: number;
  /** Failures by errno, such as ENOENT. */
  errors: Record<string, number>;
}

/** The operations of one kind by one process. */
export interface ProfileRow extends Whose, Sums {
  readonly operation: string;
}

export interface ProfileWindow {
  readonly ms: number;
  readonly rows: readonly ProfileRow[];
  /** Slowest first. */
  readonly slowest: readonly TimedOperation[];
  /** Operations without a reply at the end of the window, longest first. */
  readonly waiting: readonly TimedOperation[];
}

export interface Outcome {
  readonly errno?: string | undefined;
  readonly bytes?: number;
}

/** Limits the operations of a profile. A missing field allows all. */
export interface ProfileFilter {
  readonly pid?: number | undefined;
  readonly uid?: number | undefined;
}

/** Further rows lose their pid. After as many more, they lose their program and user too. */
const ROWS_MAX = 8_192;
const SLOWEST_MAX = 10;

export const noSums = (): Sums => ({ count: 0, totalMs: 0, maxMs: 0, bytes: 0, errors: {} });

export function addSums(to: Sums, more: Sums): void {
  to.count += more.count;
  to.totalMs += more.totalMs;
  to.maxMs = Math.max(to.maxMs, more.maxMs);
  to.bytes += more.bytes;
  for (const [errno, count] of Object.entries(more.errors)) {
    to.errors[errno] = (to.errors[errno] ?? 0) + count;
  }
}

export const passes = ({ pid, uid }: Whose, filter: ProfileFilter): boolean =>
  (filter.pid ?? pid) === pid && (filter.uid ?? uid) === uid;

/** Its size is bounded, however long it counts. */
export class Tally {
  readonly #rows = new Map<string, ProfileRow>();
  readonly #slowest: TimedOperation[] = [];

  get rows(): readonly ProfileRow[] {
    return [...this.#rows.values()];
  }

  get slowest(): readonly TimedOperation[] {
    return this.#slowest;
  }

  add(done: TimedOperation, { errno, bytes = 0 }: Outcome): void {
    const { ms } = done;
    const errors = errno === undefined ? {} : { [errno]: 1 };
    addSums(this.#rowOf(done.operation, done), { count: 1, totalMs: ms, maxMs: ms, bytes, errors });
    this.#rank(done);
  }

  /** Adds what another tally has counted. */
  merge({ rows, slowest }: Pick<ProfileWindow, 'rows' | 'slowest'>): void {
    for (const row of rows) addSums(this.#rowOf(row.operation, row), row);
    for (const done of slowest) this.#rank(done);
  }

  #rank(done: TimedOperation): void {
    if (done.ms <= (this.#slowest[SLOWEST_MAX - 1]?.ms ?? -1)) return;
    this.#slowest.push(done);
    this.#slowest.sort((a, b) => b.ms - a.ms).splice(SLOWEST_MAX);
  }

  #rowOf(operation: string, { pid, program, uid }: Whose): ProfileRow {
    const key = `${operation} ${pid} ${uid} ${program}`;
    const known = this.#rows.get(key);
    if (known !== undefined) return known;
    const { size } = this.#rows;
    if (size >= ROWS_MAX && pid !== null) return this.#rowOf(operation, { pid: null, program, uid });
    if (size >= 2 * ROWS_MAX && (program ?? uid) !== null) {
      return this.#rowOf(operation, { pid: null, program: null, uid: null });
    }
    const row = { operation, pid, program, uid, ...noSums() };
    this.#rows.set(key, row);
    return row;
  }
}
