// @ts-check
/** The list of all names, and the form for a new person. */
import { me } from './account.js';
import { cell, make, note, tableRow, warning } from './dom.js';
import {
  button,
  cardTable,
  labelled,
  loader,
  openForm,
  replaceRows,
  sendOrAsk,
  sizeField,
  textInput,
  wholeNumberOf,
} from './forms.js';
import { ask } from './requests.js';
import { showNewToken } from './tokens.js';

/**
 * @typedef {{
 *   name: string, kind: 'person' | 'administrator' | 'machine' | 'root', readOnly: boolean, path: string,
 *   home: string | null, owner: { uid: number, gid: number } | null, suspended: boolean, labels: string[],
 *   login?: 'ldap' | 'oidc', barred?: string | null
 * }} Person
 */

/** A search begins when the typing has paused for this long. */
const TYPING_MS = 250;
const KINDS = { person: 'Person', administrator: 'Administrator', machine: 'Machine', root: 'Root' };

const WAYS = { ldap: 'logs in by LDAP', oidc: 'logs in by OpenID Connect' };

/** It survives a visit to one person. */
let search = '';

/** @param {Person} person */
export const kindOf = ({ kind, login }) => [KINDS[kind], ...note(login && WAYS[login])];

/** @param {Person} person */
export function rightsOf({ readOnly, path, suspended, barred }) {
  if (barred) return [warning('Nothing'), ...note(barred)];
  if (suspended) return [warning('Nothing'), ...note('suspended since a recovery')];
  return [readOnly ? 'Only read' : 'Read and write', ...note(path === '/' ? '' : `only in ${path}`)];
}

/** @param {Person} person */
const rowOf = (person) =>
  tableRow(
    make(
      'th',
      { scope: 'row', class: 'long' },
      make('a', { href: `#manage/people/${person.name}/` }, person.name),
      ...note(person.home),
    ),
    cell('', ...kindOf(person), ...note(person.owner && `user ${person.owner.uid}`)),
    cell('', ...rightsOf(person)),
    cell('', person.labels.join(', ') || 'none'),
  );

/** @param {HTMLElement} part */
export function showPeople(part) {
  const load = loader(part);
  /** @type {Person[]} */
  let people = [];
  let next = '';
  const field = make('input', {
    type: 'search',
    value: search,
    placeholder: 'Search names',
    'aria-label': 'Search people by name or user number',
  });
  const shown = make('span', { class: 'note', role: 'status' });
  const more = button('Show more', () => fetchPage(next));
  more.hidden = true;
  /** @param {string} after */
  const fetchPage = (after) =>
    load('people', async (signal) => {
      const page = await ask(`/v1/people?${new URLSearchParams({ search, after })}`, { signal });
      return () => {
        people = after === '' ? page.people : [...people, ...page.people];
        next = page.next ?? '';
        more.hidden = page.next === null;
        shown.textContent =
          page.count === 0
            ? ''
            : `${people.length.toLocaleString('en')} of ${page.count.toLocaleString('en')}`;
        replaceRows(
          'people',
          people.map(rowOf),
          search === '' ? 'Nobody has a key or a token yet.' : 'No name fits this search.',
        );
      };
    });
  let typing = 0;
  field.addEventListener('input', () => {
    search = field.value;
    more.hidden = true;
    clearTimeout(typing);
    typing = setTimeout(() => fetchPage(''), TYPING_MS);
  });
  const add = me.name === '' ? [] : [button('Add a person', () => addPerson(() => fetchPage('')), 'primary')];
  part.append(
    make('div', { class: 'toolbar' }, field, ...add),
    cardTable('people', 'People and machines', ['Name', 'Kind', 'May', 'Keys and tokens']),
    make('p', { class: 'more' }, shown, more),
  );
  fetchPage('');
}

/** @param {() => void} refresh */
function addPerson(refresh) {
  const name = textInput({ required: true, maxlength: '63' });
  const quota = sizeField('Quota of her home', null, 'Empty: her home has no limit of its own.');
  const [uid, gid] = [textInput({ inputmode: 'numeric' }), textInput({ inputmode: 'numeric' })];
  const home = textInput({ placeholder: '/home/NAME' });
  const submit = () => {
    const person = {
      name: name.value.trim(),
      uid: wholeNumberOf(uid, 'the user number'),
      gid: wholeNumberOf(gid, 'the group number'),
      home: home.value.trim() || undefined,
      quota: quota.read() ?? undefined,
    };
    const doubt = {
      status: 412,
      title: 'Is this her number?',
      text: 'Go on only if they are hers.',
      confirm: 'Add her',
    };
    return sendOrAsk(['POST', '/v1/people', person], doubt).finally(refresh);
  };
  openForm({
    title: 'Add a person',
    fields: [
      make('p', {}, 'She gets a private home, and a first token for this page.'),
      labelled('Name', name, 'If she has an account on the servers, take its name.'),
      quota.element,
      labelled('User number (uid)', uid, 'Empty: that of her account on the servers.'),
      make(
        'details',
        {},
        make('summary', {}, 'Group and folder'),
        labelled('Group number (gid)', gid, 'Empty: that of her account, or else her user number.'),
        labelled('Folder of her home', home),
      ),
    ],
    confirm: 'Add',
    submit,
    onDone: showNewToken,
  });
}
