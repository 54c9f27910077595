interface Range {
  readonly offset: number;
  readonly length: number;
}

/** A range that covers `items`. */
export interface Run<T> {
  readonly offset: number;
  length: number;
  readonly items: T[];
}

/** Joins the items whose ranges are at most `gapMax` apart. The runs are sorted by offset. */
export function runsOf<T>(items: readonly T[], rangeOf: (item: T) => Range, gapMax = 0): Run<T>[] {
  const runs: Run<T>[] = [];
  for (const item of items.toSorted((a, b) => rangeOf(a).offset - rangeOf(b).offset)) {
    const { offset, length } = rangeOf(item);
    const last = runs.at(-1);
    if (last !== undefined && offset <= last.offset + last.length + gapMax) {
      last.length = Math.max(last.length, offset + length - last.offset);
      last.items.push(item);
    } else runs.push({ offset, length, items: [item] });
  }
  return runs;
}
