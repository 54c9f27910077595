// @ts-check
import { me, startAccount } from './account.js';
import { refreshClients } from './clients.js';
import { refreshCluster, startCluster } from './cluster.js';
import { showDevices } from './devices.js';
import { byId, say } from './dom.js';
import { showFolder, startFiles } from './files.js';
import { watchHealth } from './health.js';
import { showSigns } from './icons.js';
import { showLinks, startLinks } from './links.js';
import { showManage } from './manage.js';
import { showRoom, startRoom } from './room.js';
import { showUsage, startUsage } from './usage.js';

const HEALTH_INTERVAL_MS = 5_000;

/** Whether the visitor has each view. This only tidies the page: the gateway checks each request. */
const views = () => ({
  files: true,
  links: me.hasLinks,
  devices: true,
  manage: me.administrator,
  clients: me.administrator,
  usage: me.administrator,
  cluster: me.seesCluster,
});

/**
 * Shows the view that the address names, such as `#cluster`, `#usage/a/folder/`, or
 * `#/a/folder/?at=WHEN` for the files.
 */
function show() {
  const [, named = '', place = ''] = /^#([a-z]*)(.*)$/s.exec(location.hash) ?? [];
  const offered = Object.entries(views());
  const current = offered.find(([view, has]) => has && view === named)?.[0] ?? 'files';
  say('');
  for (const [view, has] of offered) {
    byId(view).hidden = view !== current;
    const tab = byId(`tab-${view}`);
    tab.hidden = !has;
    if (view === current) tab.setAttribute('aria-current', 'page');
    else tab.removeAttribute('aria-current');
  }
  document.title = current === 'files' ? 'RingFS' : `${byId(`tab-${current}`).textContent} – RingFS`;
  refreshCluster();
  refreshClients();
  const [path = '/', query] = (place.startsWith('/') ? place : '/').split('?');
  const folder = path.endsWith('/') ? path : `${path}/`;
  if (current === 'links') showLinks();
  if (current === 'devices') showDevices();
  if (current === 'manage') showManage(folder);
  if (current === 'usage') showUsage(folder);
  if (current !== 'files') return showRoom('/');
  byId('tab-files', HTMLAnchorElement).href = named === '' && place !== '' ? location.hash : '#/';
  const parameters = new URLSearchParams(query);
  return showFolder(
    named === '' ? folder : '/',
    parameters.get('at') ?? undefined,
    parameters.has('largest'),
  );
}

showSigns();
await startAccount();
if (location.hash === '' && me.home !== '') history.replaceState(null, '', `#${me.home}/`);
startFiles();
startLinks();
startUsage();
startRoom();
startCluster();
addEventListener('hashchange', show);
watchHealth();
document.addEventListener('visibilitychange', watchHealth);
setInterval(watchHealth, HEALTH_INTERVAL_MS);
show();
