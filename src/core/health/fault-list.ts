import { backoffMs } from '../../base/backoff.ts';
import type { HealthFinding } from '../../gen/ringfs/v1/health.ts';
import type { HealthPolicy } from './policy.ts';
import { keyOf, type Sign, type Subject } from './types.ts';

/** A sign that pauses for longer has to last its whole time again. */
const SIGN_GAP_MS_MAX = 1_500;
/** The cluster does nothing about such a fault, so there is no decision to hold. */
const UNREACHABLE_HOLD_MS = 3_000;

export interface Fault {
  subject: Subject;
  detail: string;
  readonly sinceMs: number;
  /** The last time at which the fault had a sign, or its server could not be judged. */
  heldMs: number;
  readonly relapses: number;
  readonly actions: Set<string>;
}

export interface FaultChanges {
  readonly begun: readonly Fault[];
  readonly ended: readonly Fault[];
}

/** Turns signs, which come and go, into faults, which last. */
export class FaultList {
  readonly #policy: HealthPolicy;
  readonly #faults = new Map<string, Fault>();
  readonly #suspicions = new Map<string, { readonly sinceMs: number; lastMs: number }>();
  /** Faults that have ended lately. */
  readonly #past = new Map<string, { readonly endedMs: number; readonly relapses: number }>();

  constructor(policy: HealthPolicy) {
    this.#policy = policy;
  }

  /** Oldest first. */
  get all(): Fault[] {
    return [...this.#faults.values()];
  }

  get(subject: Subject): Fault | undefined {
    return this.#faults.size === 0 ? undefined : this.#faults.get(keyOf(subject));
  }

  /** A fault ends only while `isJudged`: silence does not show that a part works again. */
  update(signs: readonly Sign[], nowMs: number, isJudged: (subject: Subject) => boolean): FaultChanges {
    for (const [key, { lastMs }] of this.#suspicions) {
      if (nowMs - lastMs > SIGN_GAP_MS_MAX) this.#suspicions.delete(key);
    }
    const begun = signs.flatMap((sign) => this.#note(sign, nowMs) ?? []);
    for (const fault of this.#faults.values()) if (!isJudged(fault.subject)) fault.heldMs = nowMs;
    return { begun, ended: this.end((fault) => nowMs - fault.heldMs >= this.#holdMs(fault), nowMs) };
  }

  /** Takes over a fault that another leader has found. */
  adopt({ server, part, kind, disk, detail, ageMs, relapses, actions }: HealthFinding, nowMs: number): Fault {
    const subject = { server, part, kind, disk };
    const fault = this.get(subject) ?? {
      ...{ subject, detail, relapses },
      ...{ sinceMs: nowMs - ageMs, heldMs: nowMs, actions: new Set() },
    };
    for (const action of actions) fault.actions.add(action);
    this.#faults.set(keyOf(subject), fault);
    return fault;
  }

  end(hasEnded: (fault: Fault) => boolean, nowMs: number): Fault[] {
    for (const [key, { endedMs }] of this.#past) {
      if (nowMs - endedMs > this.#policy.relapseMs) this.#past.delete(key);
    }
    const ended = this.all.filter(hasEnded);
    for (const { subject, relapses } of ended) {
      this.#faults.delete(keyOf(subject));
      this.#past.set(keyOf(subject), { endedMs: nowMs, relapses });
    }
    return ended;
  }

  /** Returns the fault if it begins with this sign. */
  #note(sign: Sign, nowMs: number): Fault | undefined {
    const key = keyOf(sign);
    const known = this.#faults.get(key);
    if (known !== undefined) {
      Object.assign(known, { subject: sign, detail: sign.detail, heldMs: nowMs });
      return undefined;
    }
    const { sinceMs = nowMs } = this.#suspicions.get(key) ?? {};
    this.#suspicions.set(key, { sinceMs, lastMs: nowMs });
    if (nowMs - sinceMs < sign.confirmMs) return undefined;
    this.#suspicions.delete(key);
    const relapses = (this.#past.get(key)?.relapses ?? -1) + 1;
    const fault = { subject: sign, detail: sign.detail, sinceMs, heldMs: nowMs, relapses };
    this.#faults.set(key, { ...fault, actions: new Set() });
    return this.#faults.get(key);
  }

  #holdMs({ subject, relapses }: Fault): number {
    const { holdMs, holdMsMax } = this.#policy;
    if (subject.kind === 'unreachable') return UNREACHABLE_HOLD_MS;
    return backoffMs({ minMs: holdMs, maxMs: holdMsMax }, relapses);
  }
}

export function findingOf(
  { subject, detail, sinceMs, relapses, actions }: Fault,
  nowMs: number,
): HealthFinding {
  const { server, part, kind, disk } = subject;
  const ageMs = Math.max(0, Math.round(nowMs - sinceMs));
  return { server, part, kind, disk, detail, ageMs, relapses, actions: [...actions] };
}
