// @ts-check
import { Refusal } from './requests.js';

/** @typedef {import('./listing.js').Entry} Entry */
/** @typedef {{ looked: number, complete?: boolean, denied?: number }} Progress */

/**
 * Entries below a folder whose names contain `text`, as soon as the gateway finds them.
 * @param {string} folder
 * @param {string} text
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<Entry | Progress, void>}
 */
export async function* search(folder, text, signal) {
  const response = await fetch(`/v1/search${folder}?name=${encodeURIComponent(text)}`, { signal });
  if (!response.ok) throw new Refusal(response.status, await response.json().catch(() => undefined));
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const { done, value = '' } = (await reader?.read()) ?? { done: true };
    if (done) return;
    const lines = `${rest}${value}`.split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) yield JSON.parse(line);
  }
}
