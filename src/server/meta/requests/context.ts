import type { Random } from '../../../base/random.ts';
import type { Deed } from '../../../core/rules/audit.ts';
import type { MemberAddresses, MetaReply, MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { ClientRights, KnownCluster, Time } from '../../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../../gen/ringfs/v1/on_behalf.ts';
import type { ClusterRow } from '../../../gen/ringfs/v1/rows.ts';
import type { Audit } from '../../../ports/audit.ts';
import type { BlockService } from '../../../ports/block-service.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { ClusterHealth } from '../../../ports/cluster-health.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { RpcConnector } from '../../../ports/rpc.ts';
import type { HasCopies } from '../leader/block-nodes/removal-cost.ts';
import type { GarbageOptions, LeaderState } from '../leader/leader-state.ts';
import type { ListCopies } from '../leader/purge/erase-garbage.ts';
import type { Session } from '../leader/sessions/sessions.ts';
import type { Replica } from '../replica/replica.ts';
import type { ClientRegistry } from './client-registry.ts';
import type { AskLeader, UnleasedReads } from './unleased-reads.ts';

export type RequestBody = NonNullable<MetaRequest['body']>;
export type ReplyBody = NonNullable<MetaReply['body']>;

export interface MetaServerComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Reads and stores packs. Its upload index is the applied index of `replica`. */
  readonly blocks: BlockService;
  /** Undefined: blocks without references stay. */
  readonly garbage?: GarbageOptions;
  /** Asks the leader for a read point. Undefined: only the leader answers unleased reads. */
  readonly askLeader?: AskLeader;
  /** Connects to the leader, to relay client streams. Undefined: this server relays none. */
  readonly connector?: RpcConnector<MetaRequest, MetaReply>;
  /** Undefined: nothing is noted. */
  readonly audit?: Audit | undefined;
  /** Asks a block node which blocks it has. Undefined: this server cannot manage block nodes. */
  readonly hasCopies?: HasCopies;
  /** Undefined: this server cannot erase garbage. */
  readonly listCopies?: ListCopies;
  /** Undefined: reports of health are ignored. */
  readonly health?: ClusterHealth | undefined;
  /** The fingerprints of the cluster keys, the newest first. Undefined: there are none. */
  readonly clusterKeys?: (() => readonly string[]) | undefined;
}

/** The context of every request. */
export interface ServerContext {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly blocks: BlockService;
  /** Undefined until the cluster has been initialised. */
  cluster(): Promise<ClusterRow | undefined>;
  /**
   * Undefined while this replica does not lead, or has not applied all entries of earlier terms.
   */
  leadership(): LeaderState | undefined;
  readonly unleased: UnleasedReads;
  readonly connector: RpcConnector<MetaRequest, MetaReply> | undefined;
  readonly clients: ClientRegistry;
  readonly health?: ClusterHealth | undefined;
  readonly clusterKeys?: MetaServerComponents['clusterKeys'];
  /** Of the asking client, if it has a key of its own. */
  readonly rights?: ClientRights | undefined;
}

/** The context of a request that only the leader answers. */
export interface LeaderContext extends ServerContext {
  readonly lead: LeaderState;
  /** The history that the peer has named in its hello. Absent for the requests of a session. */
  readonly known?: KnownCluster | undefined;
  /** Notes in the audit log what the asking peer has changed, or the login for which it asks. */
  readonly noteDone?: (deed: Deed, login?: Login) => void;
}

/** The context of a request that needs a session. */
export interface SessionContext extends LeaderContext {
  readonly session: Session;
  /** Notes in the audit log that changes of a client were refused. */
  readonly noteRefused?: (reason: string) => void;
  /** Throws FsError EPIPE if the stream of the request has ended, so that no answer can arrive. */
  readonly checkOpen?: () => void;
}

export const memberAddresses = (replica: Replica): MemberAddresses => ({
  addresses: replica.members().map(({ address }) => address),
});

/**
 * The time of the cluster: the clock of the leader. Clients estimate it from the answers to hellos
 * and pings.
 */
export function clusterTime(timers: Timers): Time {
  const { sec, nsec } = timers.wallTime();
  return { sec, nsec };
}
