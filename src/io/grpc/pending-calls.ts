import { offAbort, onAbort } from '../../base/abort.ts';
import { CALL_SILENCE_MS } from '../../base/limits.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import { type RpcCallOptions, RpcError } from '../../ports/rpc.ts';
import { STREAM_UNSENT_BYTES_PAUSE } from '../limits.ts';

/** Interval at which a waiting call checks for progress. */
const TICK_MS = 100;
/** A silence has at least this many checks, so one late check is a small part of it. */
const TICKS_MIN = 4;
/** Smaller changes of the byte counts are no progress: pings and window updates cause them. */
const PROGRESS_BYTES_MIN = 4096;
/**
 * Received bytes count as progress of a call up to this sum, twice the replies that can be ahead of
 * its own. A request that the server has lost ends although other replies keep coming.
 */
const RECEIVED_BYTES_MAX = 2 * STREAM_UNSENT_BYTES_PAUSE;

/** Bytes that a connection has carried since it was opened. */
export interface Traffic {
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

interface Call<Reply> {
  readonly id: number;
  readonly options: RpcCallOptions;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: RpcError) => void;
  readonly onAbort: () => void;
  readonly receivedBytesMax: number;
  timer: TimerHandle | undefined;
  /** The traffic of the connection at the last progress. */
  seen: Traffic;
  /** Checks since the last progress. */
  quiet: number;
  /** The transport has taken the last byte of the request. */
  sent: boolean;
  /** Something other than bytes has shown progress since the last check. */
  moved: boolean;
}

const silenceOf = ({ silenceMs }: RpcCallOptions): number => silenceMs ?? CALL_SILENCE_MS;
const ticksOf = (silenceMs: number): number => Math.max(TICKS_MIN, Math.ceil(silenceMs / TICK_MS));

/**
 * The calls of one connection that wait for a reply. A call fails after `silenceMs` without
 * progress. Progress is one of:
 * - The connection sends bytes while the request, or a request before it, is not sent completely.
 * - The connection receives part of a large reply.
 * - The server reports progress of the request.
 * - A call that was made earlier is answered: this one may have waited behind it.
 *
 * Silence is counted in checks, not taken from a clock. After a stall of this process, one check is
 * late, and the next one sees what was received meanwhile.
 */
export class PendingCalls<Reply> {
  readonly #timers: Timers;
  readonly #traffic: () => Traffic;
  readonly #onGivenUp: (id: number) => void;
  readonly #calls = new Map<number, Call<Reply>>();
  /** Calls that have had a check. The others need no notice of progress. */
  readonly #slow = new Map<number, Call<Reply>>();
  /** Bytes received when the last message was complete. */
  #messageEndBytes = 0;

  /** `onGivenUp` is called when a call has ended with `deadline` or `cancelled`. */
  constructor(timers: Timers, traffic: () => Traffic, onGivenUp: (id: number) => void = () => undefined) {
    this.#onGivenUp = onGivenUp;
    this.#timers = timers;
    this.#traffic = traffic;
  }

  get size(): number {
    return this.#calls.size;
  }

  /** Rejects with RpcError `deadline`, `cancelled`, or the reason given to `fail` or `failAll`. */
  add(id: number, options: RpcCallOptions): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const seen = this.#traffic();
      const call: Call<Reply> = {
        id,
        options,
        resolve,
        reject,
        onAbort: () => this.#giveUp(id, new RpcError('cancelled', 'aborted')),
        receivedBytesMax: seen.receivedBytes + RECEIVED_BYTES_MAX,
        timer: undefined,
        seen,
        quiet: 0,
        sent: false,
        moved: false,
      };
      this.#calls.set(id, call);
      this.#checkLater(call);
      if (options.signal?.aborted) call.onAbort();
      else onAbort(options.signal, call.onAbort);
    });
  }

  /** The transport has taken the last byte of this request. */
  sent(id: number): void {
    const call = this.#calls.get(id);
    if (call !== undefined) call.sent = true;
  }

  /** The server reports progress of this request. */
  progress(id: number): void {
    const call = this.#calls.get(id);
    if (call !== undefined) call.moved = true;
    call?.options.onReport?.();
  }

  answer(id: number, reply: Reply): void {
    this.messageEnds();
    const answered = this.#take(id);
    answered?.options.onReply?.();
    answered?.resolve(reply);
    for (const [later, call] of this.#slow) if (later > id) call.moved = true;
  }

  /** Call when a message that is no reply has arrived. */
  messageEnds(): void {
    if (this.#slow.size > 0) this.#messageEndBytes = this.#traffic().receivedBytes;
  }

  fail(id: number, error: RpcError): void {
    this.#take(id)?.reject(error);
  }

  failAll(error: RpcError): void {
    for (const id of this.#calls.keys()) this.fail(id, error);
  }

  #giveUp(id: number, error: RpcError): void {
    this.fail(id, error);
    this.#onGivenUp(id);
  }

  #take(id: number): Call<Reply> | undefined {
    const call = this.#calls.get(id);
    if (call === undefined) return undefined;
    this.#calls.delete(id);
    this.#slow.delete(id);
    call.timer?.cancel();
    offAbort(call.options.signal, call.onAbort);
    return call;
  }

  #checkLater(call: Call<Reply>): void {
    const silenceMs = silenceOf(call.options);
    call.timer = this.#timers.after(silenceMs / ticksOf(silenceMs), () => this.#check(call));
  }

  #check(call: Call<Reply>): void {
    const silenceMs = silenceOf(call.options);
    this.#slow.set(call.id, call);
    this.#checkLater(call);
    if (this.#hasMoved(call)) {
      call.quiet = 0;
      call.options.onProgress?.();
    } else if (++call.quiet === ticksOf(silenceMs)) {
      this.#giveUp(call.id, new RpcError('deadline', `no progress for ${silenceMs} ms`));
    }
  }

  /** Whether the call has made progress since this method last returned true. */
  #hasMoved(call: Call<Reply>): boolean {
    const now = this.#traffic();
    const sends = !call.sent && now.sentBytes - call.seen.sentBytes >= PROGRESS_BYTES_MIN;
    const replyFrom = Math.max(call.seen.receivedBytes, this.#messageEndBytes);
    const receives =
      now.receivedBytes - replyFrom >= PROGRESS_BYTES_MIN && now.receivedBytes <= call.receivedBytesMax;
    if (!sends && !receives && !call.moved) return false;
    call.seen = now;
    call.moved = false;
    return true;
  }
}
