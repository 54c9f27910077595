import type { Piece } from './extents.ts';

/** `data` may be longer than `length`. */
type Run = Piece & { readonly length: number };

/** A range of file bytes and its place in a block that will be stored. */
export interface PlannedExtent {
  readonly offset: number;
  readonly length: number;
  readonly blockOffset: number;
}

export interface PlannedBlock {
  readonly data: Uint8Array;
  readonly extents: readonly PlannedExtent[];
}

export const wholeBlock = (data: Uint8Array, offset = 0): PlannedBlock => ({
  data,
  extents: [{ offset, length: data.length, blockOffset: 0 }],
});

/**
 * Packs ranges into blocks, in order of offset and without splitting a range. So the scattered
 * small writes of one flush need only one block. A range that has a block to itself is not copied.
 */
export function cutIntoBlocks(runs: Iterable<Run>, blockSizeBytes: number): PlannedBlock[] {
  const blocks: PlannedBlock[] = [];
  let pack: Run[] = [];
  let packed = 0;
  const close = (): void => {
    if (pack.length > 0) blocks.push(packBlock(pack, packed));
    pack = [];
    packed = 0;
  };
  for (const run of runs) {
    if (packed + run.length > blockSizeBytes) close();
    pack.push(run);
    packed += run.length;
  }
  close();
  return blocks;
}

function packBlock(runs: readonly Run[], length: number): PlannedBlock {
  const only = runs.length === 1 ? runs[0]! : undefined;
  const data = only ? only.data.subarray(0, only.length) : new Uint8Array(length);
  const extents: { offset: number; length: number; blockOffset: number }[] = [];
  let at = 0;
  for (const run of runs) {
    if (!only) data.set(run.data.subarray(0, run.length), at);
    const last = extents.at(-1);
    if (last && last.offset + last.length === run.offset) last.length += run.length;
    else extents.push({ offset: run.offset, length: run.length, blockOffset: at });
    at += run.length;
  }
  return { data, extents };
}
