import { about, type Finding, warning } from './finding.ts';
import type { ServerReport } from './server-report.ts';

/** Let's Encrypt's clients renew earlier, so this means that a renewal has failed. */
const EXPIRES_SOON_MS = 14 * 86_400_000;

export const CONTENT_KEY_ADVICE =
  'copy the full key file over the key file of each server that you trust to read all files';

const runs = ({ gateway }: ServerReport): boolean =>
  gateway?.state === 'serving' || gateway?.state === 'starting';

/** Servers on one machine have the same URL. One of them gets the port, and the others wait. */
export const holderOf = ({ gateway }: ServerReport, servers: readonly ServerReport[]): string | undefined =>
  gateway?.state === 'failed'
    ? servers.find((other) => runs(other) && other.gateway?.url === gateway.url)?.id
    : undefined;

/** The servers whose gateway has failed for another reason than a neighbour's hold on the port. */
export const unableToServe = (servers: readonly ServerReport[]): ServerReport[] =>
  servers.filter((each) => each.gateway?.state === 'failed' && !holderOf(each, servers));

/** The risks of the gateway that `ringfs gateway enable` has turned on. */
export function gatewayRisks(servers: readonly ServerReport[], leader: ServerReport): Finding[] {
  const failed = unableToServe(servers);
  const risks = failed.map(({ id, gateway }) =>
    about(
      `${id} gateway`,
      warning(`${id} cannot serve the gateway: ${gateway?.problem}`, gateway?.advice ?? 'see its log'),
    ),
  );
  // A server lacks the content key on purpose, so that matters only if no other one serves.
  if (leader.gateway?.state === 'keyless' && failed.length === 0 && !servers.some(runs)) {
    const what = 'no server serves the gateway, because none that runs has the content key';
    risks.push(about('gateway', warning(what, `${CONTENT_KEY_ADVICE}, or run: ringfs gateway disable`)));
  }
  return [...risks, ...certificateRisk(leader)];
}

function certificateRisk({ gateway, nowMs = 0 }: ServerReport): Finding[] {
  const expiresMs = 1_000 * (gateway?.certificateExpiresSec ?? Number.POSITIVE_INFINITY);
  if (expiresMs - nowMs > EXPIRES_SOON_MS) return [];
  const date = new Date(expiresMs).toISOString().slice(0, 10);
  const ends = expiresMs > nowMs ? 'ends' : 'has ended';
  const advice = 'give it a renewed one: ringfs gateway enable --cert FILE --cert-key FILE';
  // The end is news of its own, weeks after the warning.
  const topic = `gateway certificate ${ends}`;
  return [about(topic, warning(`the certificate of the gateway ${ends} on ${date}`, advice))];
}
