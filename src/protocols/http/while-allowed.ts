import type { Timers } from '../../ports/clock.ts';
import type { HttpReply, HttpRequest } from '../../ports/http.ts';
import { GatewayError } from './errors.ts';

/** A check costs a MAC, which would be too much for each piece of a fast upload. */
const CHECK_INTERVAL_MS = 100;

/**
 * `request`, with a body that runs `check` while it arrives, and throws what that throws. A client
 * chooses how long its body takes, and must not outlast the revocation of its login with it.
 */
export function whileAllowed(
  request: HttpRequest,
  timers: Pick<Timers, 'nowMs'>,
  check: () => Promise<unknown>,
): HttpRequest {
  let checkedMs = timers.nowMs();
  const checkIfDue = async (): Promise<void> => {
    if (timers.nowMs() - checkedMs < CHECK_INTERVAL_MS) return;
    await check();
    checkedMs = timers.nowMs();
  };
  async function* body(): AsyncGenerator<Uint8Array, void> {
    for await (const data of request.body) {
      await checkIfDue();
      yield data;
    }
    await checkIfDue();
  }
  return { ...request, body: body() };
}

/**
 * `reply`, with a body that breaks off after `check` has thrown a GatewayError. A slow reader of a
 * ZIP would otherwise get new files for days. The body waits for no check, and ignores other
 * errors, so it outlasts an election.
 */
export function sentWhileAllowed(
  reply: HttpReply,
  timers: Pick<Timers, 'nowMs'>,
  check: () => Promise<unknown>,
): HttpReply {
  const { body } = reply;
  if (body === undefined || typeof body === 'string') return reply;
  let dueMs = timers.nowMs() + CHECK_INTERVAL_MS;
  let refusal: GatewayError | undefined;
  const checked = (thrown?: unknown): void => {
    if (thrown instanceof GatewayError) refusal = thrown;
    dueMs = timers.nowMs() + CHECK_INTERVAL_MS;
  };
  async function* pieces(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const data of source) {
      if (refusal !== undefined) throw refusal;
      if (timers.nowMs() >= dueMs) {
        dueMs = Number.POSITIVE_INFINITY;
        void check().then(() => checked(), checked);
      }
      yield data;
    }
  }
  return { ...reply, body: { [Symbol.asyncIterator]: () => pieces(body), close: () => body.close() } };
}
