// @ts-check
/** The view in which a person has the tokens of her devices, and sees how to connect them. */
import { me } from './account.js';
import { connectionSteps } from './connect.js';
import { byId, make } from './dom.js';
import { button, loader } from './forms.js';
import { ask, sentence } from './requests.js';
import { newToken, showTokens, tokenTable } from './tokens.js';

const LEAD = 'Give each device a token of its own. If you lose a device, revoke only its token.';
const NO_LOGINS =
  'This gateway has no logins, so it makes and needs no tokens. An administrator gets one with logins by: ringfs gateway enable';

const view = byId('devices');
const load = loader(view);
/** @type {import('./tokens.js').Holder | undefined} */
let holder;

const add = button('New token', () => holder && newToken(holder, showDevices), 'primary');
const lead = make('p', { class: 'lead' });
const table = tokenTable('own-tokens');
const steps = make('div', { class: 'steps' });
view.append(
  make('div', { class: 'head' }, make('h2', {}, 'Devices'), add),
  lead,
  table,
  make('h3', {}, 'Connect a device'),
  steps,
);

const showSteps = () =>
  steps.replaceChildren(...connectionSteps({ name: me.name, home: me.home, s3: holder?.s3 ?? null }));

export function showDevices() {
  const hasLogin = me.name !== '';
  if (holder === undefined) {
    [add.hidden, table.hidden] = [true, true];
    lead.textContent = hasLogin ? LEAD : NO_LOGINS;
    showSteps();
  }
  if (!hasLogin) return;
  load('tokens', async (signal) => {
    /** @type {import('./tokens.js').Holder} */
    const answer = await ask('/v1/tokens', { signal });
    return () => {
      const isFirst = holder === undefined;
      holder = answer;
      [add.hidden, table.hidden] = [answer.refusal !== null, false];
      lead.textContent = answer.refusal === null ? LEAD : sentence(answer.refusal);
      showTokens('own-tokens', answer, showDevices);
      if (isFirst && answer.s3 !== null) showSteps();
    };
  });
}
