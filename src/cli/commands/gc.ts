import { ClusterClient } from '../../admin/cluster-client.ts';
import { withAddresses } from '../../admin/discovery/cluster-choice.ts';
import { findServers } from '../../admin/discovery/find-servers.ts';
import { type Erasure, erase } from '../../admin/erase.ts';
import { clusterReport, type Target } from '../../admin/health/cluster-report.ts';
import { historyLine } from '../../admin/health/history-line.ts';
import { progressText } from '../../admin/health/job-lines.ts';
import { deniedError, requireAnswer } from '../../admin/no-servers.ts';
import type {
  GarbageOfCluster,
  GarbageOfNode,
  GarbageReply,
  GarbageRequest,
} from '../../gen/ringfs/v1/admin.ts';
import { CallDenied, callAdmin } from '../../io/grpc/admin-client.ts';
import { CliError } from '../../text/cli-error.ts';
import { didOrWould, formatBytes, numbered, report, table } from '../../text/output.ts';
import { ProgressBar } from '../../text/progress-bar.ts';
import { warn } from '../../text/terminal-text.ts';
import { formatDuration } from '../../text/values.ts';
import type { GcFlags } from '../definitions/administration.ts';

/** Long, because a server of release 0.4.0 answers only at the end. */
const PASS_TIMEOUT_MS = 600_000;
/** A server answers after this time, and goes on with its work. */
const WAIT_MS = 5_000;
const LOOK_TIMEOUT_MS = 30_000;
/** After a failure, the command waits this long for a leader. */
const ELECTION_MS_MAX = 15_000;

const PAST = ' To delete the history, run: ringfs gc --history 0';
const HELD = `Implausibly many blocks belong to no file, so they are not collected. If the metadata is old or
wrong, restore the right one. To delete these blocks, run: ringfs gc --release`;

/** Runs a pass of garbage collection, or shows what one would delete. Throws CliError. */
export async function runGc(addresses: readonly string[] | undefined, flags: GcFlags): Promise<void> {
  const known = findServers(withAddresses(addresses, flags));
  const dryRun = flags.dryRun === true;
  if (flags.erase === true && !dryRun) return reportErasure(await erase(known), flags);
  const olderThanMs = flags.now === true ? 0 : flags.olderThan && flags.olderThan * 1000;
  const historyMs = flags.history && flags.history * 1000;
  const request = { dryRun, release: flags.release, olderThanMs, historyMs, waitMs: WAIT_MS };
  const { cluster, begun, down } = await collect(known, request);
  if (down.length > 0) {
    warn(`servers that do not answer were left out: ${down.join(', ')}; see: ringfs status`);
  }
  const nodes = await untilFreed(begun);
  nodes.sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }));
  const { heldBytes = 0 } = cluster.history ?? {};
  report(flags, { dryRun, cluster, nodes }, [
    ...clusterTable(cluster),
    ...nodeTable(nodes),
    ...deletionLines(flags, cluster),
    ...(heldBytes > 0
      ? [`History and snapshots keep ${formatBytes(heldBytes)} more.${flags.history === 0 ? '' : PAST}`]
      : []),
    ...(cluster.held === true ? HELD.split('\n') : []),
  ]);
}

interface Collected {
  readonly cluster: GarbageOfCluster;
  readonly begun: readonly NodeAt[];
  /** The servers that do not answer. */
  readonly down: readonly string[];
}

/** Asks each server for its part. After an election, the new leader does what is left. */
async function collect(known: readonly Target[], request: GarbageRequest): Promise<Collected> {
  for (;;) {
    const { servers, leader } = await clusterReport(known);
    requireAnswer(servers);
    const down = servers.filter(({ health }) => health === 'down').map(({ id }) => id);
    // The leader goes first. The nodes can then free the space of the blocks that it has deleted.
    const order = servers
      .filter(({ health }) => health !== 'down')
      .sort((a, b) => Number(b.id === leader) - Number(a.id === leader));
    const addresses = order.map(({ address }) => address);
    try {
      return { ...(await askInOrder(addresses, request)), down };
    } catch (error) {
      const term = servers.find(({ id }) => id === leader)?.raft?.term;
      if (term === undefined) throw error;
      const next = await new ClusterClient(addresses, ELECTION_MS_MAX).leaderStatus().catch(() => undefined);
      if ((next?.raft?.term ?? term) <= term) throw error;
    }
  }
}

async function askInOrder(
  addresses: readonly string[],
  request: GarbageRequest,
): Promise<Omit<Collected, 'down'>> {
  let cluster: GarbageOfCluster | undefined;
  const begun: NodeAt[] = [];
  for (const address of addresses) {
    const reply = await untilCollected(address, request);
    cluster ??= reply.cluster;
    if (reply.node !== undefined) begun.push({ address, node: reply.node });
  }
  if (cluster === undefined) throw new CliError('no leader answers', 'see: ringfs status');
  return { cluster, begun };
}

