// @ts-check
import { me, startAccount } from './account.js';
import { refreshClients } from './clients.js';
import { refreshCluster, startCluster, watchHealth } from './cluster.js';
import { byId, say } from './dom.js';
import { showFolder, startFiles } from './files.js';
import { showSigns } from './icons.js';
import { showLinks, startLinks } from './links.js';
import { showRoom } from './room.js';
import { showUsage, startUsage } from './usage.js';

const HEALTH_INTERVAL_MS = 5_000;

/** Whether the visitor has each view. This only tidies the page: the gateway checks each request. */
const views = () => ({
  files: true,
  links: me.hasLinks,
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
  if (current === 'usage') showUsage(folder);
  if (current !== 'files') return showRoom('/');
  byId('tab-files', HTMLAnchorElement).href = named === '' && place !== '' ? location.hash : '#/';
  return showFolder(named === '' ? folder : '/', new URLSearchParams(query).get('at') ?? undefined);
}

showSigns();
await startAccount();
if (location.hash === '' && me.home !== '') history.replaceState(null, '', `#${me.home}/`);
startFiles();
startLinks();
startUsage();
startCluster();
addEventListener('hashchange', show);
watchHealth();
setInterval(watchHealth, HEALTH_INTERVAL_MS);
show();
