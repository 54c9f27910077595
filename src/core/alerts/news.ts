/**
 * Decides when a message is due. One event often causes several problems, and they end one by one.
 * So each message has all present problems, and a problem is announced only once.
 */

import type { ToldProblem } from '../../gen/ringfs/v1/alerts.ts';

/** `topic` stays the same while the figures in `what` change. */
export interface Problem extends ToldProblem {
  readonly advice: string;
}

export interface News {
  readonly begun: readonly Problem[];
  /** Problems that an earlier message has named. */
  readonly lasting: readonly Problem[];
  readonly ended: readonly ToldProblem[];
}

/** While problems are left, the end of others waits this many delays for the rest to end too. */
const PARTIAL_END_DELAYS = 10;
/** The row of the alerts has the told problems, and a longer message helps no reader. */
export const PROBLEMS_MAX = 100;

/** What a recipient knows after this message. */
export const toldAfter = ({ begun, lasting }: News): ToldProblem[] =>
  [...lasting, ...begun].map(({ topic, what }) => ({ topic, what }));

/** The problems of a cluster over time, as one server has seen them. */
export class ProblemWatch {
  #present: readonly Problem[] = [];
  /** For a present problem, the first look of its unbroken run. */
  #sinceMs = new Map<string, number>();
  /** For an ended problem, the first look without it. Entries expire. */
  readonly #endedMs = new Map<string, number>();
  #firstMs: number | undefined;
  #nowMs = 0;

  look(problems: readonly Problem[], nowMs: number, delayMs: number): void {
    const unique = [...new Map(problems.map((each) => [each.topic, each])).values()];
    const sinceMs = new Map(unique.map(({ topic }) => [topic, this.#sinceMs.get(topic) ?? nowMs]));
    for (const topic of this.#sinceMs.keys()) if (!sinceMs.has(topic)) this.#endedMs.set(topic, nowMs);
    for (const [topic, ms] of this.#endedMs) {
      if (sinceMs.has(topic) || nowMs - ms > PARTIAL_END_DELAYS * delayMs) this.#endedMs.delete(topic);
    }
    [this.#present, this.#sinceMs, this.#nowMs] = [unique.slice(0, PROBLEMS_MAX), sinceMs, nowMs];
    this.#firstMs ??= nowMs;
  }

  /** The message that is due for a recipient who knows `told`. It leaves out the topic `except`. */
  news(told: readonly ToldProblem[], delayMs: number, except?: string): News | undefined {
    const known = new Set(told.map(({ topic }) => topic));
    const present = this.#present.filter(({ topic }) => topic !== except);
    const begun = present.filter(({ topic }) => !known.has(topic));
    const lasting = present.filter(({ topic }) => known.has(topic));
    const gone = told.filter(({ topic }) => !this.#sinceMs.has(topic));
    const hasEnded = ({ topic }: ToldProblem, delays: number): boolean =>
      this.#nowMs - (this.#endedMs.get(topic) ?? this.#firstMs ?? this.#nowMs) >= delays * delayMs;
    if (begun.some(({ topic }) => this.#nowMs - this.#sinceMs.get(topic)! >= delayMs)) {
      // A problem that has only just gone may come back, and must then be no news.
      const doubtful = gone.filter((each) => !hasEnded(each, 1)).map((each) => ({ ...each, advice: '' }));
      return { begun, lasting: [...lasting, ...doubtful], ended: gone.filter((each) => hasEnded(each, 1)) };
    }
    const delays = present.length === 0 ? 1 : PARTIAL_END_DELAYS;
    const isOver = gone.length > 0 && begun.length === 0 && gone.every((each) => hasEnded(each, delays));
    return isOver ? { begun, lasting, ended: gone } : undefined;
  }
}
