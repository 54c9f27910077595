// @ts-check
/** The view with the chores of an administrator. Its parts have addresses such as `#manage/quotas/`. */
import { me } from './account.js';
import { byId, decodeText, make } from './dom.js';
import { showAlerts, showBackups } from './manage-care.js';
import { showPeople } from './manage-people.js';
import { showPerson } from './manage-person.js';
import { showQuotas } from './manage-quotas.js';

const PARTS = { people: 'People', quotas: 'Quotas', alerts: 'Alerts', backups: 'Backups' };
const NO_LOGINS =
  'This gateway has no logins, so it changes no people or quotas. Use the commands on a server, or get a gateway with logins by: ringfs gateway enable';

/** @param {string} place such as `/people/alice/` */
export function showManage(place) {
  const [, named = '', detail = ''] = place.split('/');
  const current = Object.hasOwn(PARTS, named) ? named : 'people';
  const links = Object.entries(PARTS).map(([part, title]) =>
    make('a', { href: `#manage/${part}/`, 'aria-current': part === current ? 'page' : undefined }, title),
  );
  const isChore = current === 'people' || current === 'quotas';
  // Each visit gets an element of its own, so a late answer draws into none that is shown.
  const part = make('div', { id: 'manage-part' });
  byId('manage').replaceChildren(
    make('div', { class: 'head' }, make('h2', {}, 'Manage')),
    make('nav', { class: 'parts', 'aria-label': 'Chores' }, ...links),
    ...(me.name === '' && isChore ? [make('p', { class: 'lead' }, NO_LOGINS)] : []),
    part,
  );
  if (current === 'quotas') showQuotas(part);
  else if (current === 'alerts') showAlerts(part);
  else if (current === 'backups') showBackups(part);
  else if (detail === '') showPeople(part);
  else showPerson(part, decodeText(detail));
}
