import type { DirtyBuffer } from '../../content/dirty-buffer.ts';
import type { Piece } from '../../content/extents.ts';

/**
 * Uncommitted writes over the committed file. In an append, offsets are relative to the end of the
 * layers below.
 */
export interface Layer {
  readonly kind: 'write' | 'append';
  readonly buffer: DirtyBuffer;
}

export interface Range {
  readonly from: number;
  readonly to: number;
}

/** Size of the file after all layers are applied to `committedSize`, oldest first. */
export function sizeWithLayers(layers: readonly Layer[], committedSize: number): number {
  let size = committedSize;
  for (const { kind, buffer } of layers) {
    size = kind === 'append' ? size + buffer.bytes : Math.max(size, buffer.end);
  }
  return size;
}

/**
 * The bytes of the layers in [from, to), and the gaps that no layer covers. Newer layers take
 * precedence. Both lists are in order of offset.
 */
export function overlay(
  layers: readonly Layer[],
  committedSize: number,
  from: number,
  to: number,
): { pieces: Piece[]; gaps: Range[] } {
  const bases: number[] = [];
  let size = committedSize;
  for (const { kind, buffer } of layers) {
    bases.push(kind === 'append' ? size : 0);
    size = kind === 'append' ? size + buffer.bytes : Math.max(size, buffer.end);
  }
  const pieces: Piece[] = [];
  let gaps: Range[] = from < to ? [{ from, to }] : [];
  for (let i = layers.length - 1; i >= 0 && gaps.length > 0; i--) {
    const base = bases[i]!;
    const left: Range[] = [];
    for (const gap of gaps) {
      let at = gap.from;
      for (const piece of layers[i]!.buffer.pieces(Math.max(0, gap.from - base), gap.to - base)) {
        const offset = piece.offset + base;
        if (offset > at) left.push({ from: at, to: offset });
        pieces.push({ offset, data: piece.data });
        at = offset + piece.data.length;
      }
      if (at < gap.to) left.push({ from: at, to: gap.to });
    }
    gaps = left;
  }
  return { pieces: pieces.sort((a, b) => a.offset - b.offset), gaps };
}
