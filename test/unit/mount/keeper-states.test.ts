import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  isOver,
  isServing,
  KEEPER,
  type KeeperEffect,
  type KeeperEvent,
  type KeeperState,
} from '../../../mount/keeper/states.ts';
import { IGNORED, step } from '../../../src/core/coherence/table.ts';

/** A keeper with all that can still send it an event. */
interface World {
  state: KeeperState;
  worker: 'none' | 'starting' | 'serving';
  isSignalled: boolean;
  /** The worker is a candidate, and its command waits. */
  isOnTrial: boolean;
  hasTimer: boolean;
  isRetiring: boolean;
  isAbandoning: boolean;
  hasAdopter: boolean;
  hasFinished: boolean;
}

const START: World = {
  state: 'Starting',
  worker: 'starting',
  isSignalled: false,
  isOnTrial: false,
  hasTimer: false,
  isRetiring: false,
  isAbandoning: false,
  hasAdopter: false,
  hasFinished: false,
};
const DEATH = { worker: 'none', isSignalled: false, isOnTrial: false } as const;

/** What each event changes outside of the keeper. False if it cannot happen now. */
const EVENTS: Record<KeeperEvent, (world: World) => Partial<World> | false> = {
  serves: ({ worker }) => worker === 'starting' && { worker: 'serving' },
  died: ({ worker }) => worker !== 'none' && DEATH,
  unmounted: ({ worker }) => worker !== 'none' && DEATH,
  stop: ({ state }) => isServing(state) && { isSignalled: true },
  released: ({ isSignalled }) => isSignalled && {},
  retry: ({ hasTimer }) => hasTimer && { hasTimer: false },
  giveUp: ({ state }) => !isServing(state) && !isOver(state) && {},
  replace: () => ({}),
  proven: ({ isOnTrial, worker }) => isOnTrial && worker === 'serving' && { isOnTrial: false },
  pause: () => ({}),
  dismiss: ({ hasAdopter }) => hasAdopter && { hasAdopter: false },
  resume: ({ hasAdopter }) => hasAdopter && { hasAdopter: false },
  retired: ({ isRetiring, worker }) => isRetiring && worker === 'none' && { isRetiring: false },
  left: ({ isAbandoning }) => isAbandoning && { isAbandoning: false },
};

function carryOut(world: World, effect: KeeperEffect): void {
  assert.ok(!world.hasFinished, 'a keeper that has ended does nothing');
  assert.ok(
    !world.hasAdopter || effect === 'removeFolder' || effect === 'finish',
    'an adopter is left alone',
  );
  if (effect === 'start' || effect === 'promote' || effect === 'abandon') {
    assert.ok(world.worker === 'none' && !world.isRetiring && !world.isAbandoning, 'one worker at a time');
    if (effect === 'abandon') world.isAbandoning = true;
    else Object.assign(world, { worker: 'starting', isOnTrial: effect === 'promote' });
  }
  if (effect === 'removeFolder') assert.equal(world.worker, 'none', 'a worker keeps its intent log');
  if (effect === 'retire') assert.ok(!world.isRetiring, 'one retirement at a time');
  world.hasTimer ||= effect === 'judge';
  world.isRetiring ||= effect === 'retire';
  world.hasFinished ||= effect === 'finish';
}

function after(table: typeof KEEPER, before: World, event: KeeperEvent): World | undefined {
  const outside = EVENTS[event](before);
  if (outside === false) return undefined;
  const [state, ...effects] = step(table, before.state, event);
  const world = { ...before, ...outside, state };
  if (state !== before.state) world.hasTimer = false;
  if (state !== before.state && event === 'pause') world.hasAdopter = true;
  for (const effect of effects) carryOut(world, effect);
  assert.ok(!isServing(state) || world.worker === 'serving', 'commands go to a worker that serves');
  assert.equal(world.hasFinished, state === 'Ended', 'the process ends in the last state');
  assert.ok(state !== 'Stopping' || world.isSignalled, 'only a signal stops a mount');
  // Programs wait, so something must be under way.
  const { worker, hasTimer, isRetiring, isAbandoning, hasAdopter, hasFinished } = world;
  const isBusy = hasTimer || isRetiring || isAbandoning || hasAdopter || hasFinished;
  assert.ok(
    isBusy || (worker !== 'none' && (worker === 'starting' || world.isOnTrial || isServing(state))),
    'no stall',
  );
  return world;
}

/** Tries all orders of events. Returns the states that it has reached. */
function explore(table: typeof KEEPER): Set<KeeperState> {
  const worlds = new Map([[JSON.stringify(START), START]]);
  for (const world of worlds.values()) {
    for (const event of Object.keys(EVENTS) as KeeperEvent[]) {
      const next = after(table, world, event);
      if (next !== undefined) worlds.set(JSON.stringify(next), next);
    }
  }
  return new Set([...worlds.values()].map(({ state }) => state));
}

describe('the table of a keeper', () => {
  it('has a rule for each event in each order, runs one worker at a time, and never stalls', () => {
    assert.deepEqual(explore(KEEPER), new Set(Object.keys(KEEPER)));
  });

  it('takes a replacement also without a worker, but not beside another one or while the mount ends', () => {
    for (const event of ['replace', 'pause'] as const) {
      const free = (Object.keys(KEEPER) as KeeperState[]).filter((state) => KEEPER[state][event] !== IGNORED);
      assert.deepEqual(free, ['Starting', 'Serving', 'Waiting']);
    }
  });

  const mistakes: [KeeperState, Partial<(typeof KEEPER)[KeeperState]>, RegExp][] = [
    ['Serving', { replace: ['Trying', 'promote'] }, /one worker at a time/],
    ['Retiring', { died: ['Starting', 'start'] }, /one worker at a time/],
    ['Paused', { died: ['Waiting', 'judge'] }, /an adopter is left alone/],
    ['Paused', { resume: ['Serving'] }, /a worker that serves/],
    ['Starting', { giveUp: ['Leaving', 'abandon'] }, /one worker at a time/],
    ['Trying', { died: ['Waiting'] }, /no stall/],
    ['Stopping', { died: IGNORED }, /a worker that serves/],
    ['Leaving', { left: ['Ended'] }, /the process ends/],
    ['Serving', { pause: ['Waiting'] }, /impossible in state Waiting/],
  ];
  for (const [state, rules, message] of mistakes) {
    it(`would not pass with ${JSON.stringify(rules)} in ${state}`, () => {
      const table = { ...KEEPER, [state]: { ...KEEPER[state], ...rules } };
      assert.throws(() => explore(table), message);
    });
  }
});
