import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { DEFAULTS, type OptionName, type SimOptions } from '../cluster/options.ts';
import { profileOptions } from '../cluster/profiles.ts';
import { METADATA } from '../cluster/simulator.ts';
import { findProfile } from './profiles.ts';
import { shrink } from './shrink.ts';
import { parseSetting } from './simulator.ts';
import { TIGHT_LIMITS, tighten } from './tight-limits.ts';
import { afterSecondsAwake } from './worker-pool.ts';
import { SimProcess, World } from './world.ts';

describe('shrinking', () => {
  it('keeps only the options that a failure needs', async () => {
    const fails = async ({ kills, transfers, seconds, clients }: SimOptions): Promise<boolean> =>
      kills > 0 && transfers > 0 && seconds >= 3 && clients >= 2;
    const options = profileOptions('mixed');
    const smallest = await shrink(METADATA, options, fails);
    const changed = (name: OptionName): boolean => smallest[name] !== options[name];
    assert.deepEqual([smallest.kills, smallest.transfers], [options.kills, options.transfers]);
    assert.deepEqual([smallest.seconds, smallest.clients, smallest.fibers], [3, 2, 1]);
    assert.ok(changed('loss') && smallest.loss === 0 && smallest.partitions === 0);
  });
});

describe('the time limit of a run', () => {
  it('does not count the time in which the process is stopped', () => {
    const world = new World(1);
    const parent = new SimProcess(world, 'parent', { rate: 1, wallMs: 0 });
    const endedMs: number[] = [];
    afterSecondsAwake(parent, 5, () => endedMs.push(world.nowMs));
    const cancelled = afterSecondsAwake(parent, 5, () => assert.fail('a cancelled limit has ended'));
    world.queue.after(1_500, () => parent.pause(60_000));
    world.queue.after(63_000, () => cancelled.cancel());
    while (world.queue.runNext(Number.POSITIVE_INFINITY));
    assert.deepEqual(endedMs, [64_500]);
  });
});

describe('the settings of a run', () => {
  it('finds each tight limit in the product, once', () => {
    const product = fileURLToPath(new URL('../../../src/', import.meta.url));
    const sources = readdirSync(product, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.js'))
      .concat('../test/support/meta/patience.js')
      .map((name) => tighten(readFileSync(product + name, 'utf8')));
    for (const [name, value] of Object.entries(TIGHT_LIMITS)) {
      assert.equal(sources.filter((source) => source.includes(`const ${name} = ${value};`)).length, 1, name);
    }
  });

  it('checks the names of profiles and options', () => {
    assert.throws(() => findProfile('stormy'), /there are: mixed/);
    assert.throws(() => findProfile('toString'), /there are: mixed/);
    assert.throws(() => parseSetting(DEFAULTS, 'loss=much'), /loss must be a number/);
    assert.throws(() => parseSetting(DEFAULTS, 'loss='), RangeError);
    assert.throws(() => parseSetting(DEFAULTS, 'loss=-1'), RangeError);
    assert.deepEqual(parseSetting(DEFAULTS, 'loss=0.5'), { loss: 0.5 });
    assert.equal(profileOptions('calm', { loss: 0.25 }).loss, 0.25);
    assert.equal(profileOptions('calm').kills, 0);
    assert.equal(profileOptions('mixed').kills, DEFAULTS.kills);
  });
});
