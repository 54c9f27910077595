import { CliError } from '../text/cli-error.ts';
import { askLeader, type ClusterClient, find } from './cluster-client.ts';
import { checkRemoval, type RemoveFlags, removeBlockNode, removeServer } from './members.ts';
import { NodeClient, type NodeReport, reportsOf } from './node-client.ts';

/** The cluster's side of `ringfs leave`. Each function can be repeated, and throws CliError. */

export interface Retirement {
  readonly line: string;
  /** No other server is left, and nothing was changed. */
  readonly last: boolean;
  /** Addresses of the metadata servers that stay. */
  readonly others: readonly string[];
}

/**
 * Takes the blocks and the vote of a server away, and removes it. It must run meanwhile.
 * `force` only lets the last server go.
 */
export async function retireServer(
  cluster: ClusterClient,
  id: string,
  flags: RemoveFlags,
): Promise<Retirement> {
  const client = new NodeClient(cluster);
  const members = await cluster.members();
  const nodes = reportsOf(await client.list()).filter(({ mode }) => mode !== 'removed');
  const others = members.filter((each) => each.id !== id).map(({ address }) => address);
  const member = find(members, id);
  const outcome = (line: string, last = false): Retirement => ({ line, last, others });
  const address = member?.address ?? nodes.find((node) => node.id === id)?.address;
  if (address === undefined) return outcome(`${id} is not in the cluster any more`);
  const own = nodes.filter(
    (node) => node.id === id || (isDiskOf(node, id, address) && find(members, node.id) === undefined),
  );
  if (others.length === 0 && own.length === nodes.length) {
    if (flags.force === true) return outcome(`${id} is the last server, so the cluster ends`, true);
    throw new CliError(
      `${id} is the last server, so all files would go with it`,
      'first let another server join; or end the cluster with --force',
    );
  }
  if (member !== undefined) await checkRemoval(cluster, members, { id, force: false });
  if (own.length > 0 && !nodes.some((node) => !own.includes(node) && node.mode === 'active' && node.alive)) {
    throw new CliError(
      `no other server that answers can take the blocks of ${id}`,
      'start the other servers, or let a new one join; see: ringfs node list',
    );
  }
  const tasks = [
    ...(own.length > 0 ? ['blocks'] : []),
    ...((member?.role ?? 'learner') === 'learner' ? [] : ['vote']),
  ];
  const handsOver = tasks.length === 0 ? '' : ` its ${tasks.join(' and its ')}, and`;
  if (flags.dryRun === true) {
    return outcome(`${id} would${handsOver && ' hand over'}${handsOver} leave the cluster`);
  }
  const quiet = { json: flags.json === true };
  for (const node of own) await removeBlockNode(cluster, client, node.id, quiet);
  if (member !== undefined) await removeServer(cluster, client, id, quiet);
  return outcome(`${id} has${handsOver && ' handed over'}${handsOver} left the cluster`);
}

const hostOf = (address: string): string => address.replace(/:\d+$/, '');

/** See `diskValues`. */
const isDiskOf = (node: NodeReport, id: string, address: string): boolean =>
  hostOf(node.address) === hostOf(address) &&
  (node.domain === id || (node.domain !== null && node.id.startsWith(`${id}-`)));

/** Revokes the key of this process. A newer key of the same name stays. */
export async function retireClient(cluster: ClusterClient): Promise<void> {
  await askLeader(cluster, 'revokeOwnKey', {});
}
