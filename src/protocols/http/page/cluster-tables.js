// @ts-check
/** Rows of the tables of the cluster view. */
import { byId, bytes, cell, make, note, remark, tableRow, timeOf, update, warning } from './dom.js';
import { paint } from './ring.js';

/**
 * @typedef {import('./cluster.js').Server} Server
 * @typedef {import('./cluster.js').Ring} Ring
 * @typedef {import('./cluster.js').Rate} Rate
 * @typedef {import('./cluster.js').Fault} Fault
 * @typedef {import('./cluster.js').ServerPoint} ServerPoint
 */

/** @type {Record<string, string | undefined>} */
const MARKS = {
  ok: 'good',
  degraded: 'warn',
  starting: 'warn',
  stopping: 'warn',
  warning: 'warn',
  unknown: 'warn',
};

/** What the cluster does about a fault, for the table that it concerns. */
const LEAD_ACTIONS = new Map([
  ['handed-over', 'has handed over the lead'],
  ['kept-lead', 'no sound follower can lead'],
]);
const REPAIR_STATES = new Map([
  ['waiting', 'its replica waits for repair'],
  ['fetching', 'it fetches the metadata from the leader'],
]);
const RING_ACTIONS = new Map([
  ['left-ring', 'out of the ring'],
  ['kept-in-ring', 'the ring cannot spare it'],
  ['avoided', 'reads and writes go around it'],
]);

/**
 * Gives the body of a table these rows. Each cell gets the name of its column, which a narrow
 * screen shows above the value.
 * @param {string} id
 * @param {HTMLTableRowElement[]} rows
 * @param {string} [nothing] what the table says if it has no rows
 */
export function showRows(id, rows, nothing) {
  const body = byId(id);
  const heads = body.closest('table')?.tHead?.rows[0]?.cells;
  if (rows.length === 0 && nothing !== undefined) {
    return update(
      body,
      tableRow(make('td', { colspan: String(heads?.length), class: 'long empty' }, nothing)),
    );
  }
  for (const value of rows.flatMap((row) => [...row.cells].slice(1))) {
    if (value.colSpan === 1) value.dataset.label = heads?.[value.cellIndex]?.textContent ?? '';
  }
  update(body, ...rows);
}

/** @param {string} health */
export const mark = (health, text = health) =>
  make('span', { class: `mark ${MARKS[health] ?? 'bad'}` }, text);

/** @param {string | number | undefined} value */
export const number = (value) => cell('number', value === undefined ? '–' : String(value));

/** @param {import('./cluster.js').Finding} finding */
export const findingItem = ({ state, what, advice }) => make('li', {}, mark(state, what), ...note(advice));

/** @param {import('./cluster.js').Event} event */
export const eventRow = ({ atUnixMs, state, what, advice }) =>
  tableRow(
    cell('time', timeOf(atUnixMs)),
    cell('long', mark(state, what)),
    make('td', { class: advice === undefined ? 'none' : 'long' }, advice ?? '–'),
  );

/**
 * Names each fault for which the cluster has taken one of these actions.
 * @param {Fault[]} faults
 * @param {Map<string, string>} texts
 */
const faultMarks = (faults, texts) =>
  faults.flatMap(({ part, kind, actions }) => {
    const done = actions.flatMap((action) => texts.get(action) ?? []).join(', ');
    return done === '' ? [] : [make('div', {}, warning(`${part}: ${kind}`), ...note(done))];
  });

/** @param {Rate | undefined} rate */
function rateCell(rate) {
  if (rate === undefined) return number(undefined);
  const { perSecond, meanMs } = rate;
  const latency = meanMs === undefined ? 'idle' : `${meanMs.toFixed(1)} ms`;
  return cell('number', `${perSecond.toFixed(perSecond < 10 ? 1 : 0)}/s`, remark(latency));
}

/**
 * @param {Server} server
 * @param {ServerPoint} load
 * @param {number | undefined} behind
 * @param {Fault[]} faults
 */
