/** Compares the objects of a dead worker with those of its successor, field by field. */
import { inspect } from 'node:util';
import { LruMap } from '../../../src/base/lru-map.ts';
import { DurableObject } from '../../../src/client/state/durable.ts';
import { fieldsOf } from '../../support/private-fields.ts';

/**
 * What a takeover means for the fields of a class. Names are separated by spaces. A field needs no
 * rule if it holds a function, a durable object, or an object of another class.
 */
export interface ClassRule {
  /** The successor has equal values. */
  readonly same?: string;
  /** The same, after this function of the object. It leaves out what may differ. */
  readonly sameAs?: Readonly<Record<string, (object: never, value: never) => unknown>>;
  /** Names, and why a successor can do without them. `a.b` is the field `b` of the data in `a`. */
  readonly volatile?: Readonly<Record<string, string>>;
  /** No values are compared while this field of the dead object is 0, and why. */
  readonly whileZero?: readonly [field: string, reason: string];
}

/** By class. A string tells why a successor needs nothing of such an object. */
export type Rules = Readonly<Record<string, ClassRule | string>>;

export const CALLS = 'It belongs to calls in progress, which a successor runs again.';
export const TASKS = 'It belongs to work in the background, which a successor begins anew.';
export const COUNTS = 'It only counts for the metrics of this worker.';
export const SPEED = 'It is a cache or a guess, and only changes the speed.';
export const PORT = 'It is outside of the worker.';

/** For `sameAs`: the entries of a map that pass a test. */
export const only =
  <V>(passes: (value: V) => boolean) =>
  (_: unknown, map: ReadonlyMap<unknown, V>): unknown =>
    new Map([...map].filter(([, value]) => passes(value)));

/** These hold the collaborators and settings of an object. */
const WIRING = [
  '#c',
  "#c'",
  '#parts',
  '#hooks',
  '#options',
  'options',
  '#timers',
  '#clock',
  '#random',
  'timers',
];
const DATA: readonly unknown[] = [Object, Array, Map, Set, WeakMap, WeakSet, LruMap, Promise, undefined];

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const isInstance = (value: unknown): value is object =>
  isObject(value) &&
  !DATA.includes(value.constructor) &&
  !(value instanceof Uint8Array || value instanceof Error);
const words = (names = ''): string[] => names.split(/\s+/).filter((name) => name !== '');
const show = (value: unknown): string =>
  inspect(value, { depth: 2, compact: true, breakLength: Infinity }).slice(0, 300);

/** Where a value lies: below the field `path` of an object of the class `owner`. */
interface Place {
  readonly owner: string;
  readonly path: string;
  readonly volatile: ReadonlySet<string>;
}

export class Survival {
  /** The first finding for each field. */
  readonly findings = new Map<string, string>();
  /** The classes that the comparisons have met. */
  readonly classes = new Set<string>();
  comparisons = 0;
  readonly #rules: Rules;
  readonly #visited = new Map<object, Set<object>>();

  constructor(rules: Rules) {
    this.#rules = rules;
  }

  get report(): string {
    const lines = [...this.findings].map(([field, finding]) => `${field} ${finding}`);
    return [...lines, 'See "State that survives a takeover" in CONTRIBUTING.md.'].join('\n');
  }

  compare(dead: object, successor: object): void {
    this.comparisons++;
    this.#instances(dead, successor);
    this.#visited.clear();
  }

  #find({ owner, path }: Place, finding: string): void {
    if (!this.findings.has(`${owner}.${path}`)) this.findings.set(`${owner}.${path}`, finding);
  }

  #instances(dead: object, successor: object): void {
    const owner = dead.constructor.name;
    const rule = this.#rules[owner] ?? {};
    const partners = this.#visited.get(dead) ?? new Set();
    this.classes.add(owner);
    if (typeof rule === 'string' || partners.has(successor)) return;
    this.#visited.set(dead, partners.add(successor));
    const [before, after] = [fieldsOf(dead), fieldsOf(successor)];
    const volatile = new Set(Object.keys(rule.volatile ?? {}).flatMap(words));
    const same = [...words(rule.same), ...Object.keys(rule.sameAs ?? {})];
    for (const path of [...same, ...volatile]) {
      if (!(path.split('.')[0]! in before)) {
        this.#find({ owner, path, volatile }, 'has a rule, and does not exist');
      }
    }
    if (rule.whileZero !== undefined && before[rule.whileZero[0]] === 0) return;
    for (const [path, value] of Object.entries(before)) {
      const place = { owner, path, volatile };
      const view = rule.sameAs?.[path] as ((object: object, value: unknown) => unknown) | undefined;
      const isKnown =
        same.includes(path) || WIRING.includes(path) || isInstance(value) || typeof value === 'function';
      if (view !== undefined) this.#values(view(dead, value), view(successor, after[path]), place);
      else if (isKnown || volatile.has(path)) this.#values(value, after[path], place);
      else if (!isObject(value) || value !== after[path]) this.#find(place, 'is neither durable nor listed');
    }
  }

  #values(dead: unknown, successor: unknown, place: Place): void {
    if (Object.is(dead, successor) || typeof dead === 'function' || place.volatile.has(place.path)) return;
    if (dead instanceof DurableObject && successor instanceof DurableObject) {
      this.#values(dead.recorded, successor.recorded, place);
    } else if (!isAlike(dead, successor)) {
      this.#find(place, `was ${show(dead)}, and is ${show(successor)} in the successor`);
    } else if (isInstance(dead)) {
      this.#instances(dead, successor as object);
    } else {
      for (const [step, before, after] of partsOf(dead as object, successor as object)) {
        this.#values(before, after, step === undefined ? place : { ...place, path: `${place.path}.${step}` });
      }
    }
  }
}

/** Whether two values are equal, apart from the values that they hold. */
function isAlike(a: unknown, b: unknown): boolean {
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (!isObject(a) || !isObject(b) || a.constructor !== b.constructor) return false;
  if (a instanceof Map && b instanceof Map) {
    return a.size === b.size && [...a.keys()].every((key) => b.has(key));
  }
  if (a instanceof Set || Array.isArray(a)) return [...a].length === [...(b as unknown[])].length;
  return a.constructor === Object || isInstance(a);
}

function partsOf(a: object, b: object): [step: string | undefined, unknown, unknown][] {
  if (a instanceof Uint8Array) return [];
  if (a instanceof Map) return [...a].map(([key, value]) => [undefined, value, (b as typeof a).get(key)]);
  if (a instanceof Set || Array.isArray(a)) {
    const others = [...(b as unknown[])];
    return [...a].map((value, at) => [undefined, value, others[at]]);
  }
  return Object.keys({ ...a, ...b }).map((key) => [key, Reflect.get(a, key), Reflect.get(b, key)]);
}
