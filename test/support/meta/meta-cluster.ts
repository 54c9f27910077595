import { defined } from '../../../src/base/assert.ts';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { unless } from '../../../src/base/errno.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { MetaClientComponents, MetaClientOptions } from '../../../src/client/meta/options.ts';
import { ReadPoints } from '../../../src/client/meta/read-points.ts';
import { LEVEL_MAX } from '../../../src/core/namespace/level.ts';
import { type BlockNodeReport, MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import type { BlockNodeInfo, ClientRights } from '../../../src/gen/ringfs/v1/namespace.ts';
import { MetaServer, type MetaServerOptions } from '../../../src/server/meta/meta-server.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import type { MetaServerComponents } from '../../../src/server/meta/requests/context.ts';
import { MemoryBlockService } from '../blocks/memory-block-service.ts';
import { VirtualTimers } from '../clock/virtual-timers.ts';
import { NamespaceMachine } from '../namespace/namespace-machine.ts';
import { MemoryNetwork } from '../net/memory-rpc.ts';
import { RecordingLogger } from '../output/recording-logger.ts';
import { evictSilent } from './evict-silent.ts';
import { MemoryReplica } from './memory-replica.ts';
import { SHORT_PATIENCE_MS } from './patience.ts';
import { planted } from './planted-parts.ts';

export type ClientChoices = Partial<MetaClientOptions> & Pick<MetaClientComponents, 'parts'>;

/** How a server reaches the blocks. */
type RingOfServer = (replica: MemoryReplica) => Pick<MetaServerComponents, 'blocks' | 'garbage'>;

interface Member {
  readonly address: string;
  readonly replica: MemoryReplica;
  readonly server: MetaServer;
}

/**
 * Real metadata servers over the real state machine, without Raft. The replicas share one log, and
 * the test elects the leader. The network encodes every message.
 */
export class MetaCluster {
  readonly timers: VirtualTimers;
  readonly machine = new NamespaceMachine();
  readonly network: MemoryNetwork<MetaRequest, MetaReply>;
  readonly members: Member[];
  readonly logger = new RecordingLogger();
  #seed: number;

  readonly #relays: boolean;
  readonly #ring: RingOfServer;
  readonly #serverOptions: MetaServerOptions | undefined;

  /** `relays`: followers carry the streams of clients to the leader. Default true. */
  constructor(
    options: {
      readonly members?: number;
      readonly level?: number | undefined;
      readonly seed?: number;
      readonly latencyMs?: () => number;
      readonly endsLate?: boolean;
      readonly relays?: boolean;
      readonly ring?: RingOfServer;
      readonly server?: MetaServerOptions;
      /** These two are for a second cluster. */
      readonly timers?: VirtualTimers;
      readonly identity?: string;
      /** It waits to be filled from a backup. */
      readonly isRestored?: boolean;
    } = {},
  ) {
    this.timers = options.timers ?? new VirtualTimers();
    this.#relays = options.relays ?? true;
    this.#ring = options.ring ?? (() => ({ blocks: new MemoryBlockService() }));
    this.#serverOptions = options.server;
    this.#seed = options.seed ?? 1;
    this.network = new MemoryNetwork<MetaRequest, MetaReply>(
      { timers: this.timers },
      {
        latencyMs: options.latencyMs ?? (() => 1),
        endsLate: options.endsLate,
        copyRequest: (m: MetaRequest) => MetaRequest.decode(MetaRequest.encode(m).finish()),
        copyReply: (m: MetaReply) => MetaReply.decode(MetaReply.encode(m).finish()),
      },
    );
    this.members = Array.from({ length: options.members ?? 3 }, (_, i) => this.#member(`s${i + 1}`));
    const all = this.members.map(({ replica, address }) => ({ id: replica.id, address, voter: true }));
    for (const { replica } of this.members) replica.memberList = all;
    this.members[0]?.replica.init(undefined, undefined, options.level, options.identity, options.isRestored);
    this.elect(0);
  }

  member(index: number): Member {
    return defined(this.members[index], 'member');
  }

  get leader(): Member | undefined {
    return this.members.find((m) => m.replica.isLeader());
  }

  /** Makes this member the leader. All others follow it. */
  elect(index: number): void {
    const leader = this.member(index);
    this.depose(leader.replica.id);
    leader.replica.becomeLeader();
  }

  /** Leaves the cluster without a leader. All members follow `next`, if given. */
  depose(next?: string): void {
    for (const { replica } of this.members) replica.becomeFollower(next);
  }

  /** Kills the leader's process. The test elects another member later. */
  kill(index: number): void {
    const { address, replica } = this.member(index);
    this.network.kill(address);
    replica.becomeFollower();
  }

  restart(index: number): void {
    const { address, server } = this.member(index);
    this.network.listen(address, server.accept);
  }

  client(
    name: string,
    { parts, ...options }: ClientChoices = {},
    components?: Partial<MetaClientComponents>,
  ): MetaClient {
    return new MetaClient(
      {
        connector: this.network.connector(name),
        timers: this.timers,
        random: seededRandom(this.#seed++),
        logger: this.logger,
        parts,
        ...components,
      },
      { addresses: this.members.map((m) => m.address), clientName: name, ...options },
    );
  }

  /** A client that holds a lease. */
  async leased(name: string, options: ClientChoices = {}): Promise<MetaClient> {
    const client = this.client(name, options);
    await this.timers.until(() => client.stats().leaseHeld, 10_000, 'lease');
    return client;
  }

  /** Adds a client with these rights. Returns an address at which each stream shows its key. */
  async addressOfKey(name: string, rights: Partial<ClientRights>): Promise<string> {
    const keyId = '1'.repeat(32);
    const added = this.timers.wallTime();
    const client = { name, keyId, readOnly: false, squash: undefined, added, ...rights };
    await proposeCommand(this.leader!.replica, { $case: 'setClient', value: { client } });
    const principal = { role: 'client', name, keyId } as const;
    this.network.listen(`${name}:1`, (peer) =>
      this.leader!.server.accept(Object.assign(peer, { principal })),
    );
    return `${name}:1`;
  }

  /** Ends the session of a silent client, as `ringfs evict` does. It may have expired before. */
  async evict(client: MetaClient): Promise<void> {
    await this.leader!.server.evict(client.stats().session).catch(unless('ENOENT'));
  }

  /** Evicts each client that the status has named for this long. Never rejects. */
  async evictSilent(leastMs: number): Promise<void> {
    await evictSilent(this.leader?.server, leastMs);
  }

  /** A block node that only reports to the leader, every two seconds. The test may change it. */
  addBlockNode(details: Partial<BlockNodeReport> = {}): BlockNodeInfo {
    const node = { id: 'ring', address: 'ring:1', capacityBytes: 2 ** 40, usedBytes: 0, virtualNodes: 1 };
    void this.#report(node, details);
    return node;
  }

  async #report(node: BlockNodeInfo, details: Partial<BlockNodeReport>): Promise<void> {
    const hello = { session: 0, nonce: EMPTY_BYTES, client: node.id, clusterId: '', observer: true };
    for (;;) {
      try {
        const connection = await this.network.connector(node.id).connect(this.leader!.address);
        await connection.call({ $case: 'hello', value: hello });
        await connection.call({ $case: 'blockNodeReport', value: { node, levelMax: LEVEL_MAX, ...details } });
        connection.close();
      } catch {
        // The leader has changed.
      }
      await this.timers.sleep(2_000);
    }
  }

  /** Counts the requests of one kind that reach a server from now on. */
  count($case: string): () => number {
    let count = 0;
    const before = this.network.onDeliver;
    this.network.onDeliver = (message) => {
      if (message.kind === 'request' && message.body.$case === $case) count++;
      return before?.(message);
    };
    return () => count;
  }

  #member(id: string): Member {
    const replica = new MemoryReplica(id, this.machine);
    const points = new ReadPoints(
      {
        connector: this.network.connector(`${id}:1`),
        timers: this.timers,
        random: seededRandom(this.#seed++),
        logger: this.logger,
      },
      { name: id, clusterId: '' },
    );
    const server = new MetaServer(
      {
        ...this.#ring(replica),
        replica,
        askLeader: points.ask,
        ...(this.#relays && { connector: this.network.connector(`${id}:1`) }),
        timers: this.timers,
        random: seededRandom(this.#seed++),
        logger: this.logger,
      },
      { parts: planted.parts(), patienceMs: SHORT_PATIENCE_MS, ...this.#serverOptions },
    );
    server.start();
    const address = `${id}:1`;
    this.network.listen(address, server.accept);
    return { address, replica, server };
  }
}
