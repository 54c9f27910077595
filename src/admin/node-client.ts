import type { BlockNodes, BlockNodesReply, ChangeBlockNode, RemovalCost } from '../gen/ringfs/v1/admin.ts';
import type { BlockNodeState } from '../gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../gen/ringfs/v1/namespace.ts';
import { callAdmin } from '../io/grpc/admin-client.ts';
import { CliError } from '../text/cli-error.ts';
import { formatBytes, numbered } from '../text/output.ts';
import { ProgressBar } from '../text/progress-bar.ts';
import { warn } from '../text/terminal-text.ts';
import type { ClusterClient } from './cluster-client.ts';
import type { ClusterFlags } from './discovery/find-servers.ts';
import { modeName, type NodeMode } from './health/server-report.ts';

const LOOK_TIMEOUT_MS = 3_000;
/** The leader tells the progress of a removal at this interval. */
const PROGRESS_MS = 1_000;
/** Long, because a leader of release 0.4.0 answers only when it has checked all blocks. */
const CHANGE_TIMEOUT_MS = 600_000;

export interface NodeReport {
  readonly id: string;
  readonly address: string;
  readonly domain: string | null;
  readonly mode: NodeMode;
  readonly alive: boolean;
  readonly virtualNodes: number;
  readonly capacityBytes: number;
  readonly usedBytes: number;
  /** Blocks that a draining node still has to hand over; null until it has reported them. */
  readonly left: { readonly blocks: number; readonly bytes: number } | null;
}

export type ManageCall = (
  address: string,
  change: ChangeBlockNode | undefined,
  timeoutMs: number,
  dryRun: boolean,
) => Promise<BlockNodesReply>;

const askServer: ManageCall = (address, change, timeoutMs, dryRun) =>
  callAdmin(
    address,
    'manageBlockNodes',
    { [dryRun ? 'trial' : 'change']: change, waitMs: PROGRESS_MS },
    timeoutMs,
  );

/** Administration of block nodes through the metadata leader. Throws CliError. */
export class NodeClient {
  readonly #client: ClusterClient;
  readonly #call: ManageCall;

  constructor(client: ClusterClient, call: ManageCall = askServer) {
    this.#client = client;
    this.#call = call;
  }

  list(): Promise<BlockNodes> {
    return this.#manage(undefined, LOOK_TIMEOUT_MS);
  }

  /** A removal waits for as long as its check of all blocks makes progress, and shows that. */
  async change(change: ChangeBlockNode, dryRun = false): Promise<BlockNodes> {
    using bar = new ProgressBar();
    // A check that begins anew at the same leader is no progress, until it gets further.
    let most = { leader: '', part: 0 };
    return await this.#manage(change, CHANGE_TIMEOUT_MS, dryRun, (part, leader) => {
      if (part > most.part || leader !== most.leader) {
        this.#client.progressed();
        most = { leader, part };
      }
      bar.show(Math.floor(1_000 * part), 1_000, `checking the copies of all blocks without ${change.id}`);
    });
  }

  /**
   * Waits until `id` has handed over its blocks, and calls `onWait` with each state in between.
   * Gives up if the state does not change for the client's timeout.
   */
  async drained(id: string, onWait: (node: NodeReport) => void): Promise<BlockNodes> {
    let before = '';
    for (;;) {
      const nodes = await this.list();
      const node = reportsOf(nodes).find((other) => other.id === id);
      if (node === undefined || node.mode === 'active' || node.mode === 'removed') {
        throw new CliError(`${id} is no longer draining`, 'see: ringfs node list');
      }
      if (node.mode === 'drained') return nodes;
      const state = JSON.stringify([node.alive, node.left]);
      if (state !== before) this.#client.progressed();
      before = state;
      onWait(node);
      await this.#client.pause(
        node.alive ? `${id} continues to hand over its blocks in the background` : `${id} does not answer`,
      );
    }
  }

  #manage(
    change: ChangeBlockNode | undefined,
    timeoutMs: number,
    dryRun = false,
    onChecked?: (part: number, leader: string) => void,
  ): Promise<BlockNodes> {
    return this.#client.ask(async (address) => {
      const { result } = await this.#call(address, change, timeoutMs, dryRun);
      switch (result?.$case) {
        case 'nodes':
          return { done: result.value };
        case 'refused':
          throw new CliError(result.value.reason, result.value.hint);
        case 'retry':
          return { retry: result.value };
        case 'checked':
          onChecked?.(result.value, address);
          return { retry: 'the leader goes on checking the blocks; repeat the command for its result' };
        case 'notLeader':
          return { retry: 'the leader has changed' };
        case undefined:
          throw new CliError('the server is older than this command', 'update the server');
      }
    });
  }
}

