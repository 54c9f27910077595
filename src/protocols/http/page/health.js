// @ts-check
/** The health in the sidebar. */
import { me } from './account.js';
import { mark } from './cluster-tables.js';
import { byId, make, update } from './dom.js';
import { peek, request } from './requests.js';
import { NO_ANSWER } from './silence.js';

/** The health of the cluster, as its tile has it. Empty if it is not known. */
let health = '';
/** Why the visitor cannot reach her files. */
let trouble = '';
let isAsking = false;

function show() {
  const marks = [trouble === NO_ANSWER ? '' : health, trouble].filter((text) => text !== '');
  update(byId('health'), ...marks.map((text) => make('span', { class: 'line' }, mark(text))));
}

/** @param {string} word empty if the health is not known */
export function showHealth(word) {
  health = word;
  show();
}

/**
 * Asks whether the gateway can use the cluster, and for the health of the cluster. A user is only
 * told if the files are out of reach. While the view of the cluster is live, it tells the health.
 */
export async function watchHealth() {
  if (document.hidden || isAsking) return;
  isAsking = true;
  const response = await request('/healthz').catch(() => undefined);
  const isSilent = response === undefined || response.status === 502 || response.status === 504;
  trouble = isSilent ? NO_ANSWER : response.ok ? '' : 'The files are out of reach.';
  show();
  const isTold = () => !byId('cluster').hidden && byId('pause').getAttribute('aria-pressed') !== 'true';
  if (!isSilent && me.seesCluster && !isTold()) {
    // The login may have expired. That is no reason to ask for a token.
    const activity = await peek(`/v1/activity?after=${Number.MAX_SAFE_INTEGER}`);
    if (!isTold()) showHealth(activity?.report?.health ?? '');
  }
  isAsking = false;
}
