import { Backoff } from '../../../base/backoff.ts';
import { FsError } from '../../../base/errno.ts';
import { attemptMs } from '../../../base/patience.ts';
import type { Random } from '../../../base/random.ts';
import type { MetaReply, MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { Logger } from '../../../ports/logger.ts';
import { type BodyOf, isUnanswered, RpcError, UnknownRequest, type ValuesOf } from '../../../ports/rpc.ts';
import type { Deadline } from '../../deadline.ts';
import { CLIENT_BACKOFF, CLIENT_CALL_SILENCE_MS } from '../../limits.ts';
import type { CacheToken } from '../cache/meta-cache.ts';
import type { LeaderConnection, LeaderLink } from './leader-connection.ts';
import { isRetryable } from './leader-search.ts';
import type { Renumbering } from './renumbering.ts';
import { errorOfReply, unknownRequestError } from './request-errors.ts';

type RequestBody = NonNullable<BodyOf<MetaRequest>>;
type ReplyBody = NonNullable<BodyOf<MetaReply>>;
/** A request whose reply has the same name. */
export type MetaQuestion = RequestBody['$case'] & ReplyBody['$case'];

export interface MetaAnswer<Q extends MetaQuestion> {
  readonly value: ValuesOf<MetaReply>[Q];
  /** State of the cache when the request was sent. */
  readonly token: CacheToken;
}

export interface MetaRequestsComponents {
  readonly leader: LeaderConnection;
  readonly random: Random;
  readonly logger: Logger;
  readonly cacheToken: () => CacheToken;
  readonly numbers: Renumbering;
}

/**
 * Sends requests that change nothing. Each is sent again, to the current leader, until it is
 * answered or its deadline has passed.
 */
export class MetaRequests {
  readonly #c: MetaRequestsComponents;
  sent = 0;
  retries = 0;
  inFlight = 0;
  /** Answers that a follower has carried from the leader. */
  relayed = 0;

  constructor(components: MetaRequestsComponents) {
    this.#c = components;
  }

  /** Resolves with the reply. Throws FsError. */
  async ask<Q extends MetaQuestion>(
    question: Q,
    value: ValuesOf<MetaRequest>[Q],
    deadline: Deadline,
  ): Promise<MetaAnswer<Q>> {
    const body = { $case: question, value } as RequestBody;
    const backoff = new Backoff(CLIENT_BACKOFF, this.#c.random);
    // Monitors ask for these all the time.
    if (question !== 'statFs' && question !== 'topology') this.#c.leader.wake();
    let cause: unknown;
    let unanswered = 0;
    // The loop ends at the deadline, which is checked after each failure.
    for (;;) {
      const link = this.#c.leader.link ?? (await this.#c.leader.ready(deadline));
      const token = this.#c.cacheToken();
      this.sent++;
      try {
        const reply = await this.#call(link, body, deadline, unanswered);
        if (reply.$case === question && link.hello.relayedTo !== undefined) this.relayed++;
        if (reply.$case === question) return { value: reply.value as ValuesOf<MetaReply>[Q], token };
        cause = this.#refused(link, body, reply);
      } catch (error) {
        if (deadline.signal?.aborted) throw deadline.interrupted();
        if (!isRetryable(error)) throw error;
        cause = error;
        if (isUnanswered(error)) unanswered++;
        if (error.code === 'unavailable') this.#c.leader.lost(link, error.message);
      }
      this.retries++;
      // If the leader is still connected, only this request has failed. The backoff limits the load
      // on the leader.
      if (this.#c.leader.link === link) await deadline.sleep(backoff.nextMs(), cause);
      else deadline.check(cause);
    }
  }

  async #call(
    link: LeaderLink,
    body: RequestBody,
    deadline: Deadline,
    unanswered: number,
  ): Promise<ReplyBody> {
    this.inFlight++;
    try {
      const { numbers } = this.#c;
      const options = deadline.callOptions(attemptMs(CLIENT_CALL_SILENCE_MS, unanswered));
      return numbers.toLocal(await link.connection.call(numbers.toCluster(body), options));
    } catch (error) {
      if (error instanceof UnknownRequest) throw unknownRequestError();
      if (error instanceof RpcError && error.code === 'protocol') {
        this.#c.logger.error({ err: error, request: body.$case }, 'a request could not be sent');
        throw new FsError('EIO', 'the request could not be sent', { cause: error });
      }
      throw error;
    } finally {
      this.inFlight--;
    }
  }

  /** Returns the reason to ask again. Throws if the answer is final. */
  #refused(link: LeaderLink, body: RequestBody, reply: ReplyBody): unknown {
    if (reply.$case === 'notLeader') {
      this.#c.leader.lost(link, 'not the leader any more', reply.value);
      return undefined;
    }
    const error = this.#final(body, reply);
    if (error.code !== 'EAGAIN') throw error;
    return error;
  }

  #final(body: RequestBody, reply: ReplyBody): FsError {
    if (reply.$case === 'error') return errorOfReply(reply.value);
    this.#c.logger.error({ request: body.$case, reply: reply.$case }, 'a request got an unexpected reply');
    return new FsError('EIO', `${body.$case} answered with ${reply.$case}`);
  }
}
