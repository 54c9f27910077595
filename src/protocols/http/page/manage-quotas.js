// @ts-check
/** All quotas, also those of users without files, and the forms that change them. */
import { me } from './account.js';
import { bytes, cell, counted, make, note, plainButton, question, say, tableRow } from './dom.js';
import {
  button,
  cardTable,
  labelled,
  loader,
  openForm,
  replaceRows,
  send,
  sendOrAsk,
  sizeField,
  textInput,
  wholeNumberOf,
} from './forms.js';
import { ask, messageOf } from './requests.js';
import { fullness, gauge } from './room.js';

/**
 * @typedef {{ bytes: number | null, files: number | null }} Limits
 * @typedef {import('./room.js').Quota & { id: number, name?: string | null, fromDefault?: string[] }} Quota
 * @typedef {{ title: string, query: string, limits: Limits, isOfUser?: boolean }} Subject
 */

const TYPES = {
  directory: { one: 'Folder', all: 'Folders', help: 'Its path from the top, such as /projects/genome' },
  user: { one: 'User', all: 'Users', help: 'A name or a user number. All her files count, in every folder.' },
  group: {
    one: 'Group',
    all: 'Groups',
    help: 'A name or a group number. All its files count, in every folder.',
  },
};
const NO_LIMITS = { bytes: null, files: null };
const OVER = {
  status: 507,
  title: 'Set it all the same?',
  text: 'No file is lost, but nothing can be added until enough is removed.',
  confirm: 'Set the quota',
};

const limitsText = (/** @type {Limits} */ { bytes: space, files }) =>
  [space === null ? '' : bytes(space), files === null ? '' : counted(files, 'file')]
    .filter(Boolean)
    .join(', ');

/** @param {Quota} quota */
function nameOf({ type, id, name, path }) {
  if (type === 'directory') return path ?? `the folder with the number ${id}`;
  return `${type} ${name ?? id}`;
}

/**
 * @param {Quota} quota
 * @returns {Subject}
 */
function subjectOf(quota) {
  const own = (/** @type {keyof Limits} */ limit) =>
    quota.fromDefault?.includes(limit) ? null : quota[limit];
  const limits = { bytes: own('bytes'), files: own('files') };
  return {
    title: `the quota of ${nameOf(quota)}`,
    query: `type=${quota.type}&id=${quota.id}`,
    limits,
    isOfUser: quota.type === 'user',
  };
}

/** @type {(id: string, title: string, head: string) => HTMLElement} */
export const quotaTable = (id, title, head) => cardTable(id, title, [head, 'Limit', 'Used', '']);

/**
 * @param {string} id as given to `quotaTable`
 * @param {Quota[]} quotas
 * @param {() => void} refresh
 * @param {string} [nothing]
 */
export function showQuotaRows(id, quotas, refresh, nothing) {
  const rows = quotas.map((quota) => {
    const full = fullness(quota);
    const used = [`${bytes(quota.usedBytes)} in ${counted(quota.usedFiles, 'file')}`, full?.warning]
      .filter(Boolean)
      .join(', ');
    const inherited = quota.fromDefault
      ?.map((limit) => (limit === 'bytes' ? 'space' : 'files'))
      .join(' and ');
    return tableRow(
      make('th', { scope: 'row', class: 'long' }, nameOf(quota)),
      cell('', limitsText(quota) || 'none', ...note(inherited && `${inherited} by default`)),
      cell('measured', ...(full ? [gauge(full.share, full.warning)] : []), ...note(used)),
      cell('acts', ...actionsOf(subjectOf(quota), refresh)),
    );
  });
  replaceRows(id, rows, nothing);
}

/**
 * @param {Subject} subject
 * @param {() => void} refresh
 */
function actionsOf(subject, refresh) {
  if (me.name === '') return [];
  const change = () => changeQuota(subject, refresh);
  if (limitsText(subject.limits) === '') return [plainButton('Set', subject.title, change)];
  return [
    plainButton('Change', subject.title, change),
    plainButton('Remove', subject.title, () => removeQuota(subject, refresh)),
  ];
}

/**
 * `read` gives only the limits that the user has changed.
 * @param {Limits} before
 * @param {string} help
 */
function limitFields(before, help) {
  const space = sizeField('Space', before.bytes, '');
  const files = textInput({ inputmode: 'numeric', value: String(before.files ?? '') });
  const read = () => {
    const count = wholeNumberOf(files, 'the number of files') ?? null;
    return { bytes: space.read(), files: count === before.files ? undefined : count };
  };
  return { fields: [space.element, labelled('Number of files', files, help)], read };
}

