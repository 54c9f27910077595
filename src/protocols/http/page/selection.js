// @ts-check

/**
 * Selects rows of a table by mouse and keyboard. The checkboxes of the rows are the selection.
 *
 * Space selects the focused row, the arrow keys go from row to row, and with Shift they select on
 * the way. Control+A selects all rows, and Escape none.
 */
export class Selection {
  #body;
  #all;
  #changed;
  #replaced;
  /** Whether the folder has entries without a row that are not selected. */
  #isPartial = false;
  /** The selection began with “Select all”. */
  #hasTriedAll = false;
  /** Where a selection with Shift begins. @type {HTMLTableRowElement | undefined} */
  #anchor;

  /**
   * @param {HTMLTableSectionElement} body
   * @param {HTMLInputElement} all the checkbox of all rows
   * @param {() => void} changed
   * @param {(isAll: boolean) => void} replaced the user has begun a new selection; it must call `update`
   */
  constructor(body, all, changed, replaced) {
    this.#body = body;
    this.#all = all;
    this.#changed = changed;
    this.#replaced = replaced;
    all.addEventListener('change', () => {
      // The box of a partial selection is never checked, so each click would select again.
      const isAll = all.checked && (this.rows.length < this.#rows.length || !this.#hasTriedAll);
      this.only(isAll ? this.#rows : [], isAll);
    });
    body.addEventListener('click', (event) => this.#click(event));
    body.addEventListener('keydown', (event) => this.#key(event));
  }

  get #rows() {
    return [...this.#body.rows];
  }

  /** The selected rows, in their order. */
  get rows() {
    return this.#rows.filter((row) => boxOf(row).checked);
  }

  /** Call it after rows were added or removed. */
  update(isPartial = this.#isPartial) {
    this.#isPartial = isPartial;
    const [count, selected] = [this.#body.rows.length, this.rows.length];
    if (this.#anchor?.isConnected === false) this.#anchor = undefined;
    for (const row of this.#rows) row.classList.toggle('chosen', boxOf(row).checked);
    this.#all.checked = count > 0 && selected === count && !isPartial;
    this.#all.indeterminate = selected > 0 && !this.#all.checked;
    this.#all.disabled = count === 0;
    this.#changed();
  }

  /**
   * Selects these rows, and no others.
   * @param {HTMLTableRowElement[]} rows
   * @param {boolean} [isAll] the user wants the entries without a row too
   */
  only(rows, isAll = false) {
    const wanted = new Set(rows);
    for (const row of this.#rows) boxOf(row).checked = wanted.has(row);
    this.#hasTriedAll = isAll;
    this.#replaced(isAll);
  }

  /** @param {HTMLTableRowElement} to */
  #rangeTo(to) {
    const rows = this.#rows;
    const ends = [rows.indexOf(this.#anchor ?? to), rows.indexOf(to)];
    this.only(rows.slice(Math.max(0, Math.min(...ends)), Math.max(...ends) + 1));
  }

  /** @param {MouseEvent} event */
  #click(event) {
    const target = /** @type {Element} */ (event.target);
    const row = target.closest('tr');
    if (row === null || target.closest('a, button') !== null) return;
    if (event.shiftKey) {
      getSelection()?.removeAllRanges();
      this.#rangeTo(row);
      return;
    }
    this.#anchor = row;
    const box = boxOf(row);
    if (target === box) this.update();
    else if (event.ctrlKey || event.metaKey) this.#toggle(row);
    else this.only([row]);
  }

  /** @param {HTMLTableRowElement} row */
  #toggle(row) {
    const box = boxOf(row);
    box.checked = !box.checked;
    this.#anchor = row;
    this.update();
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    const target = /** @type {HTMLElement} */ (event.target);
    const row = target.closest('tr');
    if (row === null) return;
    const { key } = event;
    const rows = this.#rows;
    const step = { ArrowDown: 1, ArrowUp: -1, Home: -rows.length, End: rows.length }[key];
    if (step !== undefined) {
      const next = rows[Math.min(rows.length - 1, Math.max(0, rows.indexOf(row) + step))] ?? row;
      focusRow(next);
      if (event.shiftKey) {
        this.#anchor ??= row;
        this.#rangeTo(next);
      } else {
        this.#anchor = next;
      }
    } else if (key === ' ' && target !== boxOf(row)) {
      this.#toggle(row);
    } else if (key.toLowerCase() === 'a' && (event.ctrlKey || event.metaKey)) {
      this.only(rows, true);
    } else if (key === 'Escape') {
      this.only([]);
    } else {
      return;
    }
    event.preventDefault();
  }
}

/** @param {HTMLTableRowElement} row */
const boxOf = (row) => /** @type {HTMLInputElement} */ (row.querySelector('input[type=checkbox]'));

/**
 * @param {HTMLTableRowElement | undefined} row
 * @param {FocusOptions} [options]
 */
export const focusRow = (row, options) => row && (row.querySelector('a') ?? boxOf(row)).focus(options);
