// @ts-check
/** Helpers of the views. Text becomes text nodes, never HTML. */
import { openLayer } from './layers.js';

/**
 * The element of index.html with this id.
 * @template {HTMLElement} [T=HTMLElement]
 * @param {string} id
 * @param {{ new (): T }} [type]
 * @returns {T}
 */
export function byId(id, type) {
  const element = document.getElementById(id);
  if (!(element instanceof (type ?? HTMLElement))) throw new Error(`index.html lacks the element ${id}`);
  return /** @type {T} */ (element);
}

/**
 * Control characters, and the invisible ones that reorder or pad text. With U+202E, `a<U+202E>txt.exe`
 * would read `aexe.txt`. The joiners U+200C and U+200D stay: Persian and emoji need them.
 */
const HIDDEN = /[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\u2060\ufeff]/gu;
/** Attributes that people see or hear. */
const SPOKEN = new Set(['aria-label', 'title', 'alt', 'label']);

/**
 * The text with the number of each hidden character in its place.
 * @param {string} text
 */
export const visible = (text) =>
  text.replace(HIDDEN, (c) => `[U+${c.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}]`);

/**
 * A new element. A function among the attributes becomes a listener. Texts are made `visible`.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} name
 * @param {Record<string, string | boolean | undefined | (() => void)>} [attributes]
 * @param {(Node | string)[]} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function make(name, attributes = {}, ...children) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(key, value);
    else if (typeof value === 'string') element.setAttribute(key, SPOKEN.has(key) ? visible(value) : value);
    else if (value === true) element.setAttribute(key, '');
  }
  element.append(...children.map((child) => (typeof child === 'string' ? visible(child) : child)));
  return element;
}

/**
 * A new element of SVG.
 * @param {string} name
 * @param {Record<string, string>} attributes
 * @param {(Node | string)[]} children
 */
export function shape(name, attributes, ...children) {
  const element = /** @type {SVGElement} */ (document.createElementNS('http://www.w3.org/2000/svg', name));
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/**
 * Gives the element these children. Equal ones stay, so that a selection of the user survives.
 * @param {Element} element
 * @param {(Node | string)[]} children
 */
export function update(element, ...children) {
  const next = /** @type {Element} */ (element.cloneNode(false));
  next.append(...children);
  if (!next.isEqualNode(element)) element.replaceChildren(...next.childNodes);
}

/** @typedef {(Node | string)[]} Children */
/** @typedef {[string, ...Children]} Tile */

export const remark = (/** @type {string} */ text) => make('span', { class: 'note' }, text);
export const note = (/** @type {string | null | undefined} */ text) => (text ? [remark(text)] : []);
export const warning = (/** @type {string} */ text) => make('span', { class: 'mark warn' }, text);

export const tableRow = (/** @type {Children} */ ...cells) => make('tr', {}, ...cells);
export const cell = (/** @type {string} */ classes, /** @type {Children} */ ...children) =>
  make('td', { class: classes }, ...children);

/**
 * A button that looks like a link.
 * @param {string} text
 * @param {string} what follows the text for a screen reader
 * @param {() => void} click
 */
export const plainButton = (text, what, click) =>
  make('button', { type: 'button', class: 'plain', 'aria-label': `${text} ${what}`, click }, text);

/**
 * Fills a `dl` with a tile for each name and its value.
 * @param {string} id
 * @param {Tile[]} parts
 */
export function showTiles(id, parts) {
  update(
    byId(id),
    ...parts.map(([name, ...value]) => make('div', {}, make('dt', {}, name), make('dd', {}, ...value))),
  );
}

/**
 * Shows the way to a folder.
 * @param {string} id
 * @param {string} folder percent-encoded
 * @param {(folder: string) => string} hashOf
 */
export function showCrumbs(id, folder, hashOf) {
  const names = folder.split('/').filter((name) => name !== '');
  const links = names.map((name, i) =>
    make('a', { href: hashOf(`/${names.slice(0, i + 1).join('/')}/`) }, decodeText(name)),
  );
  const all = [make('a', { href: hashOf('/') }, 'All files'), ...links];
  all.at(-1)?.setAttribute('aria-current', 'page');
  update(byId(id), ...all);
}

export const encodeText = (/** @type {string} */ name) =>
  encodeURIComponent(name).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16)}`);
/** As in the names of a listing, bytes that are no UTF-8 become U+FFFD. */
export const decodeText = (/** @type {string} */ encoded) =>
  encoded.replace(/(?:%[0-9a-f]{2})+/gi, (run) =>
    UTF8.decode(Uint8Array.from(run.slice(1).split('%'), (digits) => Number.parseInt(digits, 16))),
  );
const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** The last name of a percent-encoded path, for people. */
export const nameIn = (/** @type {string} */ path) => decodeText(path.split('/').at(-1) ?? '');
/** The folder of a path, with a slash at its end. */
export const folderOf = (/** @type {string} */ path) => path.slice(0, path.lastIndexOf('/') + 1);

/**
 * Shows a failure at the top of the page. An empty text removes it.
 * @param {string} text
 * @param {string[]} [details] a line for each entry that has failed
 */
export function say(text, details = []) {
  const message = byId('message');
  const list = make('ul', { tabindex: '0', 'aria-label': 'Failures' });
  for (const line of details) list.append(make('li', {}, line));
  update(message, visible(text), ...(details.length === 0 ? [] : [list]));
  message.hidden = text === '';
}

/**
 * Says at the top of a view why its figures are old or missing, and takes their colours away. An
 * empty `reason` ends that.
 * @param {HTMLElement} view
 * @param {string} reason
 * @param {number} [sinceUnixMs] when the figures arrived; undefined if the view has none
 */
export function markOld(view, reason, sinceUnixMs) {
  const line = view.querySelector(':scope > .age') ?? make('p', { class: 'age', role: 'status' });
  if (!line.isConnected) view.insertBefore(line, view.querySelector(':scope > .head + *') ?? view.firstChild);
  const isOld = reason !== '' && sinceUnixMs !== undefined;
  const isToday = new Date(sinceUnixMs ?? 0).toDateString() === new Date().toDateString();
  const since = isOld ? `These figures are old, from ${(isToday ? timeOf : dateOf)(sinceUnixMs)}. ` : '';
  update(line, visible(`${since}${reason}`));
  line.toggleAttribute('hidden', reason === '');
  view.classList.toggle('old', isOld);
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** @param {number} count */
export function bytes(count) {
  const exponent = count <= 0 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log2(count) / 10));
  return `${(count / 1024 ** exponent).toFixed(exponent === 0 ? 0 : 1)} ${UNITS[exponent]}`;
}

/**
 * Such as `1 file` and `2,048 files`.
 * @param {number} count
 * @param {string} noun
 */
export const counted = (count, noun) => `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;

