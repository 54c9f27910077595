/** One call of a client, as the client observed it. */
export interface Operation<Input, Output> {
  readonly client: string;
  readonly input: Input;
  /**
   * Undefined: the client never learned the outcome. The operation may take effect at any time
   * after its call, or never.
   */
  readonly output: Output | undefined;
  /**
   * Times of call and return, comparable over all clients. The return time of an unknown outcome is
   * ignored.
   */
  readonly call: number;
  readonly ret: number;
  /** The likely position in the order, for example a log index. It only makes the search faster. */
  readonly hint?: number;
}

/** A sequential object. States are immutable values. */
export interface SequentialModel<State, Input, Output> {
  initial(): State;
  /**
   * The state after `input` was answered with `output`; undefined if that answer is impossible. If
   * the output is unknown: the state after the operation took effect; undefined if it has no
   * effect.
   */
  step(state: State, input: Input, output: Output | undefined): State | undefined;
  /** True if `input` with this `output` changes no state at all. */
  changesNothing(input: Input, output: Output): boolean;
  /** Equal states have equal keys. */
  key(state: State): string;
}

export interface LinearizabilityVerdict<Input, Output> {
  /** `unknown`: the search gave up after `stepsMax`. */
  readonly verdict: 'ok' | 'violation' | 'unknown';
  readonly steps: number;
  /**
   * For a violation: the longest order found, and the remaining operations, none of which can come
   * next.
   */
  readonly order: readonly Operation<Input, Output>[];
  readonly stuck: readonly Operation<Input, Output>[];
}

export const LINEARIZABILITY_STEPS_MAX = 200_000;

interface Frame<State> {
  readonly state: State;
  /** Positions in `known`; from `known.length` on, positions in `unknown`. */
  readonly candidates: readonly number[];
  next: number;
  /** The operations that led here. Backtracking undoes them. */
  readonly taken: readonly number[];
  readonly before: Frame<State> | undefined;
}

/**
 * Searches for an order of the operations that explains all answers. An operation must not come
 * before another one that returned before its call.
 *
 * The search is by Wing and Gong (1993), with Lowe's memory of visited states (2017). An operation
 * that can come next and never changes anything is taken at once: every continuation is possible
 * after it as well. The worst case is exponential, hence `stepsMax`.
 */
export function checkLinearizable<State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  stepsMax: number = LINEARIZABILITY_STEPS_MAX,
): LinearizabilityVerdict<Input, Output> {
  return new Search(model, operations, stepsMax).run();
}

class Search<State, Input, Output> {
  readonly #model: SequentialModel<State, Input, Output>;
  /** In order of call. */
  readonly #known: readonly Operation<Input, Output>[];
  readonly #unknown: readonly Operation<Input, Output>[];
  readonly #stepsMax: number;
  readonly #done: Uint8Array;
  /** The keys of the states from which no order continues, by the operations that are done. */
  readonly #deadEnds = new Map<string, Set<string>>();
  #top: Frame<State> | undefined;
  /** The first position in `known` that is not done. */
  #first = 0;
  #left: number;
  #steps = 0;
  #best: Frame<State> | undefined;
  #bestDepth = 0;

  constructor(
    model: SequentialModel<State, Input, Output>,
    operations: readonly Operation<Input, Output>[],
    stepsMax: number,
  ) {
    const byCall = [...operations].sort((a, b) => a.call - b.call);
    this.#model = model;
    this.#known = byCall.filter((op) => op.output !== undefined);
    this.#unknown = byCall.filter((op) => op.output === undefined);
    this.#stepsMax = stepsMax;
    this.#done = new Uint8Array(byCall.length);
    this.#left = this.#known.length;
  }

