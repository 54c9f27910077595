// @ts-check
import { showRows } from './cluster-tables.js';
import { byId, bytes, make } from './dom.js';

/**
 * What the leader tells of a tier, and what a block node has done for tiers since its start.
 * @typedef {{
 *   name: string, place: string, state: string, blocks: number, contentBytes: number,
 *   storedBytes: number, margin: number | null
 * }} Tier
 * @typedef {{ converted: number, rebuilt: number, drained: number }} TierWork
 */

const number = (/** @type {string | number} */ value) => make('td', { class: 'number' }, String(value));

/**
 * @param {Tier[]} tiers
 * @param {TierWork[]} works
 */
export function showTiers(tiers, works) {
  const sum = (/** @type {keyof TierWork} */ name) => works.reduce((total, work) => total + work[name], 0);
  byId('tiers-part').hidden = tiers.length === 0;
  const rows = tiers.map(({ name, place, state, blocks, contentBytes, storedBytes, margin }) =>
    make(
      'tr',
      {},
      make('th', { scope: 'row' }, name, make('span', { class: 'note' }, place)),
      make('td', {}, state),
      number(blocks),
      number(bytes(contentBytes)),
      number(bytes(storedBytes)),
      number(margin === null ? '–' : Math.max(0, margin)),
      make(
        'td',
        { class: 'long' },
        state === 'active'
          ? `${sum('converted')} converted, ${sum('rebuilt')} fragments rebuilt`
          : `${sum('drained')} drained`,
      ),
    ),
  );
  showRows('tiers', rows);
}
