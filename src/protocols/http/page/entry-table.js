// @ts-check
import { byId, bytes, cell, counted, decodeText, make, remark, tableRow } from './dom.js';
import { withIcon } from './icons.js';
import { fileUrl, folderHash, userName } from './listing.js';
import { preview } from './preview.js';
import { focusRow, Selection } from './selection.js';

/** @typedef {import('./listing.js').Entry} Entry */
/** @typedef {{ entry: Entry, element: HTMLTableRowElement }} Row */

const TIME = new Intl.DateTimeFormat([], { dateStyle: 'medium', timeStyle: 'short', hourCycle: 'h23' });
const HOUR = new Intl.DateTimeFormat([], { timeStyle: 'short', hourCycle: 'h23' });
const DAY = new Intl.DateTimeFormat([], { day: 'numeric', month: 'short' });
const MONTH = new Intl.DateTimeFormat([], { month: 'short', year: 'numeric' });

/**
 * The table of the files. An entry keeps its row for as long as its path is shown. So a new listing
 * leaves the selection, the focus and the scroll position alone.
 */
export class EntryTable {
  #body = byId('entries', HTMLTableSectionElement);
  /** By path, in the order of the table. @type {Map<string, Row>} */
  #rows = new Map();
  /** Selected entries that have no row, by path. @type {Map<string, Entry>} */
  #beyond = new Map();
  /** Entries of the folder, also those without a row. */
  #total = 0;
  /** Ends the request for all entries. Undefined without one. @type {AbortController | undefined} */
  #selecting;
  #allEntries;

