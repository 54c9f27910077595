// @ts-check
import { byId, remark, showTiles, warning } from './dom.js';

/**
 * What the leader tells of the part that the cluster has in a mirror.
 * @typedef {{ name: string, lagSeconds: number | null, late: boolean, promoted: boolean }} Peer
 * @typedef {import('./dom.js').Tile} Tile
 * @typedef {{ role: string, source: Peer | null, standbys: Peer[] }} Mirror
 */

/** @param {Peer} peer */
function lagOf({ lagSeconds, late, promoted }) {
  const lag = lagSeconds === null ? 'no whole moment yet' : `${lagSeconds} s behind`;
  return late || promoted ? warning(promoted ? 'promoted' : lag) : lag;
}

/** @param {Mirror | undefined} mirror */
export function showMirror(mirror) {
  byId('mirror-part').hidden = mirror === undefined;
  if (mirror === undefined) return;
  /** @type {(kind: string, each: Peer) => Tile} */
  const peer = (kind, each) => [kind, lagOf(each), remark(each.name)];
  showTiles('mirror', [
    ['This cluster is', mirror.role],
    ...(mirror.source === null ? [] : [peer('Against its source', mirror.source)]),
    ...mirror.standbys.map((each) => peer('Standby', each)),
  ]);
}
