import type { Random } from '../../base/random.ts';
import type { MetaReply, MetaRequest } from '../../gen/ringfs/v1/meta.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { RpcConnector } from '../../ports/rpc.ts';
import type { IntentLog } from '../state/intent-log.ts';
import type { MetaCacheOptions } from './cache/meta-cache.ts';
import type { SessionTicket } from './connection/session.ts';
import type { Mechanism } from './mechanisms.ts';
import type { WriteBehindParts } from './write-behind/write-behind.ts';

export interface MetaClientComponents {
  readonly connector: RpcConnector<MetaRequest, MetaReply>;
  readonly timers: Timers;
  /**
   * Source of the session nonces. It must be seeded well, because two clients must not draw the
   * same 16 bytes.
   */
  readonly random: Random;
  readonly logger: Logger;
  /** With an inherited log, the client connects only after `takeOver`. */
  readonly intents?: IntentLog | undefined;
  readonly parts?: WriteBehindParts | undefined;
  /**
   * Gets the session at each connection to a leader, before it is used. Gets undefined once the
   * cluster has answered the goodbye. Must not throw.
   */
  readonly onSession?: ((ticket: SessionTicket | undefined) => void) | undefined;
  /** Gets the rights of a client with a key of its own, whenever a server tells them. */
  readonly onRights?: ((rights: ClientRights) => void) | undefined;
}

export interface MetaClientOptions {
  /** host:port of some metadata servers. The others are learned from them. */
  readonly addresses: readonly string[];
  /** Shown to people. Usually host:pid:mount point. */
  readonly clientName: string;
  /** Servers of other clusters are refused. Default: the first cluster that answers. */
  readonly clusterId?: string;
  /**
   * If the leader cannot be reached for FOLLOWERS_ASKED_AFTER_MS, a follower carries the stream to
   * it. Default true.
   */
  readonly followers?: boolean;
  /**
   * Changes in delegated directories are answered before the cluster has them, and `durable` waits
   * for the cluster. Default false: a change is durable when `commit` resolves.
   */
  readonly worksAhead?: boolean;
  /**
   * Without `worksAhead`, the client can still begin to work ahead later, and send the pending
   * changes of an earlier worker. It rests when it is idle. Default: `worksAhead`.
   */
  readonly mayWorkAhead?: boolean | undefined;
  /** Mechanisms of write-behind that the leader must not use with this client. */
  readonly without?: readonly Mechanism[] | undefined;
  /**
   * After the lease has ended, `stale` answers from the cache for so long. Default 0: never. Not
   * for clients that work ahead.
   */
  readonly staleMsMax?: number;
  /** The session of a client that has died. Only `endSession` may be called then. */
  readonly resumes?: SessionTicket;
  /** Default: the limits of `client/limits.ts`. */
  readonly cache?: MetaCacheOptions;
  /** Limit of the blocks that pending changes keep. Default: that of ROOMY_SHARES. */
  readonly keptBytesMax?: number;
  /** An operation without progress for this long throws ETIMEDOUT. Default 30,000 ms. */
  readonly operationTimeoutMs?: number;
  /** While it returns true, no operation times out. */
  readonly isHard?: (() => boolean) | undefined;
}
