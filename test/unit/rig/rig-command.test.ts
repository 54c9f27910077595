import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { describe, it } from 'node:test';
import { SCENARIOS } from '../../rig/scenarios/all.ts';

const MAIN = path.resolve(import.meta.dirname, '../../../test/rig/main.js');

function rig(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, [MAIN, ...args], { encoding: 'utf8' });
}

describe('npm run rig', () => {
  it('lists every scenario once, then chaos and the soak', () => {
    const { status, stdout } = rig('--list');
    assert.equal(status, 0);
    const names = stdout
      .trim()
      .split('\n')
      .map((line) => line.split(' ')[0]);
    assert.deepEqual(names, [...SCENARIOS.map(({ name }) => name), 'chaos', 'soak']);
    assert.equal(new Set(names).size, names.length);
  });

  it('explains invalid arguments before it starts anything', () => {
    const cases: readonly (readonly [args: readonly string[], message: RegExp])[] = [
      [['kill-ledaer'], /^rig: there is no scenario kill-ledaer; see: npm run rig -- --list\n$/],
      [['all-off', '--scale', 'fast'], /^rig: --scale fast: must be a number above 0\n$/],
      [['chaos', '--minutes', '0'], /^rig: --minutes 0: must be a number above 0\n$/],
      [['chaos', '--seed', '-1'], /^rig: --seed -1: must be a whole number\n$/],
      [['power-cut', '--docker'], /^rig: power-cut breaks disks or links, and cannot run with --docker\n$/],
      [['all-off', '--docker', '--netns'], /^rig: use either --docker or --netns\n$/],
    ];
    for (const [args, message] of cases) {
      const { status, stderr, stdout } = rig(...args);
      assert.match(stderr, message);
      assert.deepEqual([status, stdout], [2, '']);
    }
  });
});
