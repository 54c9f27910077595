import { assert } from '../base/assert.ts';
import { forEachLimited } from '../base/async.ts';
import { MetaObserver, RequestRefused } from '../client/meta/meta-observer.ts';
import { BlockNodePool } from '../content/ring/block-node-pool.ts';
import { absentHolders } from '../core/tiers/members.ts';
import type { BlockNodeState } from '../gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../gen/ringfs/v1/namespace.ts';
import type { Tier, TierCall, TiersRequest } from '../gen/ringfs/v1/tiers.ts';
import { blockConnector, metaConnector } from '../io/grpc/connectors.ts';
import { createLogger } from '../io/log/pino-logger.ts';
import { jitterRandom } from '../io/os/system-random.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import { UnknownRequest } from '../ports/rpc.ts';
import { CliError } from '../text/cli-error.ts';
import type { ClusterClient } from './cluster-client.ts';
import { type TierReport, tierReports } from './health/tier-report.ts';

const NODES_IN_FLIGHT_MAX = 16;
const NAME = 'ringfs tier';

export interface NodeAnswers {
  readonly warnings: readonly string[];
  /** Nodes that were not asked, because they are down. */
  readonly absent: readonly string[];
  /** Of a take-over, for people. Undefined if this cluster was the owner. */
  readonly formerOwner: string | undefined;
}

/** Administration of tiers, through the metadata leader and the block nodes. Throws CliError. */
export class TierClient {
  readonly cluster: ClusterClient;
  readonly #observer: MetaObserver;
  readonly #parts = {
    timers: new SystemTimers(),
    random: jitterRandom(),
    logger: createLogger({ level: 'silent', format: 'auto' }),
  };
  /** Made once the id of the cluster is known, which block nodes ask for. */
  #pool: BlockNodePool | undefined;

  private constructor(cluster: ClusterClient, addresses: readonly string[]) {
    this.cluster = cluster;
    this.#observer = new MetaObserver(
      { connector: metaConnector(), ...this.#parts },
      { name: NAME, clusterId: '', addresses },
    );
  }

  static async open(cluster: ClusterClient): Promise<TierClient> {
    const members = await cluster.members();
    const leaderFirst = members.toSorted((a, b) => Number(b.role === 'leader') - Number(a.role === 'leader'));
    return new TierClient(
      cluster,
      leaderFirst.map(({ address }) => address),
    );
  }

  /** The tiers after the change. */
  async change(change: TiersRequest['change'], dryRun = false): Promise<readonly Tier[]> {
    const { tiers, refused } = await this.#ask(() => this.#observer.tiers({ change, dryRun }));
    if (refused !== '') throw new CliError(refused, 'see: ringfs tier list');
    return tiers;
  }

  async named(name: string): Promise<Tier> {
    const tier = (await this.change(undefined)).find((each) => each.name === name);
    if (tier === undefined) throw new CliError(`there is no tier ${name}`, 'see: ringfs tier list');
    return tier;
  }

  async reports(): Promise<TierReport[]> {
    const [tiers, nodes] = [await this.change(undefined), await this.nodes()];
    return tierReports(tiers.map((tier) => ({ tier, absent: absentHolders(tier, nodes), refusal: '' })));
  }

  /** All but removed ones. */
  async nodes(): Promise<BlockNodeState[]> {
    const { blockNodes, clusterId } = await this.#ask(() => this.#observer.topology());
    this.#pool ??= new BlockNodePool(
      { connector: blockConnector(), ...this.#parts },
      { name: NAME, clusterId },
    );
    return blockNodes.filter(({ mode }) => mode !== BlockNodeMode.REMOVED);
  }

  /**
   * One node first, so that they do not race for the marker of a bucket. Stops at the first
   * failure.
   */
  async askNodes(body: TierCall['body'], hint: string): Promise<NodeAnswers> {
    const nodes = await this.nodes();
    const [first, ...rest] = nodes.flatMap(({ info, alive }) => (alive && info) || []);
    if (first === undefined) throw new CliError('no block node is running', 'see: ringfs status');
    const pool = this.#pool;
    assert(pool !== undefined, 'nodes() makes the pool');
    const warnings = new Set<string>();
    let formerOwner: string | undefined;
    const ask = async ({ id, address }: typeof first): Promise<void> => {
      const reply = await pool.call(address, { $case: 'tier', value: { body } }).catch((error: Error) => {
        throw new CliError(`block node ${id}: ${error.message}`, 'see: ringfs status');
      });
      if (reply.$case === 'error') throw new CliError(`block node ${id}: ${reply.value.message}`, hint);
      if (reply.$case !== 'tier') return;
      for (const warning of reply.value.warnings) warnings.add(warning);
      formerOwner ??= reply.value.formerOwner;
    };
    await ask(first);
    await forEachLimited(rest, NODES_IN_FLIGHT_MAX, ask);
    this.cluster.progressed();
    return {
      warnings: [...warnings],
      formerOwner,
      absent: nodes.flatMap(({ info, alive }) => (alive ? [] : (info?.id ?? []))),
    };
  }

  [Symbol.dispose](): void {
    this.#observer.close();
    this.#pool?.close();
  }

  async #ask<T>(request: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await request();
      } catch (error) {
        if (error instanceof UnknownRequest) {
          throw new CliError('the leader knows no tiers', 'upgrade the servers');
        }
        if (error instanceof RequestRefused) throw new CliError(error.message);
        await this.cluster.pause((error as Error).message);
      }
    }
  }
}
