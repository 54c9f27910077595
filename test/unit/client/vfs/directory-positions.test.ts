import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { FIRST_NAME_COOKIE, PositionTable } from '../../../../src/client/vfs/directory-positions.ts';
import { VFS_CLOSED_COOKIES_MAX } from '../../../../src/client/vfs/limits.ts';

const DIRECTORY = 7 as Ino;

it('a name keeps its cookie until that is forgotten, in any order of listings', () => {
  for (let seed = 1; seed <= 100; seed++) {
    const random = seededRandom(seed);
    const positions = new PositionTable().open(DIRECTORY);
    const model: string[] = [];
    for (let [step, at, first] = [0, 100, FIRST_NAME_COOKIE]; step < 200; step++) {
      at = random.below(20) === 0 ? 100 + random.below(40) : at + random.below(3);
      if (!model.includes(`${at}`)) model.push(`${at}`);
      assert.equal(positions.cookieOf(`${at}`), first + model.indexOf(`${at}`), `seed ${seed}`);
      if (random.below(30) > 0) continue;
      const forgotten = model.splice(0, random.below(model.length + 1)).length;
      positions.forgetOldest(forgotten);
      first += forgotten;
    }
  }
});

describe('the positions of a directory that was closed before its end', () => {
  it('are not kept if there are none', () => {
    const table = new PositionTable();
    const positions = table.open(DIRECTORY);
    positions.unfinished = true;
    table.close(DIRECTORY, positions);
    assert.notEqual(table.open(DIRECTORY), positions);
  });

  it('keep the newest ones if there are too many', () => {
    const table = new PositionTable();
    const positions = table.open(DIRECTORY);
    for (let i = 0; i < VFS_CLOSED_COOKIES_MAX; i++) positions.cookieOf(`f${i}`);
    const cookie = positions.cookieOf('last');
    positions.unfinished = true;
    table.close(DIRECTORY, positions);
    const again = table.open(DIRECTORY);
    assert.equal(again.nameAt(cookie), 'last');
    assert.ok(again.size <= VFS_CLOSED_COOKIES_MAX);
  });
});
