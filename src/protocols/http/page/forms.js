// @ts-check
/** The parts that the views of devices and of the chores are made of. */
import { showRows } from './cluster-tables.js';
import { make, markOld, note, question, say, visible } from './dom.js';
import { openLayer } from './layers.js';
import { copy } from './links.js';
import { ask, messageOf, Refusal } from './requests.js';

/** @typedef {import('./dom.js').Children} Children */

/**
 * Sends a change. Throws Refusal, Silence.
 * @param {string} method
 * @param {string} path
 * @param {object} [body]
 */
export const send = (method, path, body) =>
  ask(path, {
    method,
    ...(body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
  });

/**
 * Like `send`. If the gateway refuses with `status`, it asks, and repeats the change with `force`.
 * Undefined if the user declines.
 * @param {[method: string, path: string, body: object]} change
 * @param {{ status: number, title: string, text: string, confirm: string }} doubt
 */
export async function sendOrAsk([method, path, body], { status, text, ...words }) {
  try {
    return await send(method, path, body);
  } catch (error) {
    if (!(error instanceof Refusal) || error.status !== status || error.code === 'ENOSPC') throw error;
    const isSure = await question({ ...words, text: `${error.reason} ${text}`, danger: true });
    return isSure ? await send(method, path, { ...body, force: true }) : undefined;
  }
}

/**
 * The result loads an answer, and draws it. A later call ends an earlier one.
 * @param {HTMLElement} view
 */
export function loader(view) {
  let loading = new AbortController();
  /** @type {{ key: string, atMs: number } | undefined} */
  let shown;
  /**
   * @param {string} key names what is shown; earlier figures stay only for the same key
   * @param {(signal: AbortSignal) => Promise<() => void>} load resolves with what draws its answer
   */
  return async (key, load) => {
    loading.abort();
    loading = new AbortController();
    const { signal } = loading;
    if (shown?.key !== key) shown = undefined;
    if (shown === undefined) markOld(view, 'Loading …');
    try {
      const draw = await load(signal);
      if (signal.aborted || !view.isConnected) return;
      draw();
      shown = { key, atMs: Date.now() };
      markOld(view, '');
    } catch (error) {
      if (!signal.aborted) markOld(view, messageOf(error), shown?.atMs);
    }
  };
}

/**
 * A table that becomes cards on a phone. An empty head is that of the buttons.
 * @param {string} id of its body
 * @param {string} title
 * @param {string[]} heads
 */
export function cardTable(id, title, heads) {
  const cells = heads.map((head) =>
    make('th', { scope: 'col' }, head === '' ? make('span', { class: 'unseen' }, 'Actions') : head),
  );
  const table = make(
    'table',
    { 'aria-label': title },
    make('thead', {}, make('tr', {}, ...cells)),
    make('tbody', { id }),
  );
  return make('section', { class: 'wide cards chores', 'aria-label': title }, table);
}

/**
 * `showRows` for rows with buttons. Rows that look equal may be about other things, so none stays.
 * @type {typeof showRows}
 */
export function replaceRows(id, rows, nothing) {
  document.getElementById(id)?.replaceChildren();
  showRows(id, rows, nothing);
}

/**
 * @param {string} text
 * @param {() => void} click
 * @param {string} [classes]
 */
export const button = (text, click, classes) =>
  make('button', { type: 'button', class: classes, click }, text);

/**
 * A text, with a button that copies it.
 * @param {string} label
 * @param {string} value
 */
export function copyable(label, value) {
  const field = make('input', { type: 'text', readonly: true, value, 'aria-label': label });
  const said = make('span', { class: 'note', role: 'status' });
  field.addEventListener('focus', () => field.select());
  const click = async () => {
    said.textContent = (await copy(field)) ? 'Copied.' : 'It is selected. Copy it by hand.';
  };
  const copier = make('button', { type: 'button', 'aria-label': `Copy: ${label}`, click }, 'Copy');
  return make(
    'div',
    { class: 'copyable' },
    make('span', { class: 'note' }, label),
    make('div', { class: 'address' }, field, copier),
    said,
  );
}

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {string} [help]
 */
export const labelled = (label, control, help) =>
  make(
    'div',
    { class: 'field' },
    make('label', {}, make('span', { class: 'label' }, label), control),
    ...note(help),
  );

/** @param {Record<string, string | boolean>} [attributes] */
export const textInput = (attributes = {}) =>
  make('input', {
    type: 'text',
    autocomplete: 'off',
    autocapitalize: 'none',
    spellcheck: 'false',
    ...attributes,
  });

/** Some browsers read `1,5` in a field for numbers as 15, so all fields are for text. */
export function wholeNumberOf(/** @type {HTMLInputElement} */ { value }, /** @type {string} */ what) {
  if (value.trim() === '') return undefined;
  if (/^\d{1,15}$/.test(value.trim())) return Number(value);
  throw new Error(`Write ${what} with digits only.`);
}

const UNITS = ['MiB', 'GiB', 'TiB'];
const bytesIn = (/** @type {string} */ unit) => 1024 ** (2 + UNITS.indexOf(unit));

/**
 * A field for an amount of space. `read` gives bytes, null if it is empty, and undefined if the
 * user has left it as it was. So the rounding of the shown amount changes nothing.
 * @param {string} label
 * @param {number | null} before
 * @param {string} help
 */
export function sizeField(label, before, help) {
  const first = before === null ? 'GiB' : (UNITS.findLast((unit) => before >= bytesIn(unit)) ?? 'MiB');
  const shown = before === null ? '' : String(Number((before / bytesIn(first)).toFixed(2)));
  const amount = textInput({ inputmode: 'decimal', value: shown });
  const unit = make(
    'select',
    { 'aria-label': 'Unit' },
    ...UNITS.map((each) => make('option', { selected: each === first }, each)),
  );
  const read = () => {
    const text = amount.value.trim();
    if (text === shown && (unit.value === first || text === '')) return undefined;
    if (text === '') return null;
    // `1,000` could mean one or a thousand.
    if (!/^\d+([.,]\d{1,2})?$/.test(text)) throw new Error('Write the space as a number, such as 50 or 1.5.');
    return Math.floor(Number(text.replace(',', '.')) * bytesIn(unit.value));
  };
  const row = make('div', { class: 'sized' }, labelled(label, amount), unit);
  return { element: make('div', { class: 'field' }, row, ...note(help)), read };
}

/**
 * Opens a dialog that leaves the page when it closes, with all that it has shown.
 * @param {string} title
 * @param {(close: () => void) => Children} contentOf
 */
export function openDialog(title, contentOf) {
  const dialog = make('dialog', { class: 'form', 'aria-label': title });
  dialog.addEventListener('close', () => dialog.remove());
  dialog.append(make('h2', {}, title), ...contentOf(() => dialog.close()));
  document.body.append(dialog);
  openLayer(dialog);
  return dialog;
}

/**
 * A dialog with fields. It stays open, with what was typed, if `submit` throws or resolves with
 * undefined. Otherwise it closes, and `onDone` gets the result.
 * @template T
 * @param {{
 *   title: string, fields: Children, confirm: string, submit: () => Promise<T | undefined>,
 *   onDone: (result: T) => void
 * }} form
 */
export function openForm({ title, fields, confirm, submit, onDone }) {
  const problem = make('p', { class: 'problem', role: 'alert' });
  const go = make('button', { type: 'submit', class: 'primary' }, confirm);
  const form = make('form', {}, ...fields, problem);
  const dialog = openDialog(title, (close) => {
    form.append(make('div', { class: 'actions' }, button('Cancel', close), go));
    return [form];
  });
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    go.disabled = true;
    problem.textContent = '';
    try {
      const result = await submit();
      if (result === undefined) return;
      dialog.close();
      onDone(result);
    } catch (error) {
      if (dialog.open) problem.textContent = visible(messageOf(error));
      else say(messageOf(error));
    } finally {
      go.disabled = false;
    }
  });
}
