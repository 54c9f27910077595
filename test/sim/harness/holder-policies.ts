import type { Random } from '../../../src/base/random.ts';
import { MECHANISMS, type Mechanism } from '../../../src/client/meta/mechanisms.ts';
import type { HolderFacts, HolderPolicy } from '../../../src/client/meta/write-behind/policy/policy.ts';
import type { WriteBehindParts } from '../../../src/client/meta/write-behind/write-behind.ts';
import { pick } from './pick.ts';

/** Options of a simulator. */
export const HOLDER_DEFAULTS = {
  /** Probability that a client turns off an optional mechanism. Each mechanism is drawn alone. */
  mechanismsOff: 0.1,
  /** Share of the clients whose policy gives random advice. */
  foolishHolders: 0.3,
};

/** With these options, the leader and all clients behave as they do for users. */
export const DEFAULT_POLICIES = { foolishLeaders: 0, foolishHolders: 0, mechanismsOff: 0 };

/** Draws the policy and the mechanisms of one client. */
export function drawHolder(
  random: Random,
  { mechanismsOff, foolishHolders }: typeof HOLDER_DEFAULTS,
): { parts: WriteBehindParts; without: Mechanism[] } {
  return {
    parts: random.next() < foolishHolders ? { policy: (facts) => foolishHolder(random, facts) } : {},
    without: MECHANISMS.filter(() => random.next() < mechanismsOff),
  };
}

/** A policy that ignores the load. It draws for each question how often it answers with yes. */
function foolishHolder(random: Random, { explicit }: HolderFacts): HolderPolicy {
  const coin = (shares = [0, 0.1, 0.5, 1]): (() => boolean) => {
    const share = pick(random, shares);
    return () => random.next() < share;
  };
  const changed = new Set<number>();
  /** Includes duplicates, inodes that are no longer delegated, and an arbitrary number. */
  const inodes = (): number[] => [
    ...explicit.directories.keys(),
    ...explicit.files.keys(),
    ...changed,
    1 + random.below(100),
  ];
  const [isBusy, isSurplus] = [coin(), coin([0, 0, 0.02, 0.2, 1])];
  return {
    changed: (_changes, unit) => void changed.add(unit),
    waited: () => undefined,
    moved: () => undefined,
    writesThrough: coin(),
    busyUnits: () => inodes().filter(isBusy),
    pauseMs: () => pick(random, [-1, 0, 10, Number.POSITIVE_INFINITY]),
    requests: coin(),
    isStaging: coin(),
    surplus: () => inodes().filter(isSurplus),
  };
}