/**
 * A length of time in its largest unit, such as `3 hours`.
 * @param {number} ms
 */
export function spanOf(ms) {
  const minutes = Math.max(0, Math.round(ms / 60_000));
  if (minutes < 60) return minutes === 0 ? 'under a minute' : `${minutes} min`;
  const hours = Math.round(minutes / 60);
  return hours < 48 ? counted(hours, 'hour') : counted(Math.round(hours / 24), 'day');
}

/** @param {number} unixMs */
export const timeOf = (unixMs) =>
  new Date(unixMs).toLocaleTimeString([], { timeStyle: 'medium', hourCycle: 'h23' });

/** @param {string | number} time as `new Date` takes it */
export const dateOf = (time) =>
  new Date(time).toLocaleString([], { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' });

/**
 * @typedef {{
 *   title: string, text?: string, confirm: string, name?: string, danger?: boolean,
 *   label?: string, options?: string[], problem?: string
 * }} Question
 */

/** The answer to the newest question. @type {Promise<unknown>} */
let answered = Promise.resolve();

/**
 * Opens the dialog. Resolves with the typed name, or with `true` if the question has no name.
 * Undefined if the user cancels. Questions share the dialog, so each waits for the one before it.
 * @param {Question} wanted
 */
export function question(wanted) {
  const answer = answered.then(() => showQuestion(wanted));
  answered = answer;
  return answer;
}

/**
 * @param {Question} question
 * @returns {Promise<string | true | undefined>}
 */
function showQuestion({ title, text = '', confirm, name, danger = false, ...more }) {
  const dialog = byId('ask', HTMLDialogElement);
  const input = byId('ask-input', HTMLInputElement);
  const button = byId('ask-confirm');
  byId('ask-title').textContent = visible(title);
  byId('ask-text').textContent = visible(text);
  byId('ask-text').hidden = text === '';
  byId('ask-problem').textContent = visible(more.problem ?? '');
  byId('ask-label').hidden = name === undefined;
  input.required = name !== undefined;
  input.value = name ?? '';
  byId('ask-name').textContent = more.label ?? 'Name';
  byId('ask-options').replaceChildren(
    ...(more.options ?? []).map((value) => make('option', { value, label: value })),
  );
  button.textContent = confirm;
  button.className = danger ? 'danger' : 'primary';
  dialog.returnValue = '';
  openLayer(dialog);
  if (name === undefined) byId('ask-cancel').focus();
  else input.select();
  return new Promise((resolve) => {
    const done = new AbortController();
    const { signal } = done;
    /** @type {string | true | undefined} */
    let answer;
    const submit = () => {
      answer = name === undefined ? true : input.value;
    };
    const close = () => {
      done.abort();
      resolve(answer);
    };
    byId('ask-cancel').addEventListener('click', () => dialog.close(), { signal });
    byId('ask-form').addEventListener('submit', submit, { signal });
    dialog.addEventListener('close', close, { signal });
  });
}
