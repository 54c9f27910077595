import { INLINE_BYTES_MAX } from '../../base/limits.ts';

/**
 * A log appends to one inline extent again and again. The joined bytes get room behind them, so the
 * next append copies only its own bytes. Bytes that a view covers never change.
 */

/** For each result of `joinInline` behind which nothing was written yet, its whole memory. */
const growable = new WeakMap<Uint8Array, Uint8Array>();

/** A mount joins the same bytes twice: in the state machine, and in its cache. */
let last: { readonly head: Uint8Array; readonly tail: Uint8Array; readonly joined: Uint8Array } | undefined;

/** `head` and then `tail`, at most INLINE_BYTES_MAX together. Neither may change later. */
export function joinInline(head: Uint8Array, tail: Uint8Array): Uint8Array {
  if (last?.head === head && last.tail === tail) return last.joined;
  const length = head.length + tail.length;
  let memory = growable.get(head);
  growable.delete(head);
  if (memory === undefined || memory.length < length) {
    // Only bytes that were joined before are likely to grow again.
    memory = new Uint8Array(memory === undefined ? length : Math.min(INLINE_BYTES_MAX, 2 * length));
    memory.set(head);
  }
  memory.set(tail, head.length);
  const joined = memory.subarray(0, length);
  growable.set(joined, memory);
  last = { head, tail, joined };
  return joined;
}
