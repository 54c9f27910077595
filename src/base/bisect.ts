/** Binary search. `holds` must be false up to some index, and true from there. Else the length. */
export function firstIndexWhere<T>(
  sorted: ArrayLike<T>,
  holds: (item: T) => boolean,
  length = sorted.length,
): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(sorted[middle]!)) high = middle;
    else low = middle + 1;
  }
  return low;
}
