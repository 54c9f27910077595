/** So many bytes of a file that read as zeros, and take no space. */
export class Hole {
  readonly isHole = true;
  readonly length: number;

  constructor(length: number) {
    this.length = length;
  }
}

/** The content of a file in its order. A copy that passes holes on costs only the data. */
export type Part = Uint8Array | Hole;
export type Parts = AsyncIterable<Part> | Iterable<Part>;

/** An empty file that a copy fills. */
export interface PartTarget {
  write(offset: number, data: Uint8Array): unknown;
  truncate(size: number): unknown;
}

/** Writes the parts from `start` on, where the file ends. Holes stay holes. */
export async function writeParts(target: PartTarget, parts: Parts, start = 0): Promise<void> {
  let offset = start;
  let endsWithHole = false;
  for await (const part of parts) {
    if (part.length === 0) continue;
    endsWithHole = part instanceof Hole;
    if (!(part instanceof Hole)) await target.write(offset, part);
    offset += part.length;
  }
  if (endsWithHole) await target.truncate(offset);
}
