/**
 * Coherence policies that are drawn from the seed of a run. Most of them are foolish. The protocol
 * must keep all its promises under each of them.
 */
import type { Random } from '../../../src/base/random.ts';
import { entriesNamedBy } from '../../../src/core/namespace/operations.ts';
import { defaultPolicy } from '../../../src/server/meta/leader/coherence/policy/default-policy.ts';
import type {
  CoherencePolicy,
  GrantOccasion,
  LeaderView,
  PolicyEvent,
  PolicyFactory,
} from '../../../src/server/meta/leader/coherence/policy/policy.ts';
import { pick } from './pick.ts';
import type { World } from './world.ts';

const KNOWN_INODES_MAX = 48;

/** The sessions and inodes that one leader has seen, and random choices among them. */
class Dice {
  readonly random: Random;
  readonly sessions = new Set<number>();
  /** 0 is no inode, and 1 is the root directory. */
  readonly inos = new Set([0, 1]);

  constructor(random: Random) {
    this.random = random;
  }

  observe(event: PolicyEvent): void {
    if (event.kind !== 'applied') return;
    this.sessions.add(event.session);
    // The next number may belong to an inode that only its mount knows so far.
    for (const { attr } of event.changes.inodes) {
      this.inos
        .add(attr.parent)
        .add(attr.ino)
        .add(attr.ino + 1);
    }
    while (this.inos.size > KNOWN_INODES_MAX) this.inos.delete(pick(this.random, [...this.inos]));
  }

  readonly coin = (): boolean => this.random.below(2) === 0;

  /** Up to four inodes, which may repeat. */
  readonly someInos = (): number[] =>
    Array.from({ length: this.random.below(5) }, () => pick(this.random, [...this.inos]));
}

type Habit = (dice: Dice, view: LeaderView) => Partial<CoherencePolicy>;

function namedBy(occasion: GrantOccasion): readonly number[] {
  if ('directories' in occasion) return occasion.directories;
  const attrs = occasion.kind === 'lock' ? [occasion.file] : occasion.changes.inodes.map(({ attr }) => attr);
  return attrs.flatMap(({ ino, parent }) => [ino, parent]);
}

const fixedPace =
  (msMax: number): Habit =>
  ({ random, coin, someInos }, { timers }) => ({
    downgradesOf: () => ({
      holdersSlice: () => (msMax === 0 ? undefined : timers.sleep(random.below(msMax))),
      readersSlice: () => (msMax === 0 ? Promise.resolve() : timers.sleep(random.below(msMax))),
      alsoUpgraded: (_named, shared) => (coin() ? someInos() : shared().filter(coin)),
      holderWaited: () => (coin() ? undefined : random.below(msMax + 1)),
      flushed: () => undefined,
      holderPaused: () => undefined,
    }),
  });

/** For each question, the habits that may replace the answer of the default policy. */
const HABITS: Readonly<Record<string, Readonly<Record<string, Habit>>>> = {
  grants: {
    nothing: () => ({ grants: () => [], delegatesNewFiles: () => false }),
    used: () => ({ grants: (_session, occasion) => namedBy(occasion), isContended: () => false }),
    everything: ({ inos }) => ({ grants: (_session, occasion) => [...namedBy(occasion), ...inos] }),
    random: ({ coin, someInos }) => ({
      grants: (_session, occasion) => [...namedBy(occasion).filter(coin), ...someInos()],
      delegatesNewFiles: coin,
      isContended: coin,
    }),
  },
  members: {
    none: () => ({ members: () => [], wantsSlice: () => false }),
    all: ({ sessions }) => ({ members: () => [...sessions], wantsSlice: () => true }),
    random: ({ sessions, coin }) => ({ members: () => [...sessions].filter(coin), wantsSlice: coin }),
  },
  groups: {
    none: () => ({ furtherUnits: () => [] }),
    everything: ({ inos }) => ({ furtherUnits: () => [...inos] }),
    random: ({ someInos }) => ({
      furtherUnits: someInos,
      unitsOf: (_session, ops) => [...ops.flatMap(entriesNamedBy).map(({ parent }) => parent), ...someInos()],
    }),
  },
  slices: {
    zero: () => ({ sliceMs: () => 0 }),
    random: ({ random }) => ({ sliceMs: () => random.below(40) }),
    long: () => ({ sliceMs: () => 1_500 }),
  },
  downgrades: { hasty: fixedPace(0), random: fixedPace(10), slow: fixedPace(300) },
  sharedFiles: {
    never: () => ({ keepsFilesShared: () => false }),
    always: () => ({ keepsFilesShared: () => true }),
    random: ({ coin }) => ({ keepsFilesShared: coin }),
  },
  hints: {
    none: () => ({ contendedMs: () => 0, lockRivalMs: () => 0 }),
    random: ({ random }) => {
      const ms = (): number => pick(random, [0, 10, 60_000]);
      return { contendedMs: ms, lockRivalMs: ms };
    },
  },
};

/** Whether this run is among the `share` of all runs that draw their policy. */
export const drawsPolicy = (world: World, share: number): boolean =>
  world.random('has policy').next() < share;

/** All leaders of a run have the same habits. `usual` answers about half of the questions. */
export function drawPolicy(world: World, share: number, usual: PolicyFactory = defaultPolicy): PolicyFactory {
  if (!drawsPolicy(world, share)) return usual;
  const random = world.random('policy');
  const habits = Object.entries(HABITS).flatMap(([question, choices]) => {
    if (random.below(5) < 2) return [];
    const [name, habit] = pick(random, Object.entries(choices));
    world.trace(`policy for ${question}: ${name}`);
    return [habit];
  });
  return (view) => {
    const [base, dice] = [usual(view), new Dice(random)];
    const observe = (event: PolicyEvent): void => {
      dice.observe(event);
      base.observe(event);
    };
    return Object.assign({ ...base, observe }, ...habits.map((habit) => habit(dice, view)));
  };
}

/**
 * After a `share` of the commits, it also delegates a changed inode or its parent. So directories
 * and their files often have different holders.
 */
export function withEagerGrants(usual: CoherencePolicy, random: Random, share: number): CoherencePolicy {
  const grants: CoherencePolicy['grants'] = (session, occasion) => {
    const named = occasion.kind === 'commit' && random.next() < share ? namedBy(occasion) : [];
    return [...usual.grants(session, occasion), ...(named.length > 0 ? [pick(random, named)] : [])];
  };
  return { ...usual, grants };
}