function garbageAt(address: string, request: GarbageRequest): Promise<GarbageReply> {
  return callAdmin(address, 'garbage', request, request.dryRun ? LOOK_TIMEOUT_MS : PASS_TIMEOUT_MS).catch(
    (error: unknown) => {
      if (error instanceof CallDenied) throw deniedError(error.message);
      throw new CliError((error as Error).message, 'see: ringfs status');
    },
  );
}

/** Waits for the leader's part, however long that takes. */
async function untilCollected(address: string, request: GarbageRequest): Promise<GarbageReply> {
  using bar = new ProgressBar();
  let reply = await garbageAt(address, request);
  if (reply.unfinished === undefined) return reply;
  while (reply.unfinished !== undefined) {
    const text = `the leader goes on if you end this command: ${progressText(reply.unfinished)}`;
    bar.show(0, 0, request.dryRun ? 'the leader counts the garbage' : text);
    reply = await garbageAt(address, { ...request, resumesLeader: true });
  }
  if (reply.cluster === undefined) throw new CliError('the leader has changed', 'run the command again');
  return reply;
}

interface NodeAt {
  readonly address: string;
  readonly node: GarbageOfNode;
}

/** Waits for the nodes that still free space, however long that takes. */
async function untilFreed(begun: readonly NodeAt[]): Promise<GarbageOfNode[]> {
  const busy = begun.filter(({ node }) => node.unfinished === true).map(({ node }) => node.id);
  if (busy.length > 0) {
    warn(
      `space is being freed on ${busy.join(', ')}; that goes on if you end this command; see: ringfs status`,
    );
  }
  const nodes: GarbageOfNode[] = [];
  for (let { address, node } of begun) {
    while (node.unfinished === true) {
      const reply = await garbageAt(address, { dryRun: false, resumes: true, waitMs: WAIT_MS });
      if (reply.node === undefined) {
        throw new CliError(`${node.id} is no block node any more`, 'see: ringfs status');
      }
      node = reply.node;
    }
    nodes.push(node);
  }
  return nodes;
}

/** Tells what the flags delete beyond an ordinary pass. */
function deletionLines(flags: GcFlags, { history, inGraceBytes }: GarbageOfCluster): string[] {
  const lines: string[] = [];
  if (flags.history !== undefined && history !== undefined) {
    const part =
      flags.history === 0 ? 'all history' : `the history beyond ${formatDuration(flags.history * 1000)}`;
    lines.push(`${didOrWould(flags, 'deleted', 'delete')} ${part}, of all directories`, historyLine(history));
  }
  if (flags.dryRun !== true) return lines;
  const more = flags.history === undefined ? '' : ', and of what only that history keeps';
  const waiting = `${formatBytes(inGraceBytes)} of deleted data${more}`;
  if (flags.now === true || flags.erase === true) lines.push(`would end the grace period of ${waiting}`);
  if (flags.olderThan !== undefined) {
    lines.push(
      `would end the grace period after ${formatDuration(flags.olderThan * 1000)}, for up to ${waiting}`,
    );
  }
  if (flags.erase === true) lines.push('would rewrite the files of all servers that have deleted data');
  return lines;
}

function reportErasure(erasure: Erasure, flags: GcFlags): void {
  const { erased, openFiles, remains } = erasure;
  report(flags, erasure, [
    `erased the deleted data in the files of ${erased.join(', ') || 'no server'}`,
    'What history and snapshots keep is not deleted; see: ringfs purge',
    ...(openFiles > 0 ? [`${numbered(openFiles, 'deleted file')} may still be open, and stayed`] : []),
    ...remains.map((what) => `remains: ${what}`),
  ]);
  if (remains.length > 0) throw new CliError('a part may remain', 'see to that, and run the command again');
}

function clusterTable(cluster: GarbageOfCluster): string[] {
  const rows = [
    [`kept for ${formatDuration(cluster.graceMs)}`, cluster.inGraceBlocks, formatBytes(cluster.inGraceBytes)],
    ['due', cluster.dueBlocks, formatBytes(cluster.dueBytes)],
    ['being deleted', cluster.deletingBlocks, formatBytes(cluster.deletingBytes)],
    ['found unreferenced by this leader', cluster.unreferencedBlocks, formatBytes(cluster.unreferencedBytes)],
    ['deleted since the cluster was made', cluster.reclaimedBlocks, formatBytes(cluster.reclaimedBytes)],
  ];
  return table(['blocks that no file refers to', 'blocks', 'size'], rows);
}

function nodeTable(nodes: readonly GarbageOfNode[]): string[] {
  const head = ['block node', 'blocks', 'stored', 'segments', 'dead in segments', 'deleted since start'];
  const rows = nodes.map((node) => [
    node.id,
    node.blocks,
    formatBytes(node.storedBytes),
    formatBytes(node.fileBytes),
    formatBytes(node.deadBytes),
    `${node.deletedBlocks} (${formatBytes(node.deletedBytes)})`,
  ]);
  return table(head, rows);
}
