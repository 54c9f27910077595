// @ts-check
import { number, showRows } from './cluster-tables.js';
import { byId, bytes, cell, make, remark, tableRow } from './dom.js';

/**
 * What the leader tells of a tier, and what a block node has done for tiers since its start.
 * @typedef {{
 *   name: string, place: string, state: string, blocks: number, contentBytes: number,
 *   storedBytes: number, margin: number | null
 * }} Tier
 * @typedef {{ converted: number, rebuilt: number, drained: number }} TierWork
 */

/**
 * @param {Tier[]} tiers
 * @param {TierWork[]} works
 */
export function showTiers(tiers, works) {
  const sum = (/** @type {keyof TierWork} */ name) => works.reduce((total, work) => total + work[name], 0);
  byId('tiers-part').hidden = tiers.length === 0;
  const rows = tiers.map(({ name, place, state, blocks, contentBytes, storedBytes, margin }) =>
    tableRow(
      make('th', { scope: 'row' }, name, remark(place)),
      make('td', {}, state),
      number(blocks),
      number(bytes(contentBytes)),
      number(bytes(storedBytes)),
      number(margin === null ? '–' : Math.max(0, margin)),
      cell(
        'long',
        state === 'active'
          ? `${sum('converted')} converted, ${sum('rebuilt')} fragments rebuilt`
          : `${sum('drained')} drained`,
      ),
    ),
  );
  showRows('tiers', rows);
}
