import { DiskUse, type HealthFinding } from '../../gen/ringfs/v1/health.ts';
import { printable } from '../../text/terminal-text.ts';
import { about, type Finding, warning } from './finding.ts';
import type { ServerReport } from './server-report.ts';

/** The words for what the leader's model of health has found. */

/** One fault of one server. A later release may name further parts, kinds and actions. */
export interface Fault
  extends Pick<HealthFinding, 'server' | 'part' | 'kind' | 'detail' | 'ageMs' | 'actions'> {
  /** Of a disk: `metadata`, `blocks`, or both. */
  readonly holds: readonly string[];
}

const KINDS: ReadonlyMap<string, string> = new Map([
  ['failed', 'has failed'],
  ['hung', 'hangs'],
  ['slow', 'is slow'],
  ['full-frames', 'loses full frames'],
  ['unreachable', 'does not reach clients'],
  ['damaged', 'needs a repair'],
]);

const ACTIONS: ReadonlyMap<string, string> = new Map([
  ['handed-over', 'it has handed over the lead'],
  ['kept-lead', 'it still leads, because too few followers are sound'],
  ['left-ring', 'it has left the ring, and returns when the disk works'],
  ['kept-in-ring', 'it stays in the ring, which cannot spare it, and writes that need it fail'],
  ['avoided', 'reads and writes go around it'],
  ['stopped', 'it takes no part in the metadata cluster meanwhile'],
  ['repairing', 'it is fetching the metadata from the leader'],
]);

function adviceOf({ part, kind, actions }: Fault): string {
  if (part === 'metadata') return 'its health says if it needs help';
  if (actions.includes('kept-in-ring')) return 'add a block node, and check that disk';
  if (part === 'disk') return 'check that disk, and replace it if the fault lasts';
  if (part === 'process') return 'check the CPU and the memory of that machine';
  if (kind === 'full-frames') return 'compare the MTU of that machine with that of its switch port';
  if (kind === 'unreachable') return 'check the firewall and the routes between the clients and that machine';
  return part === 'network' ? 'check the link of that machine' : 'see its log';
}

/** A disk with metadata and blocks has a finding for each. They become one fault. */
export function faultsOf(findings: readonly HealthFinding[]): Fault[] {
  const faults = new Map<string, Fault>();
  for (const { server, part, kind, detail, ageMs, actions, disk } of findings) {
    const key = `${server} ${part} ${kind}`;
    const first = faults.get(key) ?? { server, part, kind, detail, ageMs, actions: [], holds: [] };
    const holds = disk === undefined ? [] : [disk === DiskUse.METADATA ? 'metadata' : 'blocks'];
    faults.set(key, {
      ...first,
      actions: [...new Set([...first.actions, ...actions])],
      holds: [...first.holds, ...holds].sort().reverse(),
    });
  }
  return [...faults.values()];
}

/** A server tells of its damaged metadata itself, so this needs no leader. */
export function metadataFaults({ id, metadataRepair }: ServerReport): Fault[] {
  if (metadataRepair === undefined || metadataRepair.state === 'done') return [];
  const { state, cause, ageMs } = metadataRepair;
  const actions = [state === 'fetching' ? 'repairing' : 'stopped'];
  return [{ server: id, part: 'metadata', kind: 'damaged', detail: cause, ageMs, actions, holds: [] }];
}

const partOf = ({ part, holds }: Fault): string => (holds.length === 1 ? `${part} for ${holds[0]}` : part);
const kindOf = ({ kind }: Fault): string => KINDS.get(kind) ?? `is ${kind}`;

export function ageText(ms: number): string {
  if (ms < 120_000) return `${Math.round(ms / 1_000)} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} minutes` : `${Math.round(ms / 3_600_000)} hours`;
}

/** Names the server and its part, with figures and with what the cluster has done. */
export function faultFinding(fault: Fault): Finding {
  const { server, detail, ageMs, actions } = fault;
  const what = `the ${partOf(fault)} of ${server} ${kindOf(fault)} (found ${ageText(ageMs)} ago: ${detail})`;
  const done = actions.map((action) => ACTIONS.get(action) ?? action);
  const topic = `${server} ${fault.part} ${fault.kind}`;
  return about(topic, warning(printable([what, ...done].join('; ')), adviceOf(fault)));
}

const wordsOf = (faults: readonly Fault[]): string =>
  printable(faults.map((fault) => `its ${partOf(fault)} ${kindOf(fault)}`).join(', '));

/** Whether the health of a server says nothing beyond its faults, which are risks of their own. */
export const hasOnlyFaults = ({ id, health, detail }: ServerReport, faults: readonly Fault[]): boolean =>
  health === 'degraded' && detail !== '' && detail === wordsOf(faults.filter(({ server }) => server === id));

/** A server cannot see all its faults by itself. With one, it is not `ok`. */
export function withFaults(server: ServerReport, faults: readonly Fault[]): ServerReport {
  const isOk = server.health === 'ok';
  // Its own words cover its disks and its metadata.
  const own = faults.filter(
    ({ server: id, part }) => id === server.id && (isOk || part === 'network' || part === 'process'),
  );
  if (own.length === 0 || !(isOk || server.health === 'degraded')) return server;
  const words = wordsOf(own);
  const detail = isOk ? words : `${words}; ${server.detail}`;
  return { ...server, health: 'degraded', detail };
}

/** Links that lose full frames, where neither end is known to be the guilty one. */
export function frameRisks(servers: readonly ServerReport[], faults: readonly Fault[]): Finding[] {
  const isKnown = (id: string): boolean =>
    faults.some(({ server, kind }) => server === id && kind === 'full-frames');
  const links = servers.flatMap(({ id, ownHealth }) =>
    (ownHealth?.checks ?? [])
      .filter((peer) => peer.losesFullFrames && !isKnown(id) && !isKnown(peer.id))
      .map((peer) => [id, peer.id].sort().join(' and ')),
  );
  if (links.length === 0) return [];
  const what = `full frames are lost between ${[...new Set(links)].sort().join(', between ')}`;
  return [warning(printable(what), 'compare the MTU of these machines with that of their switches')];
}
