import { AssertionError } from '../../base/assert.ts';

/** The next state, and the effects that the caller must carry out, in this order. */
export type Rule<State, Effect> = readonly [next: State, ...effects: Effect[]];

/** The event is possible in this state, and changes nothing. Most such events come late. */
export const IGNORED = 'ignored';

/** A state machine as data. An event that a state does not list is impossible in that state. */
export type Table<State extends string, Event extends string, Effect extends string> = Readonly<
  Record<State, Readonly<Partial<Record<Event, Rule<State, Effect> | typeof IGNORED>>>>
>;

/** The rule for an event. Throws AssertionError if the event is impossible in `state`. */
export function step<State extends string, Event extends string, Effect extends string>(
  table: Table<State, Event, Effect>,
  state: State,
  event: Event,
): Rule<State, Effect> {
  const rule: Rule<State, Effect> | typeof IGNORED | undefined = table[state][event];
  if (rule === undefined) throw new AssertionError(`event ${event} is impossible in state ${state}`);
  return rule === IGNORED ? [state] : rule;
}