export function raftRow({ id, raft, health, metadataRepair }, { commits, reads }, behind, faults) {
  const role = raft?.role ?? health;
  return make(
    'tr',
    { class: health === 'down' && 'down' },
    make('th', { scope: 'row' }, id),
    make(
      'td',
      {},
      role === 'leader' ? make('strong', {}, role) : raft === null ? mark(role) : role,
      ...note(REPAIR_STATES.get(metadataRepair?.state ?? '')),
      ...faultMarks(faults, LEAD_ACTIONS),
    ),
    number(raft?.term),
    raft === null && behind !== undefined
      ? cell('number', String(behind), ...note('receives none'))
      : number(behind),
    rateCell(commits),
    rateCell(reads),
  );
}

/**
 * @param {import('./cluster.js').BlockNode} node
 * @param {ServerPoint} load
 * @param {object} seen
 * @param {boolean} seen.allLack whether every block lacks a copy
 * @param {Fault[]} seen.faults
 * @param {number | undefined} seen.delayMs what clients wait for 256 KiB
 */
export function nodeRow({ id, ring, color }, { gets, puts }, { allLack, faults, delayMs }) {
  const name = make('th', { scope: 'row' }, paint(make('span', { class: 'swatch' }), color), id);
  if (ring === null) {
    const text = 'Its copies are out of reach. The red arcs have gone to the nodes that are up.';
    const state = make('td', { colspan: '5', class: 'long' }, mark('down'), ...note(text));
    return make('tr', { class: 'down' }, name, number('0 %'), state);
  }
  const progress = [
    ...faultMarks(faults, RING_ACTIONS),
    ...progressOf(ring, allLack ? ring.blocks : ring.underReplicated),
  ];
  return tableRow(
    name,
    number(`${(ring.share * 100).toFixed(1)} %`),
    progress.length === 0 ? cell('none', '–') : cell('long', ...progress),
    cell('long', ...capacityOf(ring)),
    rateCell(gets),
    rateCell(puts),
    delayMs === undefined ? number(undefined) : cell('number', `${delayMs} ms`, ...note('for 256 KiB')),
  );
}

/**
 * Repairs and drains.
 * @param {Ring} ring
 * @param {number} lacking blocks of this node that lack a copy
 */
function progressOf({ mode, drain, repair, readOnly }, lacking) {
  const parts = [];
  if (readOnly) parts.push('full: accepts no blocks');
  if (mode === 'drained') parts.push('all blocks handed over');
  if (mode === 'draining') {
    const left = drain && `${drain.blocksLeft} blocks (${bytes(drain.bytesLeft)}) left`;
    parts.push(`drain: ${left ?? 'counting the blocks'}`);
  }
  if (lacking > 0) parts.push(`${lacking} ${lacking === 1 ? 'block lacks' : 'blocks lack'} a copy`);
  const lines = parts.map((part) => make('div', {}, part));
  if (!repair?.walking) return lines;
  const { checkedBlocks, totalBlocks } = repair;
  const text = `repair: ${checkedBlocks} of ${totalBlocks} blocks compared`;
  const max = String(Math.max(1, totalBlocks));
  const bar = make('progress', { max, value: String(checkedBlocks), 'aria-label': text });
  return [...lines, bar, ...note(text)];
}

/** @param {Ring} ring */
function capacityOf({ usedBytes, availableBytes, blocks }) {
  const total = Math.max(1, usedBytes + availableBytes);
  const text = `${bytes(usedBytes)} used, ${bytes(availableBytes)} free`;
  return [
    make('meter', { min: '0', max: String(total), value: String(usedBytes), 'aria-label': text }),
    ...note(`${text}, ${blocks} ${blocks === 1 ? 'block' : 'blocks'}`),
  ];
}

/** @param {Server} server */
export function serverRow({ id, address, roles, health, detail, uptimeMs, rssBytes, version }) {
  return make(
    'tr',
    { class: health === 'down' && 'down' },
    make('th', { scope: 'row' }, id, ...note(address)),
    make('td', {}, roles.join(', ') || '–', ...note(version && `version ${version}`)),
    make('td', {}, mark(health), ...note(detail)),
    number(rssBytes === undefined ? undefined : bytes(rssBytes)),
    number(uptimeMs === undefined ? undefined : duration(uptimeMs)),
  );
}

/** @param {number} ms */
function duration(ms) {
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 60) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} d`;
}
