// @ts-check
/** Links that let people without a login read one file or folder. */
import { showRows } from './cluster-tables.js';
import {
  byId,
  cell,
  dateOf,
  decodeText,
  make,
  markOld,
  nameIn,
  note,
  plainButton,
  question,
  remark,
  say,
  spanOf,
  tableRow,
  visible,
} from './dom.js';
import { withIcon } from './icons.js';
import { openLayer } from './layers.js';
import { ask, messageOf } from './requests.js';

/**
 * `url` is null if another token of this person has made the link.
 * @typedef {{ id: string, url: string | null, path: string, type: string, expiresAt: string, problem: keyof typeof PROBLEMS | null, endsWithKey: boolean }} Link
 */

const PROBLEMS = {
  lost: 'This link no longer works. What it showed was deleted, or replaced by something else.',
  unreadable: 'This link does not work at present, because you cannot read what it shows.',
  ended:
    'This link no longer works, because an administrator has replaced the key of the cluster. Share it again, and send the new address.',
};
const ENDING =
  'This link will soon stop working, because an administrator is replacing the key of the cluster. Share it again and send the new address, then revoke this link.';
const ENDING_WITH_TOKEN =
  'This link will soon stop working, because an administrator is replacing the key of the cluster. Ask for a new token, and then share it again.';

const nameOf = (/** @type {Link} */ { path }) => nameIn(path) || 'All files';

/**
 * Pages over plain HTTP have no `navigator.clipboard`. The older command copies the selection.
 * @param {HTMLInputElement} field
 */
export async function copy(field) {
  field.focus();
  field.setSelectionRange(0, field.value.length);
  try {
    await navigator.clipboard.writeText(field.value);
    return true;
  } catch {
    return document.execCommand('copy');
  }
}

/**
 * The address, with a button that copies it.
 * @param {Link} link
 * @param {HTMLElement} said gets the outcome
 */
function addressOf(link, said) {
  if (link.problem !== null) return remark(PROBLEMS[link.problem]);
  if (link.url === null) return remark('Made with another of your tokens');
  const name = nameOf(link);
  const value = `${location.origin}${link.url}`;
  const field = make('input', { type: 'text', readonly: true, value, 'aria-label': `Link to ${name}` });
  field.addEventListener('focus', () => field.select());
  const click = async () => {
    const isCopied = await copy(field);
    said.textContent = visible(
      isCopied ? `Copied the link to “${name}”.` : 'The link is selected. Copy it by hand.',
    );
  };
  const button = make('button', { type: 'button', 'aria-label': `Copy the link to ${name}`, click }, 'Copy');
  return make('div', { class: 'address' }, field, button);
}

/** @param {import('./listing.js').Entry} entry */
export function share({ path, name, type }) {
  const [said, button] = [byId('sharing-said'), byId('sharing-make', HTMLButtonElement)];
  const dialog = byId('sharing', HTMLDialogElement);
  const what = type === 'directory' ? 'this folder and all that is put into it' : 'this file';
  byId('sharing-title').textContent = visible(`Share “${name}”`);
  const end = type === 'directory' ? '' : ' The link also shows each later version that you save.';
  byId('sharing-text').textContent = `Everybody who has the link can read ${what}, without a login.${end}`;
  byId('sharing-link').replaceChildren();
  said.textContent = '';
  for (const element of [button, byId('sharing-choice')]) element.hidden = false;
  /** @param {SubmitEvent} event */
  const submit = async (event) => {
    event.preventDefault();
    // Enter in the field of the finished link submits too.
    if (button.hidden) return;
    button.disabled = true;
    try {
      const expires = byId('sharing-expires', HTMLSelectElement).value;
      /** @type {Link} */
      const link = await ask(`/v1/links${path}?expires=${expires}`, { method: 'POST' });
      // The dialog is about another entry by now.
      if (byId('sharing-form').onsubmit !== submit) return;
      for (const element of [button, byId('sharing-choice')]) element.hidden = true;
      byId('sharing-link').replaceChildren(addressOf(link, said));
      said.textContent = link.endsWithKey
        ? ENDING_WITH_TOKEN
        : `It expires on ${dateOf(link.expiresAt)}. You can revoke it under Links.`;
      byId('sharing-link').querySelector('button')?.focus();
    } catch (error) {
      said.textContent = visible(messageOf(error));
    } finally {
      button.disabled = false;
    }
  };
  byId('sharing-form').onsubmit = submit;
  openLayer(dialog);
}

/** @param {Link} link */
async function revoke(link) {
  const text = `The link to “${nameOf(link)}” will stop working for everybody.`;
  if (!(await question({ title: 'Revoke?', text, confirm: 'Revoke', danger: true }))) return;
  try {
    await ask(`/v1/links?id=${encodeURIComponent(link.id)}`, { method: 'DELETE' });
    await showLinks();
    byId('links-said').textContent = visible(`Revoked the link to “${nameOf(link)}”.`);
  } catch (error) {
    say(messageOf(error));
  }
}

/** @param {Link} link */
function rowOf(link) {
  const { path, type, expiresAt } = link;
  const name = nameOf(link);
  const folder = decodeText(path.slice(0, path.lastIndexOf('/')));
  const named = make('span', {}, name, ...note(folder && `in ${folder}`));
  return tableRow(
    make('th', { scope: 'row', class: 'long' }, withIcon({ name, type }, named)),
    cell('time', `in ${spanOf(Date.parse(expiresAt) - Date.now())}`, ...note(dateOf(expiresAt))),
    cell(
      'long',
      addressOf(link, byId('links-said')),
      ...note(link.endsWithKey && link.problem === null ? ENDING : ''),
    ),
    cell(
      'acts',
      plainButton('Revoke', `the link to ${name}`, () => revoke(link)),
    ),
  );
}

/** When the shown links arrived. @type {number | undefined} */
let shownMs;

export async function showLinks() {
  byId('links-said').textContent = '';
  markOld(byId('links'), 'Loading …');
  try {
    /** @type {{ links: Link[] }} */
    const { links } = await ask('/v1/links');
    // Rows that look equal may be of other links, and their buttons must not stay.
    byId('own-links').replaceChildren();
    showRows(
      'own-links',
      links.map(rowOf),
      'You have no links. Select a file or a folder, and choose Share.',
    );
    shownMs = Date.now();
    markOld(byId('links'), '');
  } catch (error) {
    markOld(byId('links'), messageOf(error), shownMs);
  }
}

export function startLinks() {
  byId('sharing-close').addEventListener('click', () => byId('sharing', HTMLDialogElement).close());
}
