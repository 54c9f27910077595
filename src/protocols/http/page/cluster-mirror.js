// @ts-check
import { byId, make, update } from './dom.js';

/**
 * What the leader tells of the part that the cluster has in a mirror.
 * @typedef {{ name: string, lagSeconds: number | null, late: boolean, promoted: boolean }} Peer
 * @typedef {{ role: string, source: Peer | null, standbys: Peer[] }} Mirror
 */

/** @param {Peer} peer */
function lagOf({ lagSeconds, late, promoted }) {
  const lag = lagSeconds === null ? 'no whole moment yet' : `${lagSeconds} s behind`;
  return late || promoted ? make('span', { class: 'mark warn' }, promoted ? 'promoted' : lag) : lag;
}

/**
 * @param {string} name
 * @param {...(Node | string)} value
 */
const part = (name, ...value) => make('div', {}, make('dt', {}, name), make('dd', {}, ...value));

/** @param {Mirror | undefined} mirror */
export function showMirror(mirror) {
  byId('mirror-part').hidden = mirror === undefined;
  if (mirror === undefined) return;
  const peer = (/** @type {string} */ kind, /** @type {Peer} */ each) =>
    part(kind, lagOf(each), make('span', { class: 'note' }, each.name));
  update(
    byId('mirror'),
    part('This cluster is', mirror.role),
    ...(mirror.source === null ? [] : [peer('Against its source', mirror.source)]),
    ...mirror.standbys.map((each) => peer('Standby', each)),
  );
}