export function reportsOf({ nodes }: BlockNodes): NodeReport[] {
  return nodes.map(reportOf).sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }));
}

function reportOf({ info, alive, mode, drain }: BlockNodeState): NodeReport {
  const draining = mode === BlockNodeMode.DRAINING;
  return {
    id: info?.id ?? '',
    address: info?.address ?? '',
    domain: info?.domain ?? null,
    mode: modeName(mode, drain?.done === true),
    alive,
    virtualNodes: info?.virtualNodes ?? 0,
    capacityBytes: info?.capacityBytes ?? 0,
    usedBytes: info?.usedBytes ?? 0,
    left: draining && drain !== undefined ? { blocks: drain.blocksLeft, bytes: drain.bytesLeft } : null,
  };
}

export function leftOf({ left }: NodeReport): string {
  if (left === null) return 'unknown number of blocks';
  return `${numbered(left.blocks, 'block')} (${formatBytes(left.bytes)})`;
}

/**
 * A drain fills only the nodes that answer. If one has failed since the drain began, `id` may still
 * have a needed copy. Throws CliError then.
 */
export function checkOwnersAnswer(id: string, nodes: BlockNodes): void {
  const active = reportsOf(nodes).filter(({ mode }) => mode === 'active');
  const absent = active.filter(({ alive }) => !alive).map((node) => node.id);
  const left = active.length - absent.length;
  if (absent.length === 0 || left >= nodes.replicas) return;
  throw new CliError(
    `without ${absent.join(', ')}, only ${numbered(left, 'node has', 'nodes have')} the blocks of ${id}, and each block needs ${nodes.replicas} copies`,
    `keep ${id} running, and repeat this command when ringfs node list shows enough nodes that answer`,
  );
}

/** Waits until the draining node `id` has handed over its blocks. Throws CliError. */
export function drainWithProgress(
  client: NodeClient,
  id: string,
  flags: Pick<ClusterFlags, 'json'>,
): Promise<BlockNodes> {
  const bar = new ProgressBar({ quiet: flags.json, lines: true });
  let total = 0;
  const show = (node: NodeReport): void => {
    const left = node.left?.blocks ?? 0;
    // Files that are written meanwhile add blocks.
    total = Math.max(total, left);
    bar.show(
      total - left,
      total,
      `${id}: ${leftOf(node)} left${node.alive ? '; that goes on if you end this command' : ', but it does not answer'}`,
    );
  };
  return client.drained(id, show).finally(() => bar.end());
}

export function expectedCost(cost: RemovalCost | undefined): string {
  if (cost === undefined) {
    return 'nothing was checked: it is removed already, or the leader is too old for that';
  }
  const lost = `${numbered(cost.lostBlocks, 'block')} (${formatBytes(cost.lostBytes)})`;
  return `${lost} would be lost, and ${cost.thinBlocks} would have too few copies`;
}

export function warnOfCost(id: string, cost: RemovalCost | undefined): void {
  if (cost === undefined) return;
  const { lostBlocks, lostBytes, thinBlocks, thinBytes } = cost;
  if (lostBlocks > 0) {
    warn(
      `warning: only ${id} had ${numbered(lostBlocks, 'block')} (${formatBytes(lostBytes)}) of existing files; they are lost`,
    );
  }
  if (thinBlocks > 0) {
    warn(
      `${numbered(thinBlocks, 'block')} (${formatBytes(thinBytes)}) ${thinBlocks === 1 ? 'has' : 'have'} too few copies until the nodes have repaired them`,
    );
  }
}
