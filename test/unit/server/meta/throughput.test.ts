import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ThrashingGuard } from '../../../../src/server/meta/leader/coherence/policy/thrashing.ts';
import { COMMITS_KNOWN_MS } from '../../../../src/server/meta/leader/coherence/policy/throughput.ts';
import { BUSY_MS } from '../../../../src/server/meta/leader/coherence/policy/units.ts';

const WRITERS = 4;
const STALL_MS = 4;

/** Stalls have paused the slices. Each of the functions stops when the mode changes. */
function paused() {
  let nowMs = 0;
  const guard = new ThrashingGuard({ nowMs: () => nowMs });
  const stalls = (count: number, eachMs: number) => {
    for (let i = 0; i < count && !guard.isPaused; i++) {
      nowMs += eachMs;
      guard.measure(1, eachMs);
      guard.addStall(WRITERS, 1);
    }
  };
  const commits = (count: number, eachMs: number) => {
    for (let i = 0; i < count && guard.isPaused; i++) {
      nowMs += eachMs;
      guard.measure(1, undefined);
    }
  };
  guard.sliceBegan();
  stalls(3, STALL_MS);
  assert.ok(guard.isPausedByStalls);
  return { guard, stalls, commits };
}

it('slices stay paused if commits are about as fast', () => {
  const { guard, commits } = paused();
  commits(500, 1.3 * STALL_MS);
  assert.ok(guard.isPaused);
});

it('a short slowdown of the commits resumes no slices, and a lasting one does', () => {
  const short = paused();
  short.commits(60, 1.6 * STALL_MS);
  short.commits(500, STALL_MS);
  assert.ok(short.guard.isPaused);
  const lasting = paused();
  lasting.commits(300, 1.6 * STALL_MS);
  assert.ok(lasting.guard.hasResumed);
});

it('resumed slices that are only as fast as the commits pause again', () => {
  const { guard, commits, stalls } = paused();
  commits(50, 2 * STALL_MS);
  stalls(50, 1.95 * STALL_MS);
  assert.ok(guard.isPausedByStalls);
});

it('an idle time does not count as slow commits', () => {
  const { guard, commits } = paused();
  for (let burst = 0; burst < 8; burst++) {
    commits(60, STALL_MS / 2);
    commits(1, BUSY_MS + 1);
  }
  assert.ok(guard.isPaused);
});

it('slices resume if commits are slower, and pause for each new measurement', () => {
  const { guard, commits, stalls } = paused();
  for (let round = 0; round < 3; round++) {
    commits(50, 2 * STALL_MS);
    stalls(COMMITS_KNOWN_MS / STALL_MS, STALL_MS);
    assert.ok(guard.hasResumed && !guard.isPaused);
    stalls(1, STALL_MS);
    assert.ok(guard.isPausedByStalls);
  }
});

it('slices that were slower than predicted get no second trial in their pause', () => {
  const { guard, commits, stalls } = paused();
  commits(50, 2 * STALL_MS);
  stalls(1, STALL_MS);
  assert.ok(guard.hasResumed);
  stalls(50, 3 * STALL_MS);
  commits(500, 2 * STALL_MS);
  assert.ok(guard.isPausedByStalls);
});
