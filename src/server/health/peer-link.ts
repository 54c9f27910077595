import { backoffMs } from '../../base/backoff.ts';
import { CHECK_PADDING_BYTES_MAX } from '../../core/rules/health.ts';
import {
  type HealthCheck,
  type HealthCheckReply,
  HealthDetail,
  type HealthTarget,
  type PeerHealth,
} from '../../gen/ringfs/v1/health.ts';
import { type Answer, CheckLane, type LaneComponents } from './check-lane.ts';
import { paddingOf } from './check-service.ts';
import { FULL_FRAME_BYTES, HEALTH_INTERVAL_MS, HEALTH_TICK_MS } from './limits.ts';

/** A padded check is lost after this time, if that many small ones were answered meanwhile. */
const FRAME_LOST_MS = 1_750;
const SMALL_ANSWERS_MIN = 4;
/** If a small check takes this long, the link or the peer was out for all sizes. */
const SMALL_LATE_MS = 1_000;
/** A server that is down, or of a release without checks, is tried this often. */
const RECONNECT_PAUSE = { minMs: HEALTH_TICK_MS, maxMs: 4_000 };
const BULK_INTERVAL_MS = 2_000;
/** Until there are enough samples. */
const FIRST_BULK_INTERVAL_MS = 250;
/** The best of these counts. Load delays some transfers, and a slow link all of them. */
const BULK_SAMPLES = 3;
/** On a full link, each transfer takes seconds. Two are enough if each has taken this long. */
const BULK_LONG_MS = 750;

const checkOf = (bytes: number, detail: HealthDetail): HealthCheck => ({
  padding: paddingOf(bytes),
  replyPaddingBytes: bytes,
  detail,
});

export interface LinkNeeds {
  /** A decision may be near, so the peer's report is fetched with each tick. */
  readonly hurries: boolean;
  readonly measures: boolean;
}

/**
 * Checks one other server. Padded checks fetch its report, and show that full frames pass in both
 * directions. Small checks follow only while a padded one is late. Bulk checks measure the
 * bandwidth.
 */
export class PeerLink {
  readonly target: HealthTarget;
  readonly #c: LaneComponents;
  readonly #onReply: (reply: HealthCheckReply, detail: HealthDetail) => void;
  readonly #padded: CheckLane;
  readonly #small: CheckLane;
  readonly #bulk: CheckLane;
  #paddedDueMs = 0;
  #bulkDueMs = 0;
  /** Padded checks in a row that had no answer. */
  #failures = 0;
  #wasAnswered = false;
  #isUnreachable = false;
  /** Small checks that were answered while the present padded one was not. */
  #smallAnswers = 0;
  #losesFullFrames = false;
  #bulkMs: number[] = [];

  constructor(
    components: LaneComponents,
    target: HealthTarget,
    onReply: (reply: HealthCheckReply, detail: HealthDetail) => void,
  ) {
    this.target = target;
    this.#c = components;
    this.#onReply = onReply;
    this.#padded = new CheckLane(components, target);
    this.#small = new CheckLane(components, target);
    this.#bulk = new CheckLane(components, target);
  }

  /** Whether a padded check is overdue at a peer that may be alive. */
  get isLate(): boolean {
    return this.#losesFullFrames || this.#paddedAgeMs() >= HEALTH_TICK_MS * 0.9;
  }

  tick({ hurries, measures }: LinkNeeds): void {
    const nowMs = this.#c.timers.nowMs();
    const { isLate } = this;
    // The small lane connects early, because a handshake has full frames too.
    if (isLate || (this.#padded.isOpen && !this.#small.isOpen)) {
      this.#small.ask(checkOf(0, HealthDetail.BRIEF), (answer) => this.#onSmall(answer));
    }
    if (nowMs >= this.#paddedDueMs || (hurries && this.#failures === 0)) {
      this.#padded.ask(checkOf(FULL_FRAME_BYTES, HealthDetail.FULL), (answer) => this.#onPadded(answer));
    }
    if (!measures || this.#failures > 0) {
      this.#bulkMs = [];
      this.#bulk.reset();
    } else if (nowMs >= this.#bulkDueMs) {
      const check = checkOf(CHECK_PADDING_BYTES_MAX, HealthDetail.UNSPECIFIED);
      this.#bulk.ask(check, (answer) => this.#onBulk(answer));
    }
  }

  health(): PeerHealth {
    return {
      id: this.target.id,
      delayMs: this.#delayMs(),
      samples: this.#bulkMs.length,
      failures: this.#failures + Number(this.isLate || !this.#wasAnswered),
      unreachable: this.#isUnreachable && !this.#losesFullFrames,
      losesFullFrames: this.#losesFullFrames,
    };
  }

  close(): void {
    for (const lane of [this.#padded, this.#small, this.#bulk]) lane.close();
  }

  /** The second of two long transfers counts before its end, by the time that it has taken. */
  #delayMs(): number | undefined {
    const nowMs = this.#c.timers.nowMs();
    const times = [...this.#bulkMs];
    if (times.length === 1) times.push(nowMs - (this.#bulk.sentMs ?? nowMs));
    const bestMs = Math.min(...times);
    const isSure = times.length >= BULK_SAMPLES || (times.length > 0 && bestMs >= BULK_LONG_MS);
    return isSure ? Math.round(bestMs) : undefined;
  }

  #paddedAgeMs(): number {
    const nowMs = this.#c.timers.nowMs();
    return nowMs - (this.#padded.sentMs ?? nowMs);
  }

  #onPadded(answer: Answer | undefined): void {
    const nowMs = this.#c.timers.nowMs();
    this.#smallAnswers = 0;
    this.#isUnreachable = answer === undefined;
    if (answer?.reply === undefined) {
      this.#paddedDueMs = nowMs + backoffMs(RECONNECT_PAUSE, this.#failures++);
      return;
    }
    this.#paddedDueMs = nowMs - answer.tookMs + HEALTH_INTERVAL_MS - HEALTH_TICK_MS / 2;
    this.#failures = 0;
    this.#wasAnswered = true;
    this.#losesFullFrames = false;
    this.#onReply(answer.reply, HealthDetail.FULL);
  }

  #onSmall(answer: Answer | undefined): void {
    if (answer?.reply !== undefined) this.#onReply(answer.reply, HealthDetail.BRIEF);
    if (answer?.reply === undefined || answer.tookMs >= SMALL_LATE_MS) {
      this.#smallAnswers = 0;
      this.#losesFullFrames = false;
      // After an outage, TCP may wait for seconds before it sends the padded check again.
      if (answer?.reply !== undefined && this.isLate) this.#padded.reset();
      return;
    }
    if (this.#paddedAgeMs() < answer.tookMs) return;
    if (++this.#smallAnswers >= SMALL_ANSWERS_MIN && this.#paddedAgeMs() >= FRAME_LOST_MS) {
      this.#losesFullFrames = true;
    }
  }

  /** A check without an answer counts with the time that it has waited. */
  #onBulk(answer: Answer | undefined): void {
    if (answer !== undefined) this.#bulkMs = [...this.#bulkMs, answer.tookMs].slice(-BULK_SAMPLES);
    const lacksSamples = answer !== undefined && this.#bulkMs.length < BULK_SAMPLES;
    this.#bulkDueMs = this.#c.timers.nowMs() + (lacksSamples ? FIRST_BULK_INTERVAL_MS : BULK_INTERVAL_MS);
  }
}