/**
 * @param {Subject} subject
 * @param {() => void} refresh
 */
function changeQuota({ title, query, limits, isOfUser }, refresh) {
  const { fields, read } = limitFields(
    limits,
    `An empty field means ${isOfUser ? 'the default' : 'no limit'}.`,
  );
  const submit = async () => {
    const change = read();
    if (change.bytes === undefined && change.files === undefined) return {};
    return await sendOrAsk(['PUT', `/v1/quotas?${query}`, change], OVER);
  };
  openForm({ title: `Set ${title}`, fields, confirm: 'Save', submit, onDone: refresh });
}

/** @param {() => void} refresh */
function newQuota(refresh) {
  const type = make(
    'select',
    {},
    ...Object.entries(TYPES).map(([value, { one }]) => make('option', { value }, one)),
  );
  const name = textInput({ required: true });
  const named = make('div');
  const showType = () => {
    const { one, help } = TYPES[/** @type {keyof typeof TYPES} */ (type.value)];
    named.replaceChildren(labelled(one, name, help));
  };
  type.addEventListener('change', showType);
  showType();
  const { fields, read } = limitFields(NO_LIMITS, 'An empty field leaves that limit as it is.');
  const submit = () => {
    const query = new URLSearchParams({ type: type.value, name: name.value.trim() });
    return sendOrAsk(['PUT', `/v1/quotas?${query}`, read()], OVER);
  };
  openForm({
    title: 'Set a quota',
    fields: [labelled('Quota of a', type), named, ...fields],
    confirm: 'Save',
    submit,
    onDone: refresh,
  });
}

/**
 * @param {Subject} subject
 * @param {() => void} refresh
 */
async function removeQuota({ title, query, limits, isOfUser }, refresh) {
  const text = `The limit of ${limitsText(limits)} ends.${isOfUser ? ' A default quota then holds for her.' : ''} No file changes.`;
  if (!(await question({ title: `Remove ${title}?`, text, confirm: 'Remove', danger: true }))) return;
  try {
    say('');
    await send('DELETE', `/v1/quotas?${query}`);
  } catch (error) {
    say(messageOf(error));
  }
  refresh();
}

/** @param {HTMLElement} part */
export function showQuotas(part) {
  const load = loader(part);
  const fallback = make('p', { id: 'default-quota', class: 'default' });
  const lists = Object.entries(TYPES).map(([type, { one, all }]) => {
    const list = {
      type,
      one,
      all,
      pages: 1,
      more: button(`Show more ${all.toLowerCase()}`, () => showMore(list)),
    };
    list.more.hidden = true;
    return list;
  });
  const showMore = (/** @type {{ pages: number }} */ list) => {
    list.pages++;
    refresh();
  };
  const refresh = () =>
    load('quotas', async (signal) => {
      const answers = await Promise.all(
        lists.map(async (list) => ({ list, ...(await firstPages(list, signal)) })),
      );
      return () => {
        for (const { list, quotas, hasMore, limits } of answers) {
          showQuotaRows(
            `quotas-${list.type}`,
            quotas,
            refresh,
            `No ${list.one.toLowerCase()} has a quota of its own.`,
          );
          list.more.hidden = !hasMore;
          const subject = { title: 'the default quota', query: 'type=default', limits };
          fallback.replaceChildren(
            `Default quota of each user: ${limitsText(limits) || 'none'} `,
            ...actionsOf(subject, refresh),
          );
        }
      };
    });
  part.append(
    make(
      'div',
      { class: 'toolbar' },
      fallback,
      ...(me.name === '' ? [] : [button('Set a quota', () => newQuota(refresh), 'primary')]),
    ),
    ...lists.flatMap(({ type, one, all, more }) => [
      make('h3', {}, all),
      quotaTable(`quotas-${type}`, all, one),
      make('p', { class: 'more' }, more),
    ]),
  );
  refresh();
}

/**
 * @param {{ type: string, pages: number }} list
 * @param {AbortSignal} signal
 * @returns {Promise<{ quotas: Quota[], hasMore: boolean, limits: Limits }>}
 */
async function firstPages({ type, pages }, signal) {
  const quotas = [];
  for (let page = 1, after = ''; ; page++) {
    const answer = await ask(`/v1/quotas?type=${type}${after}`, { signal });
    quotas.push(...answer.quotas);
    if (answer.next === null || page === pages)
      return { quotas, hasMore: answer.next !== null, limits: answer.default };
    after = `&after=${answer.next}`;
  }
}
