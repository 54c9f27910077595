import { find } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import {
  checkOwnersAnswer,
  drainWithProgress,
  expectedCost,
  leftOf,
  NodeClient,
  reportsOf,
  warnOfCost,
} from '../../admin/node-client.ts';
import type { BlockNodes } from '../../gen/ringfs/v1/admin.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import { formatBytes, numbered, report, table } from '../../text/output.ts';
import type { DrainFlags, NodeRemoveFlags } from '../definitions/administration.ts';

/** Advice is not worth a long wait for a leader. */
const ADVICE_WAIT_SEC = 10;

function print(flags: ClusterFlags, nodes: BlockNodes, line: string): void {
  const reports = reportsOf(nodes);
  const { cost } = nodes;
  const head = ['block node', 'address', 'domain', 'state', 'answers', 'used', 'capacity', 'to hand over'];
  const rows = reports.map((node) => [
    node.id,
    node.address,
    node.domain ?? '-',
    node.mode,
    node.alive ? 'yes' : 'no',
    formatBytes(node.usedBytes),
    formatBytes(node.capacityBytes),
    node.left === null ? '-' : leftOf(node),
  ]);
  report(flags, { replicas: nodes.replicas, nodes: reports, ...(cost && { cost }) }, [
    ...table(head, rows),
    line,
  ]);
}

/**
 * The next step for a server with metadata, or for one without. The change has been made, so a
 * leader that does not answer any more must not fail the command.
 */
async function adviceOn(flags: ClusterFlags, id: string, ofMember: string, ofOther: string): Promise<string> {
  try {
    const client = clientOf({ ...flags, timeout: Math.min(flags.timeout, ADVICE_WAIT_SEC) });
    return find(await client.members(), id) === undefined ? ofOther : ofMember;
  } catch {
    return 'before you stop it, see whether it has metadata: ringfs cluster list';
  }
}

export async function runNodeList(flags: ClusterFlags): Promise<void> {
  const nodes = await new NodeClient(clientOf(flags)).list();
  const taking = reportsOf(nodes).filter((node) => node.mode === 'active' && node.alive);
  print(
    flags,
    nodes,
    `${numbered(taking.length, 'node takes', 'nodes take')} new blocks; each block has ${numbered(nodes.replicas, 'copy', 'copies')}`,
  );
}

export async function runNodeDrain(id: string, flags: DrainFlags): Promise<void> {
  const client = new NodeClient(clientOf(flags));
  const force = flags.force === true;
  const nodes = await client.change({ id, mode: BlockNodeMode.DRAINING, force });
  if (flags.wait === false) {
    print(flags, nodes, `${id} is handing over its blocks; see its progress with: ringfs node list`);
    return;
  }
  const drained = await drainWithProgress(client, id, flags);
  if (!force) checkOwnersAnswer(id, drained);
  const next = await adviceOn(
    flags,
    id,
    `it also has metadata; to remove the whole server: ringfs cluster remove ${id}`,
    `stop it, then: ringfs node remove ${id}`,
  );
  print(flags, drained, `${id} has handed over all blocks: ${next}`);
}

export async function runNodeAdd(id: string, flags: ClusterFlags): Promise<void> {
  const nodes = await new NodeClient(clientOf(flags)).change({
    id,
    mode: BlockNodeMode.UNSPECIFIED,
    force: false,
  });
  const alive = reportsOf(nodes).find((node) => node.id === id)?.alive === true;
  print(flags, nodes, alive ? `${id} takes new blocks` : `${id} takes new blocks once it is started`);
}

export async function runNodeRemove(id: string, flags: NodeRemoveFlags): Promise<void> {
  const force = flags.force === true;
  const nodes = await new NodeClient(clientOf(flags)).change(
    { id, mode: BlockNodeMode.REMOVED, force },
    flags.dryRun,
  );
  if (flags.dryRun === true) return print(flags, nodes, `would remove ${id}; ${expectedCost(nodes.cost)}`);
  warnOfCost(id, nodes.cost);
  const next = await adviceOn(
    flags,
    id,
    `it still has metadata, so before you stop it for good: ringfs cluster remove ${id}`,
    'stop its process',
  );
  print(flags, nodes, `${id} was removed; ${next}`);
}
