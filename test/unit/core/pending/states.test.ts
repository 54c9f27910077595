import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { IGNORED, step } from '../../../../src/core/coherence/table.ts';
import {
  isStranded,
  isUnanswered,
  PENDING,
  type PendingEffect,
  type PendingEvent,
  type PendingState,
  reachOf,
} from '../../../../src/core/pending/states.ts';

const STATES = Object.keys(PENDING) as PendingState[];
const ENDS: readonly PendingState[] = ['Done', 'Saved'];

interface Path {
  readonly states: readonly PendingState[];
  readonly effects: readonly PendingEffect[];
}

/** All ways from a state to an end, without the events that leave the state as it is. */
function pathsFrom(state: PendingState): Path[] {
  if (ENDS.includes(state)) return [{ states: [state], effects: [] }];
  return Object.values(PENDING[state]).flatMap((rule) => {
    if (rule === IGNORED || rule[0] === state) return [];
    const [next, ...effects] = rule;
    return pathsFrom(next).map((rest) => ({
      states: [state, ...rest.states],
      effects: [...effects, ...rest.effects],
    }));
  });
}

describe('the table of a pending change', () => {
  const paths = [...pathsFrom('Open'), ...pathsFrom('Interrupted')];

  it('has a way from a start through each state to an end', () => {
    assert.deepEqual(new Set(paths.flatMap(({ states }) => states)), new Set(STATES));
  });

  it('releases each batch once, last, and after its records', () => {
    for (const { states, effects } of paths) {
      assert.equal(effects.indexOf('release'), effects.length - 1, states.join());
      assert.ok(effects.includes('free'), states.join());
    }
  });

  it('ends a batch only when it is applied, reintegrated, saved or reported as lost', () => {
    for (const { states, effects } of paths) {
      const isReported = effects.includes('reportLosses');
      assert.ok(isReported || states.includes('Reintegrated') || states.includes('Saved'), states.join());
      assert.ok(!isReported || effects.indexOf('reportLosses') < effects.indexOf('free'), states.join());
    }
  });

  it('records the number and each outcome, and lets a successor go on from there', () => {
    for (const state of STATES.filter(isUnanswered)) {
      for (const event of Object.keys(PENDING[state]) as PendingEvent[]) {
        if (['save', 'store', 'miss', 'resume'].includes(event)) continue;
        const [next, first] = step(PENDING, state, event);
        assert.equal(first, 'record', `${event} in ${state}`);
        assert.equal(step(PENDING, next, 'resume')[0], next);
      }
    }
  });

  it('gives the cluster nothing of a batch without a number, and never sends a stranded one', () => {
    for (const { states } of pathsFrom('Open')) {
      const unsent = states.includes('Numbered') ? [] : states.filter(isUnanswered);
      for (const state of unsent) assert.equal(reachOf(state), 'none');
    }
    for (const state of STATES.filter(isStranded)) {
      assert.ok(!pathsFrom(state).some(({ states }) => states.some(isUnanswered)), state);
    }
  });
});
