import { fromHex, toHex } from '../../../src/base/bytes.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Lineage } from '../../../src/core/namespace/cluster-copies.ts';
import { TABLE, tableRange } from '../../../src/core/namespace/keys.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import { listBlockNodes } from '../../../src/core/namespace/read.ts';
import { BLOCK, BLOCK_NODE, FORM, TIERS } from '../../../src/core/namespace/rows.ts';
import { formKey, TIERS_KEY } from '../../../src/core/namespace/tiers/keys.ts';
import { UseSum } from '../../../src/core/namespace/tiers/use.ts';
import { NO_TIERS } from '../../../src/core/tiers/tier.ts';
import type { BlockNodesReply, ChangeBlockNode } from '../../../src/gen/ringfs/v1/admin.ts';
import type { BlockReply, BlockRequest } from '../../../src/gen/ringfs/v1/block.ts';
import type { BlockNodeState } from '../../../src/gen/ringfs/v1/meta.ts';
import type { BlockCopy, BlockNodeInfo, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import {
  type Form,
  type FormsReply,
  FormsRequest,
  type TiersRequest,
  type TiersRow,
} from '../../../src/gen/ringfs/v1/tiers.ts';
import { RpcError } from '../../../src/ports/rpc.ts';
import { manageBlockNodes } from '../../../src/server/meta/admin/manage-block-nodes.ts';
import { manageTiers } from '../../../src/server/meta/admin/manage-tiers.ts';
import {
  BlockNodeRegistry,
  stateOf,
} from '../../../src/server/meta/leader/block-nodes/block-node-registry.ts';
import { FormService } from '../../../src/server/meta/leader/form-service.ts';
import { GarbageCollector } from '../../../src/server/meta/leader/garbage/garbage-collector.ts';
import { servingNodes } from '../../../src/server/meta/leader/leader-state.ts';
import { Timeline } from '../../../src/server/meta/leader/timeline.ts';
import { leaderReply } from '../../../src/server/meta/replica/replica.ts';
import type { TestBlock } from '../../support/blocks/test-blocks.ts';
import { wholeBlock } from '../../support/blocks/tier-site.ts';
import { MemoryReplica } from '../../support/meta/memory-replica.ts';
import { copyMachine } from '../../support/namespace/copy-machine.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { NamespaceFixture } from '../../support/namespace/namespace-fixture.ts';
import { mkfile, truncate, write } from '../../support/namespace/namespace-ops.ts';
import { SimLogger, SimProcess, type World } from '../harness/world.ts';
import { SimHealth } from './disks/sim-health.ts';
import type { BlockNetwork, Reported, SimReport } from './node.ts';
import type { BlocksCounts, BlocksOptions } from './options.ts';

const CALL_TIMEOUT_MS = 5_000;
const LATE_CHANGE_MS_MAX = 20_000;

export interface SimMetadataComponents {
  readonly world: World;
  readonly counts: BlocksCounts;
  readonly network: BlockNetwork;
  readonly processes: Map<string, SimProcess>;
  /** Whether messages pass between the node at this address and the metadata cluster. */
  readonly reachable: (address: string) => boolean;
  /**
   * Planted mistakes: they change the index of a delete, and the upload index that a commit states.
   */
  readonly fence?: (before: number) => number;
  readonly uploadIndex?: (uploadedAt: number) => number;
  /** A planted mistake: changes the answers of nodes about their copies when a node is removed. */
  readonly copies?: (present: readonly boolean[]) => readonly boolean[];
}

type BlockRequestBody = NonNullable<BlockRequest['body']>;
type BlockReplyBody = NonNullable<BlockReply['body']>;

interface Lead {
  readonly replica: MemoryReplica;
  readonly collector: GarbageCollector;
  readonly registry: BlockNodeRegistry;
  readonly forms: FormService;
  readonly health: SimHealth;
}

/**
 * The namespace state machine with one session, and a series of leaders. They collect garbage and
 * keep the registry of nodes.
 */
export class SimMetadata {
  readonly #c: SimMetadataComponents;
  readonly #options: BlocksOptions;
  readonly #random: Random;
  readonly #reports: Random;
  readonly #fs = new NamespaceFixture();
  readonly #files: number[] = [];
  readonly #process: SimProcess;
  readonly #signal = new AbortController().signal;
  #lead: Lead | undefined;
  #leaders = 0;
  #epoch = '';
  /** The referenced blocks as of a commit index. */
  #referenced: { readonly index: number; readonly ids: ReadonlySet<BlockId> } = { index: -1, ids: new Set() };

  constructor(components: SimMetadataComponents, options: BlocksOptions) {
    this.#c = components;
    this.#options = options;
    this.#random = components.world.random('metadata');
    this.#reports = components.world.random('reports');
    this.#process = new SimProcess(components.world, 'meta', { rate: 1, wallMs: 0 });
    components.processes.set('meta', this.#process);
    for (let i = 0; i < options.files; i++) this.#files.push(this.#fs.ino(mkfile(1, `f${i}`)));
    if (options.tierChanges > 0) {
      this.#fs.machine.apply({ body: { $case: 'raiseLevel', value: { level: LEVEL.safetyNets } } });
    }
    this.elect();
  }

  get index(): number {
    return this.#fs.machine.index;
  }

  get lineage(): Lineage {
    return { identity: 'sim', epoch: this.#epoch };
  }

  /** Takes the rows of `original`: as a loaded dump with this epoch, or as a clone without one. */
  copyFrom(original: SimMetadata, epoch: string): void {
    copyMachine(original.#fs.machine, this.#fs.machine, epoch);
    this.#epoch = epoch;
    this.elect();
  }

  get fileCount(): number {
    return this.#files.length;
  }

  /** Blocks that files refer to. */
  referenced(): ReadonlySet<BlockId> {
    if (this.#referenced.index !== this.index) {
      this.#referenced = { index: this.index, ids: this.#findReferenced() };
    }
    return this.#referenced.ids;
  }

  #findReferenced(): Set<BlockId> {
    const out = new Set<BlockId>();
    for (const [key, value] of this.#fs.machine.store.scanSync(tableRange(TABLE.block))) {
      if (BLOCK.decode(value).refs > 0) out.add(toHex(key.subarray(1)) as BlockId);
    }
    return out;
  }

  /** Number of rows of blocks, both referenced and condemned. */
  rows(): number {
    const { store } = this.#fs.machine;
    return [TABLE.block, TABLE.condemned, TABLE.form, TABLE.deadForm].flatMap((table) =>
      store.scanSync(tableRange(table)),
    ).length;
  }

  write(file: number, block: TestBlock, uploadedAt: number): 'ok' | 'missing' {
    const told = this.#c.uploadIndex?.(uploadedAt) ?? uploadedAt;
    return this.#commit([write(this.#files[file]!, [wholeBlock(block)])], told);
  }

  truncate(file: number): void {
    this.#commit([truncate(this.#files[file]!, 0)]);
  }

  /** Elects another leader. Work of the former one goes on until it notices. */
  elect(): void {
    const { world } = this.#c;
    const former = this.#lead;
    former?.replica.becomeFollower();
    const replica = new MemoryReplica(`m${this.#leaders++}`, this.#fs.machine);
    replica.becomeLeader();
    const registry = new BlockNodeRegistry({
      replica,
      timers: this.#process,
      listBlockNodes: () => listBlockNodes(replica.state),
    });
    const collector = new GarbageCollector(
      {
        replica,
        timers: this.#process,
        logger: new SimLogger(this.#process),
        nodes: () => servingNodes(registry),
        deleteCopies: (address, ids, before) => this.#delete(address, ids, before),
      },
      { graceMs: this.#options.graceMs },
    );
    collector.start();
    const parts = {
      replica,
      timers: this.#process,
      logger: new SimLogger(this.#process),
      brake: collector.brake,
      timeline: new Timeline({ replica, random: this.#random }),
    };
    const forms = new FormService({ ...parts, graceMs: () => this.#options.graceMs / 2 });
    this.#lead = {
      replica,
      collector,
      registry,
      forms,
      health: new SimHealth(this.#process, this.#options.replicas),
    };
    world.trace(`leader ${replica.id}`);
    if (former !== undefined) world.queue.after(this.#random.below(5_000), () => former.collector.close());
  }

  async reconcile(from: SimProcess, copies: readonly BlockCopy[]): Promise<number> {
    await from.sleep(this.#random.next() * this.#options.latencyMs);
    const condemned = (await this.#lead?.collector.reconcile(copies)) ?? 0;
    await from.sleep(this.#random.next() * this.#options.latencyMs);
    return condemned;
  }

  /**
   * A node reports its state and receives the states of all nodes. Throws RpcError, or the error of
   * a deposed leader.
   */
  async report(from: SimProcess, info: BlockNodeInfo, details: SimReport): Promise<Reported> {
    const { latencyMs } = this.#options;
    await from.sleep(this.#reports.next() * latencyMs);
    const lead = this.#lead;
    if (lead === undefined || !this.#c.reachable(info.address)) {
      throw new RpcError('unavailable', 'no leader');
    }
    await lead.registry.report(info, { ...details, leftRing: details.health?.leftRing });
    const nodes = await lead.registry.states();
    const verdict = details.health && lead.health.verdictAfter(info.id, details.health, nodes);
    const cluster = { ...this.lineage, level: LEVEL.safetyNets, index: this.index };
    const rest = this.#options.tierChanges > 0 && { cluster, tiers: await lead.forms.state() };
    await from.sleep(this.#reports.next() * latencyMs);
    if (!this.#c.reachable(info.address)) throw new RpcError('unavailable', 'no answer');
    return { nodes, verdict, ...rest };
  }

  /** Throws RpcError, or the error of a deposed leader. */
  async forms(from: SimProcess, address: string, request: FormsRequest): Promise<FormsReply> {
    const { world, counts, reachable } = this.#c;
    const [random, epoch] = [this.#reports, this.#epoch];
    const ask = async (): Promise<FormsReply> => {
      if (epoch !== this.#epoch) throw new RpcError('unavailable', 'the servers were restored');
      return await this.#lead!.forms.answer(FormsRequest.decode(FormsRequest.encode(request).finish()));
    };
    const isChange = request.body?.$case === 'change';
    const isTroubled = (): boolean => isChange && !world.healing && random.next() < this.#options.lateChanges;
    await from.sleep(random.next() * this.#options.latencyMs);
    if (!reachable(address)) throw new RpcError('unavailable', 'no leader');
    if (isTroubled()) {
      world.queue.after(random.below(LATE_CHANGE_MS_MAX), () => void ask().catch(() => undefined));
    }
    if (isTroubled()) throw new RpcError('unavailable', 'no answer');
    const reply = await ask();
    if (isChange) {
      counts.formChanges++;
      const shown = reply.forms.map(
        ({ blockId, form }) =>
          `${toHex(blockId).slice(0, 6)} ${JSON.stringify({ ...form, nonce: undefined })}`,
      );
      world.trace(`${address} has changed forms at ${reply.index}: ${shown.join()}`);
    }
    await from.sleep(random.next() * this.#options.latencyMs);
    if (!reachable(address) || isTroubled()) throw new RpcError('unavailable', 'no answer');
    return reply;
  }

  /** Resolves with the reason of a refusal. */
  async manageTiers(change: TiersRequest['change']): Promise<string> {
    return (await manageTiers(this.#lead!, { change, dryRun: false })).refused;
  }

  tiers(): TiersRow {
    const bytes = this.#fs.machine.store.getSync(TIERS_KEY);
    return bytes === undefined ? NO_TIERS : TIERS.decode(bytes);
  }

  formOf(id: BlockId): Form | undefined {
    const bytes = this.#fs.machine.store.getSync(formKey(fromHex(id)));
    return bytes && FORM.decode(bytes);
  }

  /**
   * As if a dump from before all conversions were loaded: the files are as now, and no block has a
   * form.
   */
  restore(): void {
    const { store, view } = this.#fs.machine;
    const row = this.tiers();
    const tiers = row.tiers.map((tier) => ({ ...tier, use: new UseSum(undefined).use }));
    const keys = [TABLE.form, TABLE.deadForm].flatMap((table) =>
      store.scanSync(tableRange(table)).map(([key]) => key),
    );
    store.writeSync([
      ...keys.map((key) => ({ type: 'del', key }) as const),
      { type: 'put', key: TIERS_KEY, value: TIERS.encode({ ...row, tiers }) },
    ]);
    view.clear();
    this.#epoch = 'restored';
    this.#fs.commit([truncate(this.#files[0]!, 1 << 30)]);
    this.elect();
  }

  async findings(): Promise<string[]> {
    return (await namespaceFindings(this.#fs.machine.store)).findings.map(
      ({ check, detail }) => `${check}: ${detail}`,
    );
  }

  /** The registry, with the latest reports that this leader received. */
  async states(): Promise<readonly BlockNodeState[]> {
    return (await this.#lead?.registry.states()) ?? [];
  }

  /** The rows of the registry. */
  registry(): readonly BlockNodeState[] {
    return this.#fs.machine.store.scanSync(tableRange(TABLE.blockNode)).map(([, value]) => {
      const row = BLOCK_NODE.decode(value);
      return { ...stateOf({ ...row, node: row.node! }), alive: true };
    });
  }

  /** Carries out an operator's request. */
  async manage(change: ChangeBlockNode): Promise<NonNullable<BlockNodesReply['result']>> {
    const { replica, registry } = this.#lead!;
    const { replicas } = this.#options;
    const hasCopies = async (address: string, ids: readonly Uint8Array[]): Promise<readonly boolean[]> => {
      const reply = await this.#call(address, { $case: 'has', value: { blockIds: [...ids] } });
      if (reply.$case !== 'has') throw new Error('no answer about copies');
      return this.#c.copies?.(reply.value.present) ?? reply.value.present;
    };
    const components = { replica, registry, hasCopies, replicas, signal: this.#signal };
    return (await leaderReply(replica, () => manageBlockNodes(components, { change }))).result;
  }

  #commit(ops: Op[], uploadedAt?: number): 'ok' | 'missing' {
    const { world, counts } = this.#c;
    const { body, index } = this.#fs.commit(ops, { uploadedAt }).result;
    world.trace(`commit ${ops[0]?.body?.$case} at ${index} with ${uploadedAt}: ${body?.$case}`);
    counts.commits++;
    if (body?.$case === 'ok') return 'ok';
    if (body?.$case !== 'missingBlocks') throw new Error(`refused: ${JSON.stringify(body)}`);
    counts.commitsRefused++;
    return 'missing';
  }

  /** Some deletes arrive late, some twice, and some answers are lost. */
  async #delete(address: string, ids: readonly Uint8Array[], before: number): Promise<void> {
    const { world, counts, fence } = this.#c;
    const { lateDeletes } = this.#options;
    const value = { blockIds: [...ids], before: fence?.(before) ?? before };
    const send = async (): Promise<void> => {
      const reply = await this.#call(address, { $case: 'delete', value });
      if (reply.$case !== 'delete') throw new Error('not deleted');
      counts.reclaimed += reply.value.deleted;
      world.trace(`${address} deleted ${reply.value.deleted}, kept ${reply.value.kept} before ${before}`);
    };
    counts.deletes++;
    const troubled = !world.healing;
    if (troubled && this.#random.next() < lateDeletes) {
      world.queue.after(this.#random.below(15_000), () => void send().catch(() => undefined));
    }
    if (troubled && this.#random.next() < lateDeletes) throw new Error('no answer');
    await send();
  }

  async #call(address: string, body: BlockRequestBody): Promise<BlockReplyBody> {
    const connection = await this.#c.network.connector('meta').connect(address);
    try {
      const hello = { $case: 'hello', value: { clusterId: 'sim', from: 'meta' } } as const;
      await connection.call(hello, { silenceMs: CALL_TIMEOUT_MS });
      return await connection.call(body, { silenceMs: CALL_TIMEOUT_MS });
    } finally {
      connection.close();
    }
  }
}
