// @ts-check
/** The alerts and the scheduled backups. Commands set them, because they need secrets. */
import { mark } from './cluster-tables.js';
import { bytes, cell, counted, dateOf, make, note, spanOf, tableRow, timeOf, warning } from './dom.js';
import { button, cardTable, loader, replaceRows } from './forms.js';
import { ask, sentence } from './requests.js';

/**
 * @typedef {{
 *   mail?: string, webhook?: string, heartbeat?: string, name: string, delaySeconds: number,
 *   backupWithinSeconds: number, failures: { channel: string, reason: string }[]
 * }} Channels
 * @typedef {{ alerts: Channels | null, hasLeader: boolean, problems: { what: string, advice: string }[] }} Alerts
 * @typedef {{ beganMs: number, server: string }} Run
 * @typedef {{
 *   place: string, endpoint: string | null, hasPassword: boolean, plan: string, last: Run | null,
 *   failure: { what: string, advice: string } | null, running: Run | null, nextMs: number | null
 * }} Schedule
 * @typedef {import('./cluster-backups.js').Backups & { schedules: Schedule[], isLocked: boolean }} Backups
 */

const CHANNELS = /** @type {const} */ ([
  ['mail', 'Mail'],
  ['webhook', 'Webhook'],
  ['heartbeat', 'Heartbeat'],
]);

/**
 * Draws an answer with its time, and a button that asks again.
 * @param {HTMLElement} part
 * @param {string} path
 * @param {(content: HTMLElement, answer: any) => void} draw
 */
function showAnswer(part, path, draw) {
  const load = loader(part);
  const [asOf, content] = [make('span', { class: 'note' }), make('div')];
  const refresh = () =>
    load(path, async (signal) => {
      const answer = await ask(path, { signal });
      return () => {
        asOf.textContent = `As of ${timeOf(Date.now())}`;
        draw(content, answer);
      };
    });
  part.append(make('div', { class: 'toolbar' }, asOf, button('Refresh', refresh)), content);
  refresh();
}

export const showAlerts = (/** @type {HTMLElement} */ part) => showAnswer(part, '/v1/alerts', drawAlerts);
export const showBackups = (/** @type {HTMLElement} */ part) => showAnswer(part, '/v1/backups', drawBackups);

/**
 * @param {HTMLElement} content
 * @param {Alerts} answer
 */
function drawAlerts(content, { alerts, hasLeader, problems }) {
  const items = problems.map(({ what, advice }) => make('li', {}, warning(sentence(what)), ...note(advice)));
  const none = make('li', {}, mark('ok', 'There is no problem to report.'));
  const expected = alerts?.backupWithinSeconds
    ? ` A backup is expected within ${spanOf(alerts.backupWithinSeconds * 1000)}.`
    : '';
  const rule =
    alerts?.name &&
    `A problem is reported once it has lasted for ${spanOf(alerts.delaySeconds * 1000)}.${expected} `;
  content.replaceChildren(
    make('h3', {}, 'Problems now'),
    make('ul', { id: 'problems', class: 'findings' }, ...(items.length === 0 ? [none] : items)),
    make('h3', {}, 'Who is told'),
    cardTable('channels', 'Channels of the alerts', ['Channel', 'Goes to', 'State']),
    make('p', { class: 'note below' }, `${rule ?? ''}Change this on a server with: ringfs alert set`),
  );
  const row = (/** @type {string} */ title, /** @type {string} */ to, /** @type {string} */ channel) => {
    const failure = alerts?.failures.find((each) => each.channel === channel);
    const state = failure
      ? [warning('It fails'), ...note(sentence(failure.reason))]
      : ['No failure is known'];
    return tableRow(
      make('th', { scope: 'row', class: 'long' }, title),
      cell('long', to),
      cell('long', ...state),
    );
  };
  const rows = CHANNELS.flatMap(([channel, title]) =>
    alerts?.[channel] ? [row(title, alerts[channel], channel)] : [],
  );
  if (alerts?.failures.some(({ channel }) => channel === 'settings'))
    rows.push(row('All', 'unknown', 'settings'));
  replaceRows(
    'channels',
    rows,
    hasLeader
      ? 'No alerts are set, so nobody is told of a problem.'
      : 'This is unknown while the servers have no leader.',
  );
}

/**
 * @param {HTMLElement} content
 * @param {Backups} answer
 */
function drawBackups(content, { lastBackups, schedules, isLocked, nowMs }) {
  if (lastBackups === null) {
    const why =
      'The cluster does not show its backups to this gateway, which has the key of a client. Or it needs: ringfs cluster upgrade';
    return content.replaceChildren(make('p', {}, why));
  }
  content.replaceChildren(
    make('h3', {}, 'Schedules'),
    cardTable('schedules', 'Scheduled backups', ['Place', 'Last result', 'Next run']),
    make('p', { class: 'note below' }, 'Change them on a server with: ringfs backup schedule'),
    make('h3', {}, 'Newest backups'),
    cardTable('newest-backups', 'Newest backups', ['Folder', 'Made', 'Size']),
  );
  const nothing = isLocked
    ? 'No backups are made, because the key of the leader does not open their schedules. Set them again.'
    : 'No backup is scheduled.';
  replaceRows(
    'schedules',
    schedules.map((each) => scheduleRow(each, nowMs)),
    nothing,
  );
  const rows = lastBackups.map(({ path, timeMs, files, bytes: size }) =>
    tableRow(
      make('th', { scope: 'row', class: 'long' }, path === '/' ? 'All files' : path),
      cell('long', `${spanOf(nowMs - timeMs)} ago`, ...note(dateOf(timeMs))),
      cell('long', `${bytes(size)} in ${counted(files, 'file')}`),
    ),
  );
  replaceRows('newest-backups', rows, 'The cluster knows of no backup.');
}

/**
 * @param {Schedule} schedule
 * @param {number} nowMs
 */
function scheduleRow({ place, endpoint, hasPassword, plan, last, failure, running, nextMs }, nowMs) {
  const made = last && `began ${spanOf(nowMs - last.beganMs)} ago on ${last.server}, ${dateOf(last.beganMs)}`;
  const result = failure
    ? [
        mark('failure', 'Failed'),
        ...note(sentence(failure.what)),
        ...note(failure.advice),
        ...note(made && `The last backup ${made}`),
      ]
    : made
      ? [mark('ok', 'Done'), ...note(`It ${made}`)]
      : [warning('No backup yet')];
  const next = running
    ? [`Running on ${running.server}`, ...note(`since ${dateOf(running.beganMs)}`)]
    : nextMs === null
      ? [warning('None'), ...note('This restored cluster makes no backups before its take-over.')]
      : nextMs <= nowMs
        ? ['Now']
        : [`in ${spanOf(nextMs - nowMs)}`, ...note(dateOf(nextMs))];
  const where = `${place}${endpoint ? ` at ${endpoint}` : ''}`;
  return tableRow(
    make(
      'th',
      { scope: 'row', class: 'long' },
      where,
      ...note(`Saves ${plan}${hasPassword ? '; with a password' : ''}`),
    ),
    cell('long', ...result),
    cell('long', ...next),
  );
}
