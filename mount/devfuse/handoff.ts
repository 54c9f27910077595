import { KIB } from '../../src/base/limits.ts';
import type { Clock } from '../../src/ports/clock.ts';
import type { CpuSharing } from '../../src/ports/cpu-sharing.ts';
import type { Logger } from '../../src/ports/logger.ts';
import { OPCODE } from './protocol/constants.ts';
import type { RequestHeader } from './protocol/header.ts';

/** Handoffs begin after so many replies in a row to one thread. */
const RUN_REPLIES_MIN = 8;
/** A longer time between two replies ends a run. */
const RUN_GAP_MS_MAX = 10;
/** Of a request with its reply. Larger ones leave both sides work that they can do in parallel. */
const BYTES_MAX = 64 * KIB;
/** The mount looks for the CPU of the thread once in so many replies. That costs a few of them. */
const JOIN_REPLIES = 48;

/** A handoff that takes longer has kept the mount from its work. Its time is a debt. */
const HANDOFF_MS_MAX = 0.5;
/** What a quicker one pays back: about the cost of waking another CPU. */
const SAVED_MS = 0.02;
/** This share of all time pays back too. So it bounds the loss on a busy machine. */
const FORGIVEN_SHARE = 0.05;
/** Handoffs pause while the debt is higher. */
const DEBT_MS_PAUSE = 10;
/** Bounds the pause to 10 s. The process may have been stopped during a handoff. */
const DEBT_MS_MAX = 500;

export interface HandoffComponents {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly cpu: Pick<CpuSharing, 'start' | 'join' | 'yieldTo'>;
  readonly logger: Logger;
}

/**
 * Keeps the mount on one CPU with a thread that makes one small call after the other. The two never
 * run at the same time, and waking an idle CPU costs more than most answers. A wrong guess costs
 * only time. See docs/internals/handoff.md.
 */
export class Handoff {
  readonly #c: HandoffComponents;
  #isStarted = false;
  #isAvailable = false;
  #thread = 0;
  /** Replies of the present run. */
  #replies = 0;
  #lastReplyMs = 0;
  #isJoining = false;
  /** The last try to reach the CPU of a thread succeeded. */
  #hasJoined = false;
  #debtMs = 0;

  constructor(components: HandoffComponents) {
    this.#c = components;
  }

  /** Calls `write` once, before it returns. */
  reply<T>(request: Pick<RequestHeader, 'opcode' | 'pid' | 'bytes'>, replyBytes: number, write: () => T): T {
    if (this.#isStarted && !this.#isAvailable) return write();
    const { opcode, pid, bytes } = request;
    // A thread of another PID namespace has the number 0. No thread waits for a release.
    if (pid === 0 || opcode === OPCODE.RELEASE || opcode === OPCODE.RELEASEDIR) return write();
    const { clock, cpu } = this.#c;
    const startMs = clock.nowMs();
    this.#count(pid, startMs);
    if (bytes + replyBytes > BYTES_MAX || ++this.#replies < RUN_REPLIES_MIN) return write();
    if (!this.#isStarted) void this.#start();
    if (!this.#isAvailable || this.#debtMs > DEBT_MS_PAUSE) return write();
    if (this.#replies % JOIN_REPLIES === RUN_REPLIES_MIN && !this.#isJoining) void this.#join(pid);
    if (!this.#hasJoined) return write();
    const outcome = cpu.yieldTo(write);
    const tookMs = clock.nowMs() - startMs;
    this.#debtMs = Math.min(this.#debtMs + (tookMs > HANDOFF_MS_MAX ? tookMs : -SAVED_MS), DEBT_MS_MAX);
    return outcome;
  }

  #count(thread: number, nowMs: number): void {
    const gapMs = nowMs - this.#lastReplyMs;
    if (thread !== this.#thread || gapMs > RUN_GAP_MS_MAX) this.#replies = 0;
    this.#thread = thread;
    this.#lastReplyMs = nowMs;
    this.#debtMs = Math.max(this.#debtMs - gapMs * FORGIVEN_SHARE, 0);
  }

  async #start(): Promise<void> {
    const { cpu, logger } = this.#c;
    this.#isStarted = true;
    try {
      this.#isAvailable = await cpu.start();
      logger.info(
        {},
        this.#isAvailable ? 'handoff is on' : 'handoff is off: it needs CAP_SYS_NICE, two CPUs and koffi',
      );
    } catch (error) {
      logger.warn({ err: error }, 'handoff is off: its watchdog did not start');
    }
  }

  async #join(thread: number): Promise<void> {
    this.#isJoining = true;
    this.#hasJoined = await this.#c.cpu.join(thread);
    this.#isJoining = false;
  }
}
