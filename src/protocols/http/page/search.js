// @ts-check
import { demand } from './requests.js';

/** @typedef {import('./listing.js').Entry} Entry */
/** @typedef {{ looked: number, complete?: boolean, denied?: number }} Progress */

/**
 * Tells the entries below a folder whose names contain `text`, as soon as the gateway finds them.
 * The last line has `complete`.
 * @param {string} folder
 * @param {string} text
 * @param {AbortSignal} signal
 * @param {(line: Entry | Progress) => void} onLine
 */
export async function search(folder, text, signal, onLine) {
  const decoder = new TextDecoder();
  let rest = '';
  const onPiece = (/** @type {Uint8Array} */ piece) => {
    const lines = `${rest}${decoder.decode(piece, { stream: true })}`.split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) onLine(JSON.parse(line));
  };
  await demand(`/v1/search${folder}?name=${encodeURIComponent(text)}`, { signal, onPiece });
}
