/**
 * Writes count for this long. It is below the floor of history, so a removal after them is safe.
 */
export const DEMAND_WINDOW_MS = 300_000;
/** Reports that are closer together share a sample. */
const SAMPLE_MS = 1_000;

interface NodeReport {
  readonly usedBytes: number;
  /** Since the start of the node. */
  readonly refusedPuts: number | undefined;
}

/** The space that writes have lately asked of one block node, as its reports show it. */
export class WriteDemand {
  /** The sum of all decreases of the used bytes. */
  freedBytes = 0;
  /** Oldest first. */
  readonly #growth: { readonly atMs: number; bytes: number }[] = [];
  #last: NodeReport | undefined;
  #refusedMs = Number.NEGATIVE_INFINITY;

  /** The time of the last put that lacked room. */
  get refusedMs(): number {
    return this.#refusedMs;
  }

  note(report: NodeReport, nowMs: number): void {
    const last = this.#last ?? report;
    this.#last = report;
    if ((report.refusedPuts ?? 0) > (last.refusedPuts ?? 0)) this.#refusedMs = nowMs;
    while ((this.#growth[0]?.atMs ?? nowMs) < nowMs - DEMAND_WINDOW_MS) this.#growth.shift();
    const bytes = report.usedBytes - last.usedBytes;
    this.freedBytes += Math.max(0, -bytes);
    if (bytes <= 0) return;
    const newest = this.#growth.at(-1);
    if (newest !== undefined && nowMs - newest.atMs < SAMPLE_MS) newest.bytes += bytes;
    else this.#growth.push({ atMs: nowMs, bytes });
  }

  /** In the window before the last report. */
  writtenBytes(): number {
    return this.#growth.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The latest time since which more than `bytes` were written. Undefined: none in the window. */
  sinceMs(bytes: number): number | undefined {
    let sum = 0;
    for (const sample of this.#growth.toReversed()) {
      sum += sample.bytes;
      if (sum > bytes) return sample.atMs;
    }
    return undefined;
  }
}
