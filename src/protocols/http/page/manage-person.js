// @ts-check
/** One name, with its quotas, keys and tokens, and the end of its access. */
import { me } from './account.js';
import { counted, make, note, question, say, showTiles } from './dom.js';
import { button, loader, send } from './forms.js';
import { kindOf, rightsOf } from './manage-people.js';
import { quotaTable, showQuotaRows } from './manage-quotas.js';
import { ask, messageOf } from './requests.js';
import { listed, logOut, newToken, showTokens, tokensPath, tokenTable } from './tokens.js';

/**
 * @typedef {import('./manage-people.js').Person & { quotas: import('./manage-quotas.js').Quota[] }} Person
 * @typedef {{ revoked: { name: string, credentials: string[], links: number }[], invitations: string[] }} Ends
 */

/** The dialog counts the others. */
const NAMES_SHOWN_MAX = 20;

const pathOf = (/** @type {string} */ name) => `/v1/people/${encodeURIComponent(name)}`;

/**
 * @param {HTMLElement} part
 * @param {string} name
 */
export function showPerson(part, name) {
  const load = loader(part);
  const content = make('div');
  part.append(content);
  const refresh = () =>
    load(name, async (signal) => {
      const [person, holder] = await Promise.all([
        ask(pathOf(name), { signal }),
        ask(tokensPath(name), { signal }),
      ]);
      return () => draw(content, person, holder, refresh);
    });
  refresh();
}

/**
 * @param {HTMLElement} content
 * @param {Person} person
 * @param {import('./tokens.js').Holder} holder
 * @param {() => void} refresh
 */
function draw(content, person, holder, refresh) {
  const { name, kind, owner, home, quotas } = person;
  const mayChange = me.name !== '';
  const getsTokens = mayChange && (kind === 'person' || name === me.name);
  const heading = (/** @type {string} */ text, /** @type {Node[]} */ ...buttons) =>
    make('div', { class: 'toolbar titled' }, make('h3', {}, text), ...buttons);
  content.replaceChildren(
    heading(name, ...(mayChange ? [button('Revoke all access', () => revoke(person), 'danger')] : [])),
    make('dl', { id: 'person-summary', class: 'summary' }),
    heading('Keys and tokens', ...(getsTokens ? [button('New token', () => newToken(holder, refresh))] : [])),
    tokenTable('person-tokens'),
    ...(quotas.length === 0 ? [] : [heading('Quotas'), quotaTable('person-quotas', 'Quotas', 'Of')]),
  );
  /** @type {import('./dom.js').Tile[]} */
  const tiles = [
    ['Kind', ...kindOf(person)],
    ['May', ...rightsOf(person)],
  ];
  if (owner !== null) tiles.push(['User number', String(owner.uid), ...note(`group ${owner.gid}`)]);
  if (home !== null) tiles.push(['Home', home]);
  showTiles('person-summary', tiles);
  showTokens('person-tokens', holder, refresh);
  if (quotas.length > 0) showQuotaRows('person-quotas', quotas, refresh);
}

/**
 * @param {Person} person
 * @param {Ends} ends
 */
function endText({ kind, login }, { revoked, invitations }) {
  const names = revoked.map(({ name }) => name);
  const sum = (/** @type {(each: Ends['revoked'][0]) => number} */ of) =>
    revoked.reduce((all, each) => all + of(each), 0);
  const [secrets, links] = [sum((each) => each.credentials.length), sum((each) => each.links)];
  const hidden = names.length - NAMES_SHOWN_MAX;
  const parts = [
    secrets === 1 ? '1 key or token' : `${secrets} keys and tokens`,
    counted(links, 'shared link'),
    ...(invitations.length === 0 ? [] : [counted(invitations.length, 'open invitation')]),
  ];
  return [
    `This ends ${listed(names.slice(0, NAMES_SHOWN_MAX))}${hidden > 0 ? ` and ${hidden} more` : ''}, with ${new Intl.ListFormat('en').format(parts)}.`,
    names.length > 1 && 'All these names have the same user number.',
    names.includes(me.name) && 'This is your own login, so you will be logged out.',
    login &&
      'This does not keep her out, because her next login makes the name again. Disable her account in the directory.',
    'Files and quotas stay.',
    kind === 'person' && 'An account on a machine with a mount still opens her files, so lock that too.',
  ]
    .filter(Boolean)
    .join(' ');
}

/** @param {Person} person */
async function revoke(person) {
  const path = `${pathOf(person.name)}?person`;
  try {
    say('');
    const text = endText(person, await send('DELETE', `${path}&dryRun`));
    const title = `Revoke all access of ${person.name}?`;
    if (!(await question({ title, text, confirm: 'Revoke', danger: true }))) return;
    /** @type {Ends} */
    const { revoked } = await send('DELETE', path);
    if (revoked.some(({ name }) => name === me.name)) logOut();
    else location.assign('#manage/people/');
  } catch (error) {
    say(messageOf(error));
  }
}