  /**
   * @param {() => void} selectionChanged
   * @param {(signal: AbortSignal) => Promise<Entry[]>} allEntries gives none after a failure
   */
  constructor(selectionChanged, allEntries) {
    this.#allEntries = allEntries;
    const all = byId('select-all', HTMLInputElement);
    this.selection = new Selection(this.#body, all, selectionChanged, (isAll) => this.#selectAnew(isAll));
  }

  /** “Select all” still waits for the entries without a row. */
  get isSelecting() {
    return this.#selecting !== undefined;
  }

  /** Whether each entry of the folder is selected. */
  get isAllSelected() {
    return this.selected.length >= this.#total;
  }

  /** @param {boolean} isAll */
  async #selectAnew(isAll) {
    this.#selecting?.abort();
    this.#beyond.clear();
    const selecting = isAll && this.#total > this.#rows.size ? new AbortController() : undefined;
    this.#selecting = selecting;
    this.#showSelection();
    if (selecting === undefined) return;
    const entries = await this.#allEntries(selecting.signal);
    if (selecting.signal.aborted) return;
    this.#selecting = undefined;
    this.#beyond = new Map(
      entries.flatMap((entry) => (this.#rows.has(entry.path) ? [] : [[entry.path, entry]])),
    );
    this.#showSelection();
  }

  #showSelection() {
    this.selection.update(!this.isSelecting && this.#rows.size + this.#beyond.size < this.#total);
  }

  get entries() {
    return [...this.#rows.values()].map(({ entry }) => entry);
  }

  get selected() {
    const selected = new Set(this.selection.rows);
    const rows = [...this.#rows.values()].filter(({ element }) => selected.has(element));
    return [...rows.map(({ entry }) => entry), ...this.#beyond.values()];
  }

  /** Paths that the next listing should include: the selected ones, the focused one, and those in view. */
  get kept() {
    const rows = [...this.#inView(), ...this.#focused()];
    const selected = this.selected.filter(({ path }) => this.#rows.has(path));
    return [...selected, ...rows.map(({ entry }) => entry)].map(({ path }) => path);
  }

  /** None while the top of the table is in view: new entries may then appear there. */
  #inView() {
    if (this.#body.getBoundingClientRect().top >= 0) return [];
    return [...this.#rows.values()].filter(({ element }) => {
      const { top, bottom } = element.getBoundingClientRect();
      return bottom > 0 && top < innerHeight;
    });
  }

  /** The row with the focus. The buttons above the table count as the first selected row. */
  #focused() {
    const focus = document.activeElement;
    const row = byId('selected').contains(focus) ? this.selection.rows[0] : focus?.closest('tr');
    return [...this.#rows.values()].filter(({ element }) => element === row);
  }

  /**
   * @param {Entry[]} entries
   * @param {string} folder
   * @param {number} [total] entries of the folder
   */
  show(entries, folder, total = entries.length) {
    this.#total = total;
    if (entries.length === 0) {
      this.#selecting?.abort();
      this.#selecting = undefined;
    }
    const old = this.#rows;
    const focus = document.activeElement;
    const [focused] = this.#focused();
    const places = this.#inView().map(({ element }) => ({
      element,
      top: element.getBoundingClientRect().top,
    }));
    this.#rows = new Map(entries.map((entry) => [entry.path, this.#rowOf(entry, folder)]));
    for (const [path, { element }] of old) if (!this.#rows.has(path)) element.remove();
    let next = this.#body.firstElementChild;
    for (const { element } of this.#rows.values()) {
      if (element === next) next = element.nextElementSibling;
      else this.#body.insertBefore(element, next);
    }
    // The others were removed.
    if (entries.length === total) this.#beyond.clear();
    this.#showSelection();
    // The middle of the shifts: a single row may have jumped, because its size or time has changed.
    const shifts = places
      .filter(({ element }) => element.isConnected)
      .map(({ element, top }) => element.getBoundingClientRect().top - top)
      .sort((a, b) => a - b);
    scrollBy(0, shifts[Math.floor(shifts.length / 2)] ?? 0);
    if (focused !== undefined) this.#keepFocus(focus, focused, [...old.values()]);
  }

  /**
   * An element loses the focus when it moves. If its row is gone, the next row that is left gets it.
   * @param {Element | null} focus
   * @param {Row} row
   * @param {Row[]} old
   */
  #keepFocus(focus, row, old) {
    if (row.element.isConnected && focus instanceof HTMLElement && focus.isConnected) {
      focus.focus({ preventScroll: true });
      return;
    }
    const index = old.indexOf(row);
    const near = [...old.slice(index), ...old.slice(0, index).reverse()];
    focusRow(near.find(({ element }) => element.isConnected)?.element, { preventScroll: true });
  }

  /**
   * @param {Entry} entry
   * @param {string} folder
   * @returns {Row}
   */
  #rowOf(entry, folder) {
    const known = this.#rows.get(entry.path);
    if (known !== undefined && JSON.stringify(known.entry) === JSON.stringify(entry)) return known;
    const box = make('input', { type: 'checkbox', 'aria-label': `Select ${entry.name}` });
    box.checked = this.#beyond.delete(entry.path) || this.isSelecting;
    const element = known?.element ?? tableRow(cell('box', box));
    const isKept = entry.kept !== false;
    const owner = isKept ? userName(entry.uid) : '';
    const narrowOwner = make('span', { class: 'note narrow' }, owner);
    const name = make('span', {}, this.#linkOf(entry), ...notesOf(entry, folder), narrowOwner);
    const cells = [
      make('th', { scope: 'row' }, withIcon(entry, name)),
      make(
        'td',
        { class: 'number', title: entry.usage && counted(entry.usage.files, 'file') },
        isKept ? sizeOf(entry) : 'not kept',
      ),
      make('td', { class: 'when', title: entry.mtime }, ...(isKept ? timesOf(entry) : [])),
      make('td', { class: 'owner', title: isKept && `uid ${entry.uid}` }, owner),
      cell('mode', isKept ? entry.mode : ''),
    ];
    cells.forEach((made, i) => {
      const shown = element.cells[i + 1];
      if (shown === undefined) element.append(made);
      else if (!shown.isEqualNode(made)) shown.replaceWith(made);
    });
    return { entry, element };
  }

  /**
   * A folder opens in the page, and a file in the preview. The target of a symbolic link may be a
   * folder. The listing finds out when the user follows the link.
   * @param {Entry} entry
   */
  #linkOf(entry) {
    const { path, name, type, at } = entry;
    if (entry.kept === false) return name;
    if (type === 'directory' || type === 'symlink')
      return make('a', { href: folderHash(`${path}/`, at) }, name);
    if (type !== 'file') return name;
    const link = make('a', { href: fileUrl(entry), target: '_blank', rel: 'noopener' }, name);
    link.addEventListener('click', (event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      preview(this.entries, entry);
    });
    return link;
  }
}

/**
 * @param {Entry} entry
 * @param {string} folder
 */
function notesOf({ path, encoded, target }, folder) {
  const place = decodeText(path.slice(folder.length, -encoded.length));
  const notes = [...(place === '' ? [] : [`in ${place}`]), ...(target === undefined ? [] : [`→ ${target}`])];
  return notes.map(remark);
}

/**
 * The whole time, and a short one for narrow screens.
 * @param {Entry} entry
 */
function timesOf({ mtime }) {
  const [time, now] = [new Date(mtime), new Date()];
  const inYear = time.toDateString() === now.toDateString() ? HOUR : DAY;
  const short = time.getFullYear() === now.getFullYear() ? inYear : MONTH;
  return [
    make('span', { class: 'broad' }, TIME.format(time)),
    make('span', { class: 'narrow' }, short.format(time)),
  ];
}

/**
 * The past and the results of a search have no sums of folders.
 * @param {Entry} entry
 */
function sizeOf({ type, size, usage }) {
  if (usage !== undefined) return bytes(usage.apparentBytes);
  if (type === 'file') return bytes(size);
  if (type === 'directory') return size === 1 ? '1 entry' : `${size} entries`;
  return '–';
}
