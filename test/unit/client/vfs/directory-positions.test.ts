import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { PositionTable } from '../../../../src/client/vfs/directory-positions.ts';
import { VFS_CLOSED_COOKIES_MAX } from '../../../../src/client/vfs/limits.ts';

const DIRECTORY = 7 as Ino;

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
