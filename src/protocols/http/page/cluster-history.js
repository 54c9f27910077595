// @ts-check
import { bytes, dateOf, note, remark, showTiles, warning } from './dom.js';

/**
 * What the leader tells of history and snapshots.
 * @typedef {{
 *   retentions: { keepSeconds: number }[], oldest?: { sec: number }, heldBytes: number,
 *   rowBytes: number, hasGivenWay: boolean
 * }} History
 */

const UNITS = Object.entries({ d: 86_400, h: 3_600, min: 60, s: 1 });

/** @param {number} seconds */
function spanOf(seconds) {
  const [unit, length] = UNITS.find(([, each]) => seconds % each === 0) ?? ['s', 1];
  return `${seconds / length} ${unit}`;
}

/**
 * @param {History} history
 * @returns {[string, ...(Node | string)[]][]}
 */
function partsOf({ retentions, oldest, heldBytes, rowBytes, hasGivenWay }) {
  const keeps = retentions.map(({ keepSeconds }) => keepSeconds);
  const longest = Math.max(0, ...keeps);
  const differs = keeps.some((seconds) => seconds !== longest);
  const advice = longest === 0 ? 'see: ringfs retention list' : differs ? 'less in some folders' : '';
  // Rounded up, so that the time can be used as it is shown.
  const from = oldest === undefined ? 'no moment' : dateOf((oldest.sec + 1) * 1000);
  return [
    ['History is kept for', longest === 0 ? 'no time' : spanOf(longest), ...note(advice)],
    hasGivenWay ? ['It goes back to', warning(from), ...note('space was short')] : ['It goes back to', from],
    ['Blocks of the past', bytes(heldBytes), ...note('with snapshots, before copies')],
    ['Metadata of history', bytes(rowBytes), ...note('an estimate')],
  ];
}

/** @param {History | undefined} history */
export function showHistory(history) {
  showTiles(
    'history',
    history ? partsOf(history) : [['History', 'unknown', remark('no leader has told it')]],
  );
}
