import { onAbort } from '../../../base/abort.ts';
import { takesBlocks } from '../../../core/namespace/block-nodes.ts';
import { readTiers } from '../../../core/namespace/tiers/read.ts';
import { candidatesOf, codeRefusal } from '../../../core/tiers/members.ts';
import { activeTier } from '../../../core/tiers/tier.ts';
import type {
  BlockNodesReply,
  BlockNodesRequest,
  ChangeBlockNode,
  RemovalCost,
} from '../../../gen/ringfs/v1/admin.ts';
import type { BlockNodeState } from '../../../gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../../../gen/ringfs/v1/namespace.ts';
import type { BlockNodeRegistry } from '../leader/block-nodes/block-node-registry.ts';
import { type HasCopies, removalCost } from '../leader/block-nodes/removal-cost.ts';
import { isTransient, type Replica } from '../replica/replica.ts';
import type { LeaderJobs } from './leader-jobs.ts';

export interface ManageBlockNodesComponents {
  readonly replica: Pick<Replica, 'state' | 'readBarrier'>;
  readonly registry: BlockNodeRegistry;
  readonly hasCopies: HasCopies;
  /** Number of copies that each block should have. */
  readonly replicas: number;
  readonly signal: AbortSignal;
  /** Gets the part of all blocks that a removal has checked. */
  readonly onChecked?: (part: number) => void;
}

type Result = NonNullable<BlockNodesReply['result']>;

/** The change is refused. The operator sees the reason and the hint. */
class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly hint: string;
  constructor(reason: string, hint: string) {
    super(reason);
    this.hint = hint;
  }
}

/** The change is not possible yet. The operator can try again soon. */
class RetryLater extends Error {
  override readonly name = 'RetryLater';
}

/**
 * `manageBlockNodes` as a job, because a removal checks all blocks. An equal request joins it, and
 * another change of the same node ends it.
 */
export async function manageAsJob(
  jobs: LeaderJobs,
  components: ManageBlockNodesComponents,
  request: BlockNodesRequest,
): Promise<Result> {
  const asked = request.change ?? request.trial;
  if (asked === undefined) return await manageBlockNodes(components, request);
  const { id, mode, force } = asked;
  const call = {
    key: `${request.change === undefined ? 'trial' : 'change'} ${id}`,
    options: `${mode} ${force}`,
    shown: mode === BlockNodeMode.REMOVED ? { name: 'removal', node: id } : undefined,
    waitMs: request.waitMs,
  };
  const answer = await jobs.ask(call, (replaced, onChecked) => {
    const stop = new AbortController();
    onAbort(replaced, () =>
      stop.abort(new Refusal(`another command has changed ${id}`, 'see: ringfs node list')),
    );
    const signal = AbortSignal.any([components.signal, stop.signal]);
    return manageBlockNodes({ ...components, signal, onChecked }, request);
  });
  return 'done' in answer
    ? answer.done
    : { $case: 'checked', value: answer.job.doneBytes / answer.job.totalBytes };
}

/**
 * Makes a change if the operator asks for one, and lists all block nodes. A refusal is an answer,
 * and it throws what `Replica.propose` throws.
 */
export async function manageBlockNodes(
  components: ManageBlockNodesComponents,
  { change, trial }: BlockNodesRequest,
): Promise<Result> {
  const { registry, replicas } = components;
  try {
    const asked = change ?? trial;
    const cost = asked && (await checkChange(components, asked));
    components.signal.throwIfAborted();
    if (change !== undefined) await registry.setMode(change.id, change.mode);
    const nodes = await registry.states();
    return { $case: 'nodes', value: { nodes, replicas, cost } };
  } catch (error) {
    if (error instanceof Refusal) {
      return { $case: 'refused', value: { reason: error.message, hint: error.hint } };
    }
    if (error instanceof RetryLater) return { $case: 'retry', value: error.message };
    throw error;
  }
}

/** Returns the cost of a removal. Throws Refusal, RetryLater. */
async function checkChange(
  components: ManageBlockNodesComponents,
  change: ChangeBlockNode,
): Promise<RemovalCost | undefined> {
  const { registry } = components;
  const states = await registry.states();
  const node = states.find(({ info }) => info?.id === change.id);
  if (node === undefined) {
    throw new Refusal(
      `there is no block node ${change.id}`,
      'a node registers when it starts; see: ringfs node list',
    );
  }
  if ((node.mode ?? BlockNodeMode.UNSPECIFIED) === change.mode) return undefined;
  const others = states.filter((other) => other !== node && other.mode !== BlockNodeMode.REMOVED);
  if (change.mode === BlockNodeMode.DRAINING) {
    checkDrain(components, node, others, change);
    if (!change.force) await checkCode(components, others);
  }
  return change.mode === BlockNodeMode.REMOVED
    ? await checkRemoval(components, node, others, change)
    : undefined;
}

