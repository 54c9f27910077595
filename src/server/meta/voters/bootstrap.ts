import { raceAbort } from '../../../base/async.ts';
import { Backoff } from '../../../base/backoff.ts';
import {
  type BlankServer,
  type Decision,
  decide,
  type InitialMembers,
  type NoAnswer,
  type Round,
  type Waiting,
} from '../../../core/bootstrap/decide.ts';
import { type BootstrapReply, type BootstrapRequest, BootstrapState } from '../../../gen/ringfs/v1/admin.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import {
  BOOTSTRAP_ASK_TIMEOUT_MS,
  BOOTSTRAP_NOTICE_MS_MAX,
  BOOTSTRAP_NOTICE_MS_MIN,
  BOOTSTRAP_PAUSE,
} from '../limits.ts';

/** Rejects when the server does not answer within `timeoutMs`. */
export type AskPeer = (
  address: string,
  request: BootstrapRequest,
  timeoutMs: number,
) => Promise<BootstrapReply>;

export interface BootstrapComponents {
  readonly ask: AskPeer;
  readonly timers: Timers;
  readonly logger: Logger;
}

export interface BootstrapOptions {
  readonly id: string;
  readonly instanceId: string;
  readonly clusterId: string;
  /** All --peers, this server included. */
  readonly peers: readonly { readonly id: string; readonly address: string }[];
}

/**
 * The cluster exists and does not know this instance. An earlier instance of this server may have
 * voted.
 */
export class BootstrapRefusedError extends Error {
  override readonly name = 'BootstrapRefusedError';
  readonly peer: string;
  readonly address: string;
  readonly clusterId: string;
  constructor(peer: string, address: string, clusterId: string) {
    super(`${peer} (${address}) is a member of a cluster that does not know this data directory`);
    this.peer = peer;
    this.address = address;
    this.clusterId = clusterId;
  }
}

/** Keeps a server without Raft state from voting until `decide` allows it. */
export class Bootstrap {
  readonly #components: BootstrapComponents;
  readonly #self: BlankServer;
  readonly #others: readonly { readonly id: string; readonly address: string }[];
  #round: Round | undefined;
  #waiting: readonly Waiting[] = [];
  /** Aborted when `heard` is called for a server that the last round does not know yet. */
  #news = new AbortController();
  #startedMs = 0;
  #noticeMs = BOOTSTRAP_NOTICE_MS_MIN;

  constructor(components: BootstrapComponents, options: BootstrapOptions) {
    this.#components = components;
    const { id, instanceId, clusterId, peers } = options;
    this.#self = { id, instanceId, clusterId, peers: peers.map((peer) => peer.id) };
    this.#others = peers.filter((peer) => peer.id !== id);
  }

  /** Servers that gave no usable answer in the last round. */
  get waiting(): readonly string[] {
    return this.#waiting.map(({ id }) => id);
  }

  /**
   * Called for each question of another server. The next round begins at once if that server did
   * not answer the last one, or had another instance.
   */
  heard({ id, instanceId }: BootstrapRequest): void {
    const last = this.#round?.get(id);
    const known = last !== undefined && !('silent' in last) && last.instanceId === instanceId;
    if (known || !this.#others.some((other) => other.id === id)) return;
    this.#news.abort();
  }

  /**
   * Resolves with the initial members once this server may vote. Rejects with
   * BootstrapRefusedError, or with the reason of `signal`.
   */
  async decided(signal: AbortSignal): Promise<InitialMembers> {
    const { logger, timers } = this.#components;
    this.#startedMs = timers.nowMs();
    const backoff = new Backoff(BOOTSTRAP_PAUSE);
    for (;;) {
      this.#news = new AbortController();
      const before = this.#round;
      this.#round = await this.#ask(signal);
      const decision = decide(this.#self, before, this.#round);
      if (decision.kind === 'form' || decision.kind === 'follow') {
        this.#waiting = [];
        logger.info(
          { initialMembers: decision.initialMembers },
          'the initial members of the cluster are known; this server may vote',
        );
        return decision.initialMembers;
      }
      if (decision.kind === 'refuse') throw this.#refused(decision);
      if (decision.kind === 'again') continue;
      this.#waiting = decision.waiting;
      this.#notice();
      if (this.#news.signal.aborted) continue;
      // The next round throws if `signal` has ended the pause.
      await timers
        .sleep(backoff.nextMs(), AbortSignal.any([signal, this.#news.signal]))
        .catch(() => undefined);
    }
  }

  async #ask(signal: AbortSignal): Promise<Round> {
    signal.throwIfAborted();
    const { id, instanceId } = this.#self;
    const answers = this.#others.map(async (other): Promise<[string, BootstrapReply | NoAnswer]> => {
      try {
        const request = { id, instanceId };
        return [other.id, await this.#components.ask(other.address, request, BOOTSTRAP_ASK_TIMEOUT_MS)];
      } catch (error) {
        return [other.id, { silent: `it does not answer (${(error as Error).message})` }];
      }
    });
    return new Map(await raceAbort(Promise.all(answers), signal));
  }

  /**
   * Logs at growing intervals. The first seconds are silent, because all servers may be starting.
   */
  #notice(): void {
    const { logger, timers } = this.#components;
    const waitedMs = timers.nowMs() - this.#startedMs;
    if (waitedMs < this.#noticeMs) return;
    this.#noticeMs =
      waitedMs + Math.min(Math.max(waitedMs, BOOTSTRAP_NOTICE_MS_MIN), BOOTSTRAP_NOTICE_MS_MAX);
    logger.warn(
      { waiting: this.#waiting },
      'this server has no metadata yet; it votes once every server of --peers has given a usable answer',
    );
  }

  #refused({ peer, clusterId }: Extract<Decision, { kind: 'refuse' }>): BootstrapRefusedError {
    const address = this.#others.find((other) => other.id === peer)?.address ?? '';
    return new BootstrapRefusedError(peer, address, clusterId);
  }
}

/**
 * The answer of a server to BootstrapRequest. `initialMembers` is undefined while the server is
 * blank.
 */
export function bootstrapReply(
  self: { readonly id: string; readonly clusterId: string; readonly instanceId: string },
  more: {
    readonly meta: boolean;
    readonly peers: readonly { readonly id: string }[];
    readonly initialMembers: InitialMembers | undefined;
  },
): BootstrapReply {
  const { id, clusterId, instanceId } = self;
  const nothing = { id, clusterId, instanceId: '', peers: [], initialMembers: [] };
  if (!more.meta) return { ...nothing, state: BootstrapState.NO_METADATA };
  if (more.initialMembers === undefined) {
    const peers = more.peers.map((peer) => peer.id).sort();
    return { ...nothing, state: BootstrapState.BLANK, instanceId, peers };
  }
  const initialMembers = Object.entries(more.initialMembers).map(([member, instance]) => ({
    id: member,
    instanceId: instance,
  }));
  return { ...nothing, state: BootstrapState.MEMBER, initialMembers };
}
