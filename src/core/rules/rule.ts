import { FsError } from '../../base/errno.ts';

/**
 * Rules for the fields of messages from the network. A table has a rule for every field of a
 * generated message, so a missing rule does not compile.
 *
 * A message is checked once, when it arrives, and never when it is applied. Otherwise replicas of
 * different versions could decide differently.
 */

/** The field that breaks a rule, and how. */
export interface Fault {
  /**
   * Path from the message to the field, such as `node.virtualNodes`. Empty for the value itself.
   */
  readonly field: string;
  readonly problem: string;
}

export type Rule<T> = (value: T) => Fault | undefined;

/** One rule for each field of the message M. */
export type FieldRules<M> = { readonly [F in keyof M]-?: Rule<M[F]> };

interface Case {
  readonly $case: string;
  readonly value: unknown;
}

/** One rule for each case of the oneof B. */
export type CaseRules<B extends Case> = {
  readonly [C in B['$case']]: Rule<Extract<B, { readonly $case: C }>['value']>;
};

const fault = (problem: string): Fault => ({ field: '', problem });

function within(name: string, inner: Fault): Fault {
  const separator = inner.field === '' || inner.field.startsWith('[') ? '' : '.';
  return { field: `${name}${separator}${inner.field}`, problem: inner.problem };
}

/** Every value that the wire format can carry is valid. */
export const free: Rule<unknown> = () => undefined;

/**
 * The handler or the state machine checks the value, and refuses it with its own errno
 * (ENAMETOOLONG, EFBIG, ...).
 */
export const judgedLater: Rule<unknown> = () => undefined;

/** An integer in [min, max]. */
export function between(min: number, max: number): Rule<number> {
  return (value) =>
    Number.isInteger(value) && value >= min && value <= max
      ? undefined
      : fault(`is ${value}, not a number from ${min} to ${max}`);
}

export const upTo = (max: number): Rule<number> => between(0, max);

/** At most `max` bytes. */
export function bytesUpTo(max: number): Rule<Uint8Array> {
  return ({ length }) => (length <= max ? undefined : fault(`has ${length} bytes, more than ${max}`));
}

export function bytesOf(length: number): Rule<Uint8Array> {
  return (value) => (value.length === length ? undefined : fault(`has ${value.length} bytes, not ${length}`));
}

/** At most `max` characters. */
export function textUpTo(max: number): Rule<string> {
  return ({ length }) => (length <= max ? undefined : fault(`has ${length} characters, more than ${max}`));
}

/** `what` describes the expected form in the error. */
export function textThat(fits: (text: string) => boolean, what: string): Rule<string> {
  return (value) => (fits(value) ? undefined : fault(`is not ${what}`));
}

/** An empty text, or one that `rule` allows. */
export function emptyOr(rule: Rule<string>): Rule<string> {
  return (value) => (value === '' ? undefined : rule(value));
}

/** One of the values of the generated enum. */
export function enumOf<E extends number>(values: Readonly<Record<string, E>>): Rule<E> {
  const known = new Set<number>(Object.values(values));
  return (value) => (known.has(value) ? undefined : fault(`is ${value}, an unknown value`));
}

/** The field may be absent. If it is there, `rule` applies. */
export function optional<T>(rule: Rule<T>): Rule<T | undefined> {
  return (value) => (value === undefined ? undefined : rule(value));
}

/** The field must be there, and `rule` applies. */
export function required<T>(rule: Rule<T>): Rule<T | undefined> {
  return (value) => (value === undefined ? fault('is missing') : rule(value));
}

/** At most `max` elements. `rule` applies to each. */
export function listOf<T>(rule: Rule<T>, max: number): Rule<readonly T[]> {
  return (values) => {
    if (values.length > max) return fault(`has ${values.length} elements, more than ${max}`);
    if (rule === free || rule === judgedLater) return undefined;
    for (let i = 0; i < values.length; i++) {
      const wrong = rule(values[i] as T);
      if (wrong !== undefined) return within(`[${i}]`, wrong);
    }
    return undefined;
  };
}

/** `NoInfer` takes M from the place of use. So the table must have all fields of M. */
export function message<M extends object>(rules: FieldRules<NoInfer<M>>): Rule<M> {
  const fields = (Object.entries(rules) as [keyof M & string, Rule<unknown>][]).filter(
    ([, rule]) => rule !== free && rule !== judgedLater,
  );
  return (value) => {
    for (const [name, rule] of fields) {
      const wrong = rule(value[name]);
      if (wrong !== undefined) return within(name, wrong);
    }
    return undefined;
  };
}

/** The body of a message: one of the given cases. */
export function oneOf<B extends Case>(rules: CaseRules<B>): Rule<B> {
  return ({ $case, value }) => {
    const rule = (rules as Readonly<Record<string, Rule<unknown>>>)[$case];
    const wrong = rule === undefined ? fault('is unknown') : rule(value);
    return wrong === undefined ? undefined : within($case, wrong);
  };
}

export function textOf({ field, problem }: Fault): string {
  return field === '' ? problem : `${field} ${problem}`;
}

/** Throws FsError EINVAL with the name of the field. */
export function check<T>(rule: Rule<T>, value: T): void {
  const wrong = rule(value);
  if (wrong !== undefined) throw new FsError('EINVAL', textOf(wrong));
}
