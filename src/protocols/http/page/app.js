// @ts-check
import { startCluster, watchCluster, watchHealth } from './cluster.js';
import { byId, say } from './dom.js';
import { showFolder, startFiles } from './files.js';

const HEALTH_INTERVAL_MS = 5_000;

/** Shows the view that the address names: `#cluster`, or `#/path/of/a/folder/?at=WHEN`. */
function show() {
  const { hash } = location;
  const cluster = hash === '#cluster';
  say('');
  for (const view of ['files', 'cluster']) {
    const shown = (view === 'cluster') === cluster;
    byId(view).hidden = !shown;
    const tab = byId(`tab-${view}`);
    if (shown) tab.setAttribute('aria-current', 'page');
    else tab.removeAttribute('aria-current');
  }
  document.title = cluster ? 'Cluster – RingFS' : 'RingFS';
  watchCluster(cluster);
  if (cluster) return;
  const place = hash.startsWith('#/') ? hash.slice(1) : '/';
  byId('tab-files', HTMLAnchorElement).href = `#${place}`;
  const [path = '/', query] = place.split('?');
  return showFolder(
    path.endsWith('/') ? path : `${path}/`,
    new URLSearchParams(query).get('at') ?? undefined,
  );
}

/** Shows who is logged in. Without a login, the gateway does not know the address. */
async function showLogin() {
  const response = await fetch('/v1/login');
  const button = byId('log-out');
  button.hidden = !response.ok;
  if (response.ok) button.title = `Logged in as ${(await response.json()).name}`;
}

byId('log-out').addEventListener('click', async () => {
  await fetch('/v1/login', { method: 'DELETE' });
  location.reload();
});
addEventListener('login', showLogin);
void showLogin();
startFiles();
startCluster();
addEventListener('hashchange', show);
watchHealth();
setInterval(watchHealth, HEALTH_INTERVAL_MS);
show();
