import { numbered } from '../../text/output.ts';
import { drainFinding, NO_LEADER, serverFinding, spaceFinding } from './cluster-findings.ts';
import type { ClusterReport, ServerReport } from './cluster-report.ts';
import { type Fault, faultFinding, hasOnlyFaults } from './faults.ts';
import { type Finding, ok, warning } from './finding.ts';

/** Changes between two reports of a cluster, in plain words. */
export function eventsBetween(before: ClusterReport, now: ClusterReport): readonly Finding[] {
  const events: Finding[] = [];
  if (now.leader !== before.leader) events.push(leaderEvent(now));
  const known = new Set(before.faults.map(stateOf));
  events.push(...now.faults.filter((fault) => !known.has(stateOf(fault))).map(faultFinding));
  const old = new Map(before.servers.map((server) => [server.id, server]));
  for (const server of now.servers) {
    const previous = old.get(server.id);
    if (previous === undefined) events.push(ok(`${server.id} is new`));
    else events.push(...serverEvents(previous, server, now.faults));
    old.delete(server.id);
  }
  for (const id of old.keys()) events.push(ok(`${id} has left the cluster`));
  return events;
}

const stateOf = ({ server, part, kind, actions }: Fault): string =>
  [server, part, kind, ...actions].join(' ');

function leaderEvent({ leader, servers }: ClusterReport): Finding {
  if (leader === null) return NO_LEADER;
  return ok(`${leader} leads in term ${servers.find(({ id }) => id === leader)?.raft?.term ?? '?'}`);
}

function serverEvents(before: ServerReport, now: ServerReport, faults: readonly Fault[]): readonly Finding[] {
  const { id, health, uptimeMs = 0 } = now;
  const changed = health === before.health || hasOnlyFaults(now, faults) ? [] : [serverFinding(now)];
  if (health === 'down') return changed;
  const restarted = uptimeMs < (before.uptimeMs ?? 0) ? [ok(`${id} was restarted`)] : [];
  return [...changed, ...restarted, ...blockEvents(before, now)];
}

function blockEvents(before: ServerReport, now: ServerReport): readonly Finding[] {
  const { id, ring } = now;
  if (ring === null || before.ring === null) return [];
  const events: Finding[] = [];
  const { mode, underReplicated, corruptFound, readOnly } = ring;
  if (mode !== before.ring.mode) {
    const [drain = ok(`${id} is ${mode} as a block node`)] = drainFinding(now);
    events.push(drain);
  }
  if (underReplicated > 0 && before.ring.underReplicated === 0) {
    const advice = 'repair makes it; start block nodes that are down';
    events.push(warning(`${id}: ${numbered(underReplicated, 'block lacks', 'blocks lack')} a copy`, advice));
  }
  if (underReplicated === 0 && before.ring.underReplicated > 0) {
    events.push(ok(`${id}: all blocks have their copies`));
  }
  if (corruptFound > before.ring.corruptFound) {
    const advice = 'repair replaces it; if it happens again, replace the disk';
    events.push(warning(`${id}: a damaged copy was found`, advice));
  }
  if (readOnly && !before.ring.readOnly) events.push(...spaceFinding(now));
  return events;
}
