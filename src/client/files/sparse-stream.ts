import { Hole, type Part } from '../../base/parts.ts';
import { STREAM_READ_BYTES } from './limits.ts';

/** The bytes in [from, to) of a file. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

/** A shorter hole is read with the data around it, because that keeps the prefetch going. */
const SKIPPED_HOLE_BYTES_MIN = STREAM_READ_BYTES;
/** Spans of data that one read of the stream covers. They are in memory meanwhile. */
const SPANS_PER_READ_MAX = 4096;

/**
 * The parts of `whole`. `data` has the spans in it that are no holes, in their order. `read` gives
 * all bytes of a span, also those of its holes.
 */
export async function* sparseStream(
  whole: Span,
  data: AsyncIterable<Span>,
  read: (span: Span) => AsyncIterable<Uint8Array>,
): AsyncGenerator<Part, void> {
  let at = whole.from;
  for await (const spans of neighbours(data)) {
    const around = { from: spans[0]!.from, to: spans.at(-1)!.to };
    let [next, offset] = [0, around.from];
    for await (const piece of read(around)) {
      const end = offset + piece.length;
      for (let span = spans[next]; span !== undefined && span.from < end; span = spans[++next]) {
        if (at < span.from) yield new Hole(span.from - at);
        at = Math.min(span.to, end);
        yield piece.subarray(Math.max(0, span.from - offset), at - offset);
        if (span.to > end) break;
      }
      offset = end;
    }
  }
  if (at < whole.to) yield new Hole(whole.to - at);
}

/** Groups the spans that are read together, and joins those that touch. */
async function* neighbours(data: AsyncIterable<Span>): AsyncGenerator<readonly Span[], void> {
  let spans: Span[] = [];
  for await (const span of data) {
    const last = spans.at(-1);
    if (last?.to === span.from) spans[spans.length - 1] = { from: last.from, to: span.to };
    else if (last && (span.from - last.to >= SKIPPED_HOLE_BYTES_MIN || spans.length === SPANS_PER_READ_MAX)) {
      yield spans;
      spans = [span];
    } else spans.push(span);
  }
  if (spans.length > 0) yield spans;
}
