import { assert } from '../../base/assert.ts';
import { concatBytes } from '../../base/bytes.ts';
import { INLINE_BYTES_MAX } from '../../base/limits.ts';
import { inlineExtent } from '../../content/extents.ts';
import type { Extent, Op } from '../../gen/ringfs/v1/namespace.ts';
import { appendExtents, writeExtents } from './op.ts';
import type { WriteSlice } from './write-slice.ts';

/** The extents of a stored slice. The offsets of an append are relative to its start. */
function sliceExtents(slice: WriteSlice): Extent[] {
  const { storage } = slice;
  assert(storage.state !== 'waiting', 'the slice is not stored');
  if (storage.state === 'inline') return inlineExtents(slice);
  if (storage.state === 'packable') return packableExtents(slice);
  return storage.upload.extents();
}

function inlineExtents(slice: WriteSlice): Extent[] {
  const out: Extent[] = [];
  for (const run of slice.buffer.runs()) {
    const data = run.data.subarray(0, run.length);
    const last = out.at(-1);
    if (last && last.offset + last.length === run.offset) {
      out[out.length - 1] = inlineExtent(last.offset, concatBytes([last.inline, data]));
    } else {
      out.push(inlineExtent(run.offset, data));
    }
  }
  return out;
}

function packableExtents(slice: WriteSlice): Extent[] {
  const out: Extent[] = [];
  for (const { offset, length, data } of slice.buffer.runs()) {
    for (let at = 0; at < length; at += INLINE_BYTES_MAX) {
      const extent = inlineExtent(offset + at, data.subarray(at, Math.min(length, at + INLINE_BYTES_MAX)));
      extent.packable = true;
      out.push(extent);
    }
  }
  return out;
}

export function sliceOp(slice: WriteSlice, ino: number): Op {
  const extents = sliceExtents(slice);
  const { mtime, clearSuidSgid } = slice;
  if (slice.kind === 'append') return appendExtents({ ino, extents, mtime, clearSuidSgid });
  return writeExtents({ ino, extents, mtime, clearSuidSgid, keepSize: false, keepTimes: false });
}
