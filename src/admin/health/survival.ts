import { setTimeout as sleep } from 'node:timers/promises';
import { numbered } from '../../text/output.ts';
import { type ClusterReport, clusterReport } from './cluster-report.ts';
import { unsettledNodes } from './ring-state.ts';
import type { ServerReport } from './server-report.ts';

/** What a cluster survives now. It counts voters that keep up, and copies that exist. */

const WAIT_MS_DEFAULT = 20_000;
const LOOK_INTERVAL_MS = 300;

export interface Survival {
  /** Any servers of this number can be lost at once, with no lost file and no lasting pause. */
  readonly failures: number;
  readonly sentence: string;
  /** False while the answer is about to change by itself. */
  readonly settled: boolean;
}

const none = (sentence: string, settled = true): Survival => ({ failures: 0, sentence, settled });

export function survivalOf(report: ClusterReport): Survival {
  const leader = report.servers.find(({ id }) => id === report.leader);
  if (leader?.raft == null) return none('The cluster has no leader now, so it serves no files.', false);
  const { voters } = leader.raft;
  const nodes = report.servers.filter(
    ({ ring, ownHealth }) => ring?.joined === true && ring.mode === 'active' && ownHealth?.leftRing !== true,
  );
  if (nodes.length === 0) {
    return none('No block node takes blocks now, so the cluster stores no content.', false);
  }
  if (
    report.risks.some(({ state }) => state === 'failure') ||
    nodes.some(({ ring }) => ring!.badCopies > 0)
  ) {
    return none('The cluster has a fault, and may not survive another');
  }
  const copies = copiesOf(report, nodes);
  if (copies > 1 && isCopying(report, nodes)) {
    const full = nodes.find(({ ring }) => ring!.readOnly || ring!.availableBytes === 0);
    if (full !== undefined && report.lackingCopies.blocks > 0) {
      return none(
        `Blocks lack a copy and ${full.id} is full, so the cluster may not survive the loss of a server.`,
      );
    }
    return none(
      'Blocks are still being copied, so the cluster may not survive the loss of a server yet.',
      false,
    );
  }
  const isJoining = report.servers.some(({ ring }) => ring?.joined === false && ring.mode === 'active');
  const settled = !isJoining && (leader.votersGoal === undefined || voters.length % 2 === 1);
  return { ...judged({ voters, mayFail: report.mayFail, copies, nodes, leader }), settled };
}

interface Facts {
  readonly voters: readonly string[];
  readonly mayFail: number;
  readonly copies: number;
  readonly nodes: readonly ServerReport[];
  readonly leader: ServerReport;
}

function judged({ voters, mayFail, copies, nodes, leader }: Facts): Omit<Survival, 'settled'> {
  const margins = (leader.tiers ?? []).flatMap(({ margin, blocks }) => (blocks > 0 ? (margin ?? []) : []));
  // A write is acknowledged with a majority of its copies, so the last ones may not exist yet.
  const ofData = Math.min(Math.floor(copies / 2), ...margins);
  const failures = Math.max(0, Math.min(mayFail, ofData));
  const ofCopies = `each block has ${numbered(copies, 'copy', 'copies')}`;
  if (failures > 0) {
    const servers = failures === 1 ? 'one server' : `${failures} servers`;
    return {
      failures,
      sentence: `The cluster survives the loss of any ${servers}: ${voters.length} servers vote, and ${ofCopies}.`,
    };
  }
  if (copies === 1) {
    const isAlone = voters.length === 1 && nodes.length === 1 && nodes[0] === leader;
    return none(
      isAlone
        ? `The cluster does not survive the loss of ${leader.id}, which has the only copy of each block.`
        : 'The cluster does not survive the loss of a server: blocks may have only one copy.',
    );
  }
  if (ofData <= 0) {
    return none('The cluster does not survive the loss of a server: an erasure code has no margin left.');
  }
  if (voters.length === 1) {
    return none(`The cluster survives the loss of one server, unless that is ${leader.id}, its only voter.`);
  }
  const which = voters.length === 2 ? 'either of its 2 voters' : `one more of its ${voters.length} voters`;
  return none(`The cluster stops if ${which} fails; ${ofCopies}.`);
}

/** The least number of machines that have a block, once no copy is lacking. */
function copiesOf({ registry }: ClusterReport, nodes: readonly ServerReport[]): number {
  const replicas = registry?.replicas ?? Math.min(...nodes.map(({ ring }) => ring!.replicas));
  const domains = new Set(nodes.map(({ id, ring }) => ring!.domain || `\n${id}`)).size;
  const hosts = new Set(nodes.map(({ address }) => address.replace(/:\d+$/, ''))).size;
  // The nodes of one domain may be the disks of one machine.
  return Math.max(1, Math.min(replicas, hosts === nodes.length ? hosts : domains));
}

/** Whether a block may lack a copy on `nodes`, which are the active ones. */
export function isCopying(
  { servers, lackingCopies, registry }: ClusterReport,
  nodes: readonly ServerReport[],
): boolean {
  const { blocks, all, complete } = lackingCopies;
  if (!complete || (blocks > 0 && !all) || unsettledNodes(servers).length > 0) return true;
  // A node that does not know of a newcomer yet has no doubt about its copies.
  const isKnown = ({ id }: ServerReport): boolean =>
    registry?.nodes.some((node) => node.id === id && node.alive) ?? true;
  const hasBlocks = nodes.some(({ ring }) => ring!.blocks > 0);
  return nodes.some(
    (node) =>
      !isKnown(node) ||
      node.ring!.members < nodes.length ||
      (hasBlocks && node.ring!.repair?.justStarted === true),
  );
}

/** Asks the cluster until the answer has settled, or `waitMs` is over. */
export async function awaitSurvival(
  addresses: readonly string[],
  waitMs: number = WAIT_MS_DEFAULT,
): Promise<Survival> {
  const endMs = performance.now() + waitMs;
  for (;;) {
    const survival = survivalOf(await clusterReport(addresses.map((address) => ({ id: address, address }))));
    if (survival.settled || performance.now() >= endMs) return survival;
    await sleep(LOOK_INTERVAL_MS);
  }
}