  run(): LinearizabilityVerdict<Input, Output> {
    this.#push(this.#model.initial(), []);
    for (let frame = this.#top; frame !== undefined; frame = this.#top) {
      if (this.#left === 0) return this.#verdict('ok');
      if (this.#steps > this.#stepsMax) return this.#verdict('unknown');
      if (frame.next >= frame.candidates.length) {
        this.#backtrack(frame);
        continue;
      }
      const at = frame.candidates[frame.next++]!;
      const state = this.#step(frame.state, at);
      if (state === undefined) continue;
      this.#take(at);
      if (this.#deadEnds.get(this.#doneKey())?.has(this.#model.key(state)) === true) this.#untake(at);
      else this.#push(state, [at]);
    }
    return this.#verdict('violation');
  }

  /** Only a state that was left can be reached again. So most states never need their key. */
  #backtrack({ state, taken, before }: Frame<State>): void {
    this.#top = before;
    if (before === undefined) return;
    for (const at of taken.slice(1)) this.#untake(at);
    const done = this.#doneKey();
    this.#deadEnds.set(done, (this.#deadEnds.get(done) ?? new Set<string>()).add(this.#model.key(state)));
    this.#untake(taken[0]!);
  }

  #verdict(verdict: 'ok' | 'violation' | 'unknown'): LinearizabilityVerdict<Input, Output> {
    if (verdict !== 'violation') return { verdict, steps: this.#steps, order: [], stuck: [] };
    const path: Frame<State>[] = [];
    for (let frame = this.#best; frame !== undefined; frame = frame.before) path.push(frame);
    const best = path.reverse().flatMap(({ taken }) => taken);
    const done = new Set(best);
    const left = this.#known.filter((_, at) => !done.has(at));
    const end = Math.min(...left.map((op) => op.ret));
    const stuck = left.filter((op) => op.call < end);
    return { verdict, steps: this.#steps, order: best.map((at) => this.#at(at)), stuck };
  }

  /** Enters `state`. Also takes every operation that is possible now and changes nothing. */
  #push(state: State, taken: readonly number[]): void {
    const all = [...taken];
    let candidates = this.#candidates();
    for (let changed = true; changed; ) {
      changed = false;
      for (const at of candidates) {
        const { input, output } = this.#at(at);
        if (output === undefined || !this.#model.changesNothing(input, output)) continue;
        // An answer that reveals an earlier unknown outcome is a step of its own.
        if (this.#step(state, at) !== state) continue;
        this.#take(at);
        all.push(at);
        changed = true;
      }
      if (changed) candidates = this.#candidates();
    }
    this.#top = { state, candidates, next: 0, taken: all, before: this.#top };
    const depth = this.#known.length - this.#left;
    if (depth <= this.#bestDepth) return;
    this.#bestDepth = depth;
    this.#best = this.#top;
  }

  /**
   * Operations that may come next: they were called before the earliest return of the remaining
   * ones. Unlikely ones are last.
   */
  #candidates(): number[] {
    let end = Number.POSITIVE_INFINITY;
    const found: number[] = [];
    for (let at = this.#first; at < this.#known.length; at++) {
      const op = this.#known[at]!;
      if (op.call >= end) break;
      if (this.#done[at] === 1) continue;
      found.push(at);
      end = Math.min(end, op.ret);
    }
    const open = found.filter((at) => this.#known[at]!.call < end);
    const rank = (at: number): number => this.#known[at]!.hint ?? Number.POSITIVE_INFINITY;
    open.sort((a, b) => {
      const [x, y] = [rank(a), rank(b)];
      return x === y ? this.#known[a]!.ret - this.#known[b]!.ret : x - y;
    });
    for (let at = 0; at < this.#unknown.length; at++) {
      const position = this.#known.length + at;
      if (this.#unknown[at]!.call >= end) break;
      if (this.#done[position] === 0) open.push(position);
    }
    return open;
  }

  #at(position: number): Operation<Input, Output> {
    return this.#known[position] ?? this.#unknown[position - this.#known.length]!;
  }

  #step(state: State, position: number): State | undefined {
    this.#steps += 1;
    const { input, output } = this.#at(position);
    return this.#model.step(state, input, output);
  }

  #take(position: number): void {
    this.#done[position] = 1;
    if (position >= this.#known.length) return;
    this.#left -= 1;
    while (this.#done[this.#first] === 1 && this.#first < this.#known.length) this.#first += 1;
  }

  #untake(position: number): void {
    this.#done[position] = 0;
    if (position >= this.#known.length) return;
    this.#left += 1;
    this.#first = Math.min(this.#first, position);
  }

  /** All positions before `first` are done, and none that was called after its return. */
  #doneKey(): string {
    const known = this.#known;
    const end = known[this.#first]?.ret ?? 0;
    let key = `${this.#first}`;
    for (let at = this.#first; at < known.length && known[at]!.call < end; at++) {
      if (this.#done[at] === 1) key += ` ${at}`;
    }
    for (let at = known.length; at < this.#done.length; at++) if (this.#done[at] === 1) key += ` ${at}`;
    return key;
  }
}

/** Splits a history into independent parts, which can be searched separately. */
export function partition<Input, Output>(
  operations: readonly Operation<Input, Output>[],
  keyOf: (input: Input) => string,
): Map<string, Operation<Input, Output>[]> {
  const parts = new Map<string, Operation<Input, Output>[]>();
  for (const op of operations) {
    const key = keyOf(op.input);
    const part = parts.get(key);
    if (part === undefined) parts.set(key, [op]);
    else part.push(op);
  }
  return parts;
}