function checkDrain(
  { replicas }: ManageBlockNodesComponents,
  node: BlockNodeState,
  others: readonly BlockNodeState[],
  { id, force }: ChangeBlockNode,
): void {
  if (node.mode === BlockNodeMode.REMOVED) {
    throw new Refusal(`${id} was removed`, `take it back first: ringfs node add ${id}`);
  }
  checkRemaining(replicas, others, force);
  if (!node.alive && !force) {
    throw new Refusal(
      `${id} does not answer, so it cannot hand over its blocks`,
      `start it, or remove it: ringfs node remove ${id}`,
    );
  }
}

/** The fragments of the node need other nodes. */
async function checkCode(
  { replica }: ManageBlockNodesComponents,
  others: readonly BlockNodeState[],
): Promise<void> {
  const tier = activeTier(await readTiers(replica.state));
  const refusal = tier?.code && codeRefusal(tier.code, candidatesOf(others));
  if (refusal === undefined) return;
  throw new Refusal(`without this node, ${refusal}`, `add a node first, or: ringfs tier drain ${tier?.name}`);
}

function checkRemaining(replicas: number, others: readonly BlockNodeState[], force: boolean): void {
  const left = others.filter((other) => takesBlocks(other) && other.alive).length;
  if (left === 0) throw new Refusal('no other living block node takes blocks', 'add one first');
  if (left >= replicas || force) return;
  throw new Refusal(
    `only ${left} of the living block nodes would take blocks, for ${replicas} copies of each`,
    `add a node first, or go on with fewer copies: --force`,
  );
}

async function checkRemoval(
  components: ManageBlockNodesComponents,
  node: BlockNodeState,
  others: readonly BlockNodeState[],
  { id, force }: ChangeBlockNode,
): Promise<RemovalCost> {
  const draining = node.mode === BlockNodeMode.DRAINING;
  if (!force && node.alive && !draining) {
    throw new Refusal(
      `${id} is alive and takes blocks`,
      `have it hand over its blocks first: ringfs node drain ${id}; or drop its copies: --force`,
    );
  }
  // A draining node takes no blocks. The remaining nodes were checked when the drain began.
  if (!draining) checkRemaining(components.replicas, others, force || !node.alive);
  if (!force && node.alive && node.agreed !== true) {
    throw new RetryLater(`some block nodes do not know yet that ${id} is draining`);
  }
  const cost = await costOf(components, others);
  if (!force && cost.lostBlocks > 0) {
    throw new Refusal(
      `${count(cost.lostBlocks, cost.lostBytes)} that files refer to would be lost: no other living node has them`,
      node.alive
        ? `wait until they are handed over: ringfs node drain ${id}; or lose them: --force`
        : `start ${id} again and drain it, or lose them: --force`,
    );
  }
  if (!force && node.alive && cost.thinBlocks > 0) {
    const why = `${count(cost.thinBlocks, cost.thinBytes)} have too few other copies`;
    // These are blocks that were written a moment ago. A write is acknowledged with a majority of
    // the copies, and the others follow soon.
    if (node.drain?.done === true) throw new RetryLater(why);
    throw new Refusal(
      why,
      `wait until they are handed over: ringfs node drain ${id}; or remove it now: --force`,
    );
  }
  return cost;
}

async function costOf(
  { replica, registry, hasCopies, replicas, signal, onChecked }: ManageBlockNodesComponents,
  others: readonly BlockNodeState[],
): Promise<RemovalCost> {
  await replica.readBarrier();
  const living = others.filter((other) => other.alive);
  try {
    const cost = await removalCost({ state: replica.state, hasCopies, onChecked }, living, replicas, signal);
    // The check can take long, and only the copies of nodes that have run all that time count.
    const now = new Map((await registry.states()).map((node) => [node.info?.id, node]));
    const changed = living.find(({ info, startId, mode }) => {
      const node = now.get(info?.id);
      return node?.alive !== true || node.startId !== startId || node.mode !== mode;
    });
    if (changed !== undefined) throw new Error(`${changed.info?.id} has stopped or changed meanwhile`);
    return cost;
  } catch (error) {
    if (isTransient(error) || signal.aborted) throw signal.aborted ? signal.reason : error;
    throw new RetryLater(
      `the copies on the other block nodes could not be checked: ${(error as Error).message}`,
    );
  }
}

function count(blocks: number, bytes: number): string {
  return `${blocks} ${blocks === 1 ? 'block' : 'blocks'} (${bytes} bytes)`;
}
