// @ts-check
/** The keys and tokens of one name: the visitor's own, or for an administrator those of any. */
import { me } from './account.js';
import { cell, counted, make, note, plainButton, question, remark, say, tableRow, warning } from './dom.js';
import {
  button,
  cardTable,
  copyable,
  labelled,
  openDialog,
  openForm,
  replaceRows,
  send,
  textInput,
} from './forms.js';
import { messageOf } from './requests.js';

/**
 * The answer of `GET /v1/tokens`.
 * @typedef {{
 *   id: string, label: string, kind: 'token' | 'key' | null, state: string, addedAt: string,
 *   madeWith: string | null, endsWithIt: string[], links: number, isConnected: boolean, isThisLogin: boolean
 * }} Credential
 * @typedef {{
 *   name: string, credentials: Credential[], max: number, refusal: string | null, login: string | null,
 *   s3: import('./connect.js').S3 | null
 * }} Holder
 */

const dayOf = (/** @type {string} */ time) => new Date(time).toLocaleDateString([], { dateStyle: 'medium' });
export const listed = (/** @type {string[]} */ words) =>
  new Intl.ListFormat('en').format(words.map((word) => `“${word}”`));
export const tokensPath = (/** @type {string} */ name) => `/v1/tokens?name=${encodeURIComponent(name)}`;

export const tokenTable = (/** @type {string} */ id) =>
  cardTable(id, 'Devices with access', ['Label', 'Kind', 'Made', '']);

/**
 * @param {string} id as given to `tokenTable`
 * @param {Holder} holder
 * @param {() => void} refresh
 */
export function showTokens(id, holder, refresh) {
  const rows = holder.credentials.map((each) => {
    const maker = holder.credentials.find((other) => other.id === each.madeWith);
    const use = each.isThisLogin ? 'You are logged in with it' : each.isConnected ? 'Connected now' : '';
    return tableRow(
      make('th', { scope: 'row', class: 'long' }, each.label, ...note(use)),
      cell('', ...kindOf(each)),
      cell('', dayOf(each.addedAt), ...note(maker && `with “${maker.label}”`)),
      cell('acts', ...actionOf(holder, each, refresh)),
    );
  });
  replaceRows(id, rows, 'There are no tokens yet.');
}

/** @param {Credential} credential */
function kindOf({ kind, state }) {
  const text = kind === 'token' ? 'Token' : kind === 'key' ? 'Key of a machine' : 'Key or token';
  if (state === 'current') return [text];
  return [
    warning(text),
    remark(state === 'old' ? 'It ends with the old key of the cluster' : 'It works no longer'),
  ];
}

/**
 * @param {Holder} holder
 * @param {Credential} credential
 * @param {() => void} refresh
 */
function actionOf(holder, credential, refresh) {
  if (holder.refusal !== null || me.name === '') return [];
  const isHers = credential.kind === 'token' || credential.isThisLogin;
  if (!isHers && !me.administrator) return [remark('An administrator can revoke it')];
  return [plainButton('Revoke', credential.label, () => revoke(holder, credential, refresh))];
}

/**
 * What ends with a credential.
 * @param {Holder} holder
 * @param {Credential} credential
 */
function endText({ name, credentials, login }, { id, label, kind, endsWithIt }) {
  const made = credentials.filter((each) => endsWithIt.includes(each.id));
  const ending = credentials.filter((each) => each.id === id || made.includes(each));
  const links = ending.reduce((sum, each) => sum + each.links, 0);
  const isLast = login === null && !credentials.some((each) => each.kind !== 'key' && !ending.includes(each));
  const endsLogin = ending.some((each) => each.isThisLogin);
  return [
    kind === 'key'
      ? `The machine with “${label}” will lose the files.`
      : `Every device that uses “${label}” will lose access.`,
    made.length > 0 &&
      `The tokens that were made with it end too: ${listed(made.map((each) => each.label))}.`,
    links > 0 && `${counted(links, 'shared link')} will end.`,
    endsLogin && 'You will be logged out.',
    endsLogin && isLast && `${name} will then have no token, and only an administrator can make a new one.`,
    'No file changes.',
  ]
    .filter(Boolean)
    .join(' ');
}

/**
 * @param {Holder} holder
 * @param {Credential} credential
 * @param {() => void} refresh
 */
async function revoke(holder, credential, refresh) {
  const title = `Revoke “${credential.label}”${holder.name === me.name ? '' : ` of ${holder.name}`}?`;
  if (!(await question({ title, text: endText(holder, credential), confirm: 'Revoke', danger: true })))
    return;
  try {
    say('');
    await send('DELETE', `${tokensPath(holder.name)}&id=${credential.id}`);
    const ended = [credential.id, ...credential.endsWithIt];
    if (holder.credentials.some(({ id, isThisLogin }) => isThisLogin && ended.includes(id))) return logOut();
  } catch (error) {
    say(messageOf(error));
  }
  refresh();
}

/** It ends the page in all tabs. */
export const logOut = () => document.getElementById('log-out')?.click();

/**
 * Asks for a label, and shows the new token.
 * @param {Holder} holder
 * @param {() => void} refresh
 */
export function newToken({ name, credentials, max }, refresh) {
  if (credentials.length >= max) return say(`A name has at most ${max} keys and tokens. Revoke one first.`);
  const used = credentials.find(({ isThisLogin }) => isThisLogin);
  const label = textInput({ required: true, maxlength: '63' });
  const ends =
    used === undefined ? '' : ` It also ends when “${used.label}” is revoked, with which you are logged in.`;
  openForm({
    title: name === me.name ? 'New token' : `New token for ${name}`,
    fields: [
      make('p', {}, `A token is the password of one device, and has the rights of ${name}.${ends}`),
      labelled('Which device is it for?', label, 'A short label, such as mac or office-pc'),
    ],
    confirm: 'Make token',
    // After a lost answer, the list shows the token, which she can then revoke.
    submit: () =>
      send('POST', tokensPath(name), { label: label.value.trim().replace(/\s+/g, '-') }).finally(refresh),
    onDone: (made) => showNewToken(made),
  });
}

/** @param {{ name: string, token: string, warnings?: string[] }} made */
export function showNewToken({ name, token, warnings = [] }) {
  const isOwn = name === me.name;
  const use = isOwn
    ? 'Give it to your device as the password.'
    : `Send it to ${name} over a private channel.`;
  const dialog = openDialog(isOwn ? 'Your new token' : `The token of ${name}`, (close) => [
    make('p', {}, `Copy the token now, because it is shown only once. ${use}`),
    copyable('Token', token),
    copyable('Name', name),
    isOwn
      ? copyable('Address for WebDAV', `${location.origin}/dav/`)
      : copyable('Address of this page', `${location.origin}/`),
    ...warnings.map((text) => make('p', {}, warning(text))),
    make('div', { class: 'actions' }, button('Done', close, 'primary')),
  ]);
  dialog.querySelector('button')?.focus();
}
